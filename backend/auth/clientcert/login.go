package clientcert

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// metaFingerprint is the metadata entry of a token that identifies its certificate: its SHA-256 in hexadecimal. Vault does not
// have it.
const metaFingerprint = "certificate_sha256"

// refusal is the response to a valid certificate that no role accepts, whatever the reason. It combines two texts of Vault, because the
// second alone would reveal that the role exists.
const refusal = "invalid certificate or no client certificate supplied: no chain matching all constraints could be found for this " +
	"login certificate"

// LoginRole returns the name of the role in a login, which may not exist, or else that of the role that accepts the certificate.
func (b *Backend) LoginRole(ctx context.Context, req *backend.Request) (string, error) {
	if name, err := askedRole(req); name != "" || err != nil {
		return name, err
	}

	// A login of this method only reads, so trying it changes nothing.
	plan, err := b.Login(ctx, req)
	if err != nil {
		return "", err
	}
	return plan.Role, nil
}

// askedRole returns the name of the role in a login, "" if there is none.
func askedRole(req *backend.Request) (string, error) {
	in := loginFields.Read(req.Params)
	return in.String("name"), in.Err()
}

// Login checks the certificate of the client's connection and returns the token of the role in the request. Without a role name,
// it uses the first role in the order of names that accepts the certificate.
func (b *Backend) Login(ctx context.Context, req *backend.Request) (*backend.LoginPlan, error) {
	name, err := askedRole(req)
	if err != nil {
		return nil, err
	}
	chain, err := b.clientChain(ctx)
	if err != nil {
		return nil, err
	}

	names := []string{name}
	if name == "" {
		if names, err = b.Names(req.Store); err != nil {
			return nil, err
		}
	}
	name, r, err := b.find(req.Store, names, chain)
	if err != nil {
		return nil, err
	}

	// The address is checked only for the role that was found. If it fails, no further role is tried.
	if !tokenparams.Permits(r.BoundCIDRs, req.ClientAddr) {
		return nil, &lease.Error{Code: lease.Denied, Message: lease.ErrDenied.Message,
			Err: fmt.Errorf("role %q: token_bound_cidrs does not include the client's address %s", name, req.ClientAddr)}
	}

	c, err := loadConfig(req.Store)
	if err != nil {
		return nil, err
	}

	plan := r.Plan()
	plan.Alias = backend.Alias{Name: chain[0].Subject.CommonName, HasMeta: c.AliasMeta}
	plan.Role, plan.Meta = name, r.metadata(name, chain[0])
	plan.Warnings = append(plan.Warnings, warnOfEnd(chain[0], b.now())...)

	plan.DisplayName = lease.MethodName(req.Mount.Path) + "-" + name
	if r.DisplayName != "" {
		plan.DisplayName = lease.MethodName(req.Mount.Path) + "-" + r.DisplayName
	}
	return &plan, nil
}

// warnOfEnd returns a warning if a client's certificate is in the last fifth of its life. Those that a program renews are replaced sooner.
func warnOfEnd(c *x509.Certificate, now time.Time) []string {
	if c.NotAfter.Sub(now) > c.NotAfter.Sub(c.NotBefore)/5 {
		return nil
	}
	return []string{"the client certificate expires at " + c.NotAfter.UTC().Format(time.RFC3339) + ", and logins with it fail from then on"}
}

// clientChain returns the certificate of the client's connection, followed by the other certificates that the client sent. It fails if
// there is none, or if the client's own certificate is not valid now or is not meant for clients.
func (b *Backend) clientChain(ctx context.Context) ([]*x509.Certificate, error) {
	p := backend.ClientChainOf(ctx)
	if len(p.Chain) == 0 {
		e := lease.Errorf(lease.Invalid, "no client certificate found")
		if p.Why != "" {
			e.Details = []string{p.Why}
		}
		return nil, e
	}

	if err := checkAlone(p.Chain[0], b.now()); err != nil {
		return nil, lease.Errorf(lease.Invalid, "failed to verify client's certificate: %s", field.CleanText(err.Error()))
	}
	return p.Chain, nil
}

