package clientcert

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of a role.
const (
	maxPEM          = 256 << 10 // bytes of a role's certificates in PEM
	maxCertificates = 128
	maxList         = 64      // entries of a list of patterns or extensions
	maxText         = 1 << 10 // bytes of an entry, and of the display name
)

// role has the conditions for a login and the properties of its token. Its lists are never changed in place.
type role struct {
	Certificate string              `json:"certificate"`                           // the trusted certificates, in PEM
	DisplayName string              `json:"display_name,omitempty"`                // "": the name of the role
	Allowed     map[string][]string `json:"allowed,omitempty"`                     // the patterns of each field in rules, by its name
	Extensions  []string            `json:"required_extensions,omitempty"`         // rules, as parseExtension reads them
	Metadata    []string            `json:"allowed_metadata_extensions,omitempty"` // OIDs of extensions for the token's metadata
	Written     field.Written       `json:"written,omitempty"`                     // texts as they were sent, for responses
	tokenparams.Params
}

// newRole returns a role with the defaults.
func newRole() *role { return new(role) }

// rules are the fields with patterns, by name. Each has a function that returns the texts of a certificate to which the patterns apply.
var rules = map[string]func(*x509.Certificate) []string{
	"allowed_names": func(c *x509.Certificate) []string {
		return slices.Concat([]string{c.Subject.CommonName}, c.DNSNames, c.EmailAddresses)
	},
	"allowed_common_names":         func(c *x509.Certificate) []string { return []string{c.Subject.CommonName} },
	"allowed_dns_sans":             func(c *x509.Certificate) []string { return c.DNSNames },
	"allowed_email_sans":           func(c *x509.Certificate) []string { return c.EmailAddresses },
	"allowed_organizational_units": func(c *x509.Certificate) []string { return c.Subject.OrganizationalUnit },
	"allowed_uri_sans": func(c *x509.Certificate) (uris []string) {
		for _, u := range c.URIs {
			uris = append(uris, u.String())
		}
		return uris
	},
}

// Read applies the fields that were sent; null and the empty value clear a field.
func (r *role) Read(in *field.Reader) {
	field.Update(in, "certificate", &r.Certificate)
	field.Update(in, "display_name", &r.DisplayName)

	// The patterns are changed in a copy. A field without patterns is removed, because an empty list would refuse every certificate.
	allowed := maps.Clone(r.Allowed)
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		if !in.Has(name) {
			continue
		}
		if allowed == nil {
			allowed = make(map[string][]string)
		}
		allowed[name] = readList(in, name, nil)
	}
	maps.DeleteFunc(allowed, func(_ string, patterns []string) bool { return len(patterns) == 0 })
	r.Allowed = allowed

	if in.Has("required_extensions") {
		r.Extensions = readList(in, "required_extensions", checkExtension)
	}
	if in.Has("allowed_metadata_extensions") {
		r.Metadata = readList(in, "allowed_metadata_extensions", func(text string) error { _, err := parseOID(text); return err })
	}

	r.Written = r.Written.Update(in)
	r.Params.Read(in)
	r.check(in)
}

// readList reads a list of texts and limits its size. check, which may be nil, is applied to each entry.
func readList(in *field.Reader, name string, check func(string) error) []string {
	list := in.Strings(name)
	if len(list) > maxList {
		in.Failf("%s: %d entries, at most %d are allowed: use *, which matches any text", name, len(list), maxList)
	}

	for _, text := range list {
		if len(text) > maxText || field.CheckText(text) != nil {
			in.Failf("%s: an entry is longer than %d bytes or is not plain text", name, maxText)
		}
		if check == nil {
			continue
		}
		if err := check(text); err != nil {
			in.Failf("%s: %s", name, err)
		}
	}
	return list
}

