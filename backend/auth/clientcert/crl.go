package clientcert

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// crlPrefix begins the paths of revocation lists, and the keys under which they are stored.
const crlPrefix = "crls/"

// crl is the stored form of a certificate revocation list.
type crl struct {
	// Serials has the serial numbers of the revoked certificates in decimal, sorted as texts. Each stands between two commas, so that a
	// login can search for one without parsing the list.
	Serials string `json:"serials"`
}

// holds reports whether a serial number is on the list. The list's issuer is not stored, so it applies to certificates of any authority.
func (c *crl) holds(serial *big.Int) bool {
	return strings.Contains(c.Serials, ","+serial.String()+",")
}

// list returns the serial numbers.
func (c *crl) list() []string {
	return strings.FieldsFunc(c.Serials, func(r rune) bool { return r == ',' })
}

// parseCRL reads one or more revocation lists, and joins their serial numbers. Like Vault, it does not check a list's expiry and
// signature: an old list is better than none.
func parseCRL(text string) (*crl, error) {
	encoded, err := decodeCRLs(text)
	if err != nil {
		return nil, err
	}

	var serials []string
	for _, der := range encoded {
		list, err := x509.ParseRevocationList(der)
		if err != nil {
			return nil, err
		}
		if len(list.Raw) != len(der) {
			return nil, errors.New("there is more behind the end of the list: send several lists in PEM")
		}

		for _, entry := range list.RevokedCertificateEntries {
			serials = append(serials, entry.SerialNumber.String())
		}
	}

	slices.Sort(serials)
	return &crl{"," + strings.Join(slices.Compact(serials), ",") + ","}, nil
}

// crlBlock is the type of a PEM block with a revocation list.
const crlBlock = "X509 CRL"

// decodeCRLs returns the DER of each revocation list in a PEM file, or of the one list that text has in base64.
func decodeCRLs(text string) (encoded [][]byte, err error) {
	block, rest := pem.Decode([]byte(text))
	if block == nil {
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
		if err != nil || len(der) == 0 {
			return nil, errors.New("send it in PEM, with the lines that begin with -----")
		}
		return [][]byte{der}, nil
	}
	if block.Type != crlBlock {
		return nil, fmt.Errorf("it is a %s: send the authority's revocation list", strings.ToLower(field.CleanText(block.Type)))
	}

	// A file often has the lists of a root and of its intermediates, and may have their certificates too.
	for ; block != nil; block, rest = pem.Decode(rest) {
		if block.Type == crlBlock {
			encoded = append(encoded, block.Bytes)
		}
	}

	// pem.Decode skips a damaged block silently, and the certificates on that list would go on logging in.
	if begun := strings.Count(text, "-----BEGIN "+crlBlock); begun != len(encoded) {
		return nil, fmt.Errorf("only %d of its %d lists can be read: each must be complete, and begin on a new line", len(encoded), begun)
	}
	return encoded, nil
}

var revocationLists = stored.Collection[crl]{Prefix: crlPrefix, Noun: "revocation list"}

// loadCRLs reads all lists of a mount.
func loadCRLs(store backend.Store) ([]*crl, error) {
	names, err := revocationLists.Names(store)
	if err != nil {
		return nil, err
	}

	var all []*crl
	for _, name := range names {
		c, err := revocationLists.Get(store, name)
		if err != nil {
			return nil, err
		}

		// A list may have been deleted since the names were read.
		if c != nil {
			all = append(all, c)
		}
	}
	return all, nil
}

// readCRL returns the serial numbers as the keys of an object, like Vault.
func readCRL(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	c, err := revocationLists.Get(req.Store, name)
	if c == nil || err != nil {
		return nil, err
	}

	serials := make(map[string]any)
	for _, s := range c.list() {
		serials[s] = map[string]any{}
	}
	return &backend.Response{Data: map[string]any{"serials": serials}}, nil
}

// hintOfVersion1 is for the lists that OpenSSL makes by default, and that package x509 does not read. Its error has no type.
const hintOfVersion1 = `have the authority sign a list of version 2: for "openssl ca -gencrl", put "crlnumber = FILE" ` +
	`into the CA's section of its configuration, with 01 in that file`

// writeCRL stores the serial numbers of a revocation list, in place of any list of that name.
func writeCRL(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	in := crlFields.Read(req.Params)
	if in.String("url") != "" {
		in.Failf("url: revocation lists are not fetched: send the list itself in crl, and again whenever the authority has a new one")
	}
	text := in.String("crl")
	if err := in.Err(); err != nil {
		return nil, err
	}
	if text == "" {
		return nil, lease.Errorf(lease.Invalid, "crl: missing: send the authority's revocation list in PEM")
	}

	c, err := parseCRL(text)
	if err != nil {
		refusal := lease.Invalidf("failed to parse CRL: %s", field.CleanText(err.Error()))
		if strings.Contains(err.Error(), "unsupported crl version") {
			refusal.Hint = hintOfVersion1
		}
		return nil, refusal
	}

	if err := revocationLists.Put(ctx, req.Store, name, c); err != nil {
		return nil, err
	}
	return nil, nil
}