// find returns the first of the named roles that accepts the client. If none does, the error has the reason for each role as its cause,
// which goes to the server's log and not to the caller.
func (b *Backend) find(store backend.Store, names []string, chain []*x509.Certificate) (string, *role, error) {
	crls, err := loadCRLs(store)
	if err != nil {
		return "", nil, err
	}

	var reasons []error
	for _, name := range names {
		r, err := b.Load(store, name)
		if err != nil {
			return "", nil, err
		}

		if r == nil {
			err = errors.New("there is no role with this name")
		} else if err = r.admit(chain, crls, b.now()); err == nil {
			return name, r, nil
		}
		reasons = append(reasons, fmt.Errorf("role %q: %w", name, err))
	}

	if len(reasons) == 0 {
		reasons = append(reasons, errors.New("the mount has no roles"))
	}
	return "", nil, &lease.Error{Code: lease.Invalid, Message: refusal + ": the server's log has the reason under this request's ID",
		Err: fmt.Errorf("certificate of %q: %w", chain[0].Subject.String(), joinErrors(reasons))}
}

// joinErrors returns an error with the texts of all errs on one line. Unlike errors.Join, it does not wrap them.
func joinErrors(errs []error) error {
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = err.Error()
	}
	return errors.New(strings.Join(texts, "; "))
}

// metadata returns the metadata of a token for its certificate.
func (r *role) metadata(name string, c *x509.Certificate) map[string]string {
	// The text of each extension that the role allows is stored under its OID, with dashes in place of the dots.
	meta := make(map[string]string)
	for _, e := range c.Extensions {
		if text, isText := extensionText(e.Value); isText && slices.Contains(r.Metadata, e.Id.String()) {
			meta[strings.ReplaceAll(e.Id.String(), ".", "-")] = text
		}
	}

	meta["cert_name"], meta["common_name"], meta["serial_number"] = name, c.Subject.CommonName, c.SerialNumber.String()
	meta["subject_key_id"], meta["authority_key_id"] = colonHex(c.SubjectKeyId), colonHex(c.AuthorityKeyId)
	meta[metaFingerprint] = fingerprint(c)
	return meta
}

// fingerprint returns the SHA-256 of a certificate in hexadecimal.
func fingerprint(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:])
}

// colonHex formats bytes like certificate tools: 0a:1b.
func colonHex(id []byte) string { return strings.ReplaceAll(fmt.Sprintf("% x", id), " ", ":") }

// RenewLogin returns the token's role, nil if it is gone. Unless disable_binding is set, the connection must have the token's certificate,
// and the role must still accept that.
func (b *Backend) RenewLogin(ctx context.Context, renewal *backend.LoginRenewal) (*backend.CurrentRole, error) {
	r, err := b.Load(renewal.Store, renewal.Token.Role)
	if r == nil || err != nil {
		return nil, err
	}
	c, err := loadConfig(renewal.Store)
	if err != nil {
		return nil, err
	}

	// Terraform replaces a role at each change of its CA. So a role that accepts the certificate renews the tokens of earlier ones too.
	current := r.Current()
	switch err := b.sameClient(ctx, renewal, r); {
	case err == nil:
		current.Created = 0
	case !c.Unbound:
		return nil, err
	}
	return current, nil
}

// sameClient returns an error unless the connection has the certificate of the token's login, and the role still accepts it.
func (b *Backend) sameClient(ctx context.Context, renewal *backend.LoginRenewal, r *role) error {
	chain, err := b.clientChain(ctx)
	if err != nil {
		return err
	}
	if fingerprint(chain[0]) != renewal.Token.Meta[metaFingerprint] {
		return lease.Errorf(lease.Invalid, "client identity during renewal not matching client identity used during login: "+
			"renew over a connection with the same certificate, or log in again")
	}

	crls, err := loadCRLs(renewal.Store)
	if err != nil {
		return err
	}
	if err := r.admit(chain, crls, b.now()); err != nil {
		return &lease.Error{Code: lease.Invalid, Message: refusal + ": the role or a revocation list has changed since the login", Err: err}
	}
	return nil
}