// check records an error in the reader if the role cannot be stored as it is.
func (r *role) check(in *field.Reader) {
	// These are Vault's settings for OCSP, which is not supported. Clients send them with empty values, so only other values are refused.
	for name, asked := range map[string]bool{
		"ocsp_enabled": in.Bool("ocsp_enabled", false), "ocsp_fail_open": in.Bool("ocsp_fail_open", false),
		"ocsp_query_all_servers": in.Bool("ocsp_query_all_servers", false), "ocsp_ca_certificates": in.String("ocsp_ca_certificates") != "",
		"ocsp_servers_override": len(in.Strings("ocsp_servers_override")) > 0,
	} {
		if asked {
			in.Failf("%s: OCSP is not supported: leave it out, and send the authority's revocation list to crls/<name>", name)
		}
	}

	if len(r.DisplayName) > maxText || field.CheckText(r.DisplayName) != nil {
		in.Failf("display_name: give at most %d bytes of plain text", maxText)
	}

	certs, err := parseCertificates(r.Certificate)
	if err != nil {
		in.Failf("failed to parse certificate: %s", err)
		return
	}

	// A role that begins with a client certificate trusts individual certificates (see verify), so those must be usable by clients.
	if certs[0].IsCA {
		return
	}
	for _, c := range certs {
		if !c.IsCA && !isForClients(c) {
			in.Failf("non-CA certificates should have TLS client authentication set as an extended key usage: "+
				"have %q issued with clientAuth, or send the certificate of its authority", field.CleanText(c.Subject.String()))
		}
	}
}

// Defect refuses a role that trusts an authority and does not say which of its certificates may log in.
func (r *role) Defect() *backend.Defect {
	if len(r.Allowed) > 0 || len(r.Extensions) > 0 {
		return nil
	}

	// Individual certificates name their clients themselves.
	if certs, err := parseCertificates(r.Certificate); err != nil || !certs[0].IsCA {
		return nil
	}
	return &backend.Defect{
		What: "admits every certificate of its CA",
		Remedy: "say who may log in with allowed_common_names, allowed_dns_sans or another rule; " +
			`for everybody, write allowed_common_names="*"`,
	}
}

// parseCertificates reads one or more certificates in PEM.
func parseCertificates(text string) ([]*x509.Certificate, error) {
	if len(text) > maxPEM {
		return nil, fmt.Errorf("%d bytes, at most %d are allowed", len(text), maxPEM)
	}

	var certs []*x509.Certificate
	for rest := []byte(text); ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("it contains a %s: send only certificates", strings.ToLower(field.CleanText(block.Type)))
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		certs = append(certs, c)
	}

	switch {
	case len(certs) == 0:
		return nil, errors.New("there is none: send it in PEM, with the lines that begin with -----")
	case len(certs) > maxCertificates:
		return nil, fmt.Errorf("%d certificates, at most %d are allowed", len(certs), maxCertificates)
	}
	return certs, nil
}

// checkExtension returns an error for a rule that parseExtension cannot read.
func checkExtension(text string) error {
	_, _, _, err := parseExtension(text)
	return err
}

// parseExtension reads a rule for an extension: OID:PATTERN for its text, hex:OID:PATTERN for its bytes.
func parseExtension(text string) (oid asn1.ObjectIdentifier, pattern string, inHex bool, err error) {
	rest, inHex := strings.CutPrefix(text, "hex:")
	id, pattern, ok := strings.Cut(rest, ":")
	if !ok {
		return nil, "", false, fmt.Errorf("%q is not of the form OID:VALUE", field.CleanText(text))
	}
	oid, err = parseOID(id)
	return oid, pattern, inHex, err
}

func parseOID(text string) (asn1.ObjectIdentifier, error) {
	var oid asn1.ObjectIdentifier
	for part := range strings.SplitSeq(text, ".") {
		// 31 bits fit into an int on every platform.
		n, err := strconv.ParseUint(part, 10, 31)
		if err != nil {
			return nil, fmt.Errorf("%q is not an OID: write numbers with dots between them, such as 1.3.6.1.4.1.311.25.1",
				field.CleanText(text))
		}
		oid = append(oid, int(n))
	}
	return oid, nil
}

// Data returns the role as responses show it.
func (r *role) Data(name string) map[string]any {
	list := func(l []string) []string { return append([]string{}, l...) }
	data := r.Params.Data()
	maps.Copy(data, map[string]any{
		"certificate": r.Certificate, "display_name": cmp.Or(r.DisplayName, name), "required_extensions": list(r.Extensions),
		"allowed_metadata_extensions": list(r.Metadata), "ocsp_enabled": false, "ocsp_fail_open": false,
		"ocsp_query_all_servers": false, "ocsp_ca_certificates": "", "ocsp_servers_override": []string{},
	})
	for name := range rules {
		data[name] = list(r.Allowed[name])
	}
	return r.Written.Show(data)
}

// Warnings returns warnings about settings that are valid but rarely intended.
func (r *role) Warnings(mount *lease.Mount) []string { return r.LongLived(mount) }
