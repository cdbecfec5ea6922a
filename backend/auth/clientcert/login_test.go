package clientcert_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	stranger = "invalid certificate or no client certificate supplied: no chain matching all constraints could be found for this " +
		"login certificate"
	invalid = "failed to verify client's certificate: x509: "
)

func TestRulesOfRoles(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	client := issue(t, ca, web(t))

	for name, test := range map[string]struct{ fits, fails any }{
		"allowed_names":                {"*@web.test", "w2*"},
		"allowed_common_names":         {[]any{"x", "w1.web.*"}, "w1"},
		"allowed_dns_sans":             {"w1", "web.test"},
		"allowed_email_sans":           {"ops@web.test", "*@shop.test"},
		"allowed_uri_sans":             {"spiffe://web.test/*", "spiffe://shop.test/*"},
		"allowed_organizational_units": {"web", "w"},
		"required_extensions":          {[]any{"1.2.3.45:bl*", "hex:1.2.3.45:1304*"}, []any{"1.2.3.45:blue", "1.2.3.46:*"}},
	} {
		t.Run(name, func(t *testing.T) {
			r.Must(backend.Delete, "certs/one", nil)
			r.Must(backend.Write, "certs/one", params{"certificate": ca.pem(), name: test.fits})
			if _, err := r.login("One", client); err != nil {
				t.Errorf("%v: %v", test.fits, err)
			}

			r.Must(backend.Write, "certs/one", params{name: test.fails})
			_, err := r.login("one", client)
			if reason := backendtest.Refused(t, err, lease.Invalid, stranger); !strings.Contains(reason, name) {
				t.Errorf("the log does not tell which rule refused: %s", reason)
			}

			_, err = r.Handle(backend.Write, "certs/one", params{name: []any{}})
			backendtest.Refused(t, err, lease.Invalid, "the role admits every certificate of its CA")
		})
	}
}

func TestWhatATokenGets(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	client := issue(t, ca, web(t))

	resp := r.Must(backend.Write, "certs/web",
		params{"certificate": ca.pem(), "allowed_common_names": "*", "token_policies": "web", "allowed_metadata_extensions": "1.2.3.45"})
	if resp == nil || !strings.Contains(resp.Warnings[0], "token_ttl") {
		t.Errorf("got %v, want a warning of long lives", resp)
	}
	if resp := r.Must(backend.Write, "certs/web", params{"token_ttl": "10m"}); resp != nil {
		t.Errorf("got %v, want nothing", resp)
	}

	plan, err := r.login("web", client)
	if err != nil {
		t.Fatal(err)
	}

	sum := plan.Meta["certificate_sha256"]
	delete(plan.Meta, "certificate_sha256")
	want := map[string]string{"cert_name": "web", "common_name": "w1.web.test", "serial_number": client.SerialNumber.String(),
		"subject_key_id": "", "authority_key_id": plan.Meta["authority_key_id"], "1-2-3-45": "blue"}
	if plan.Role != "web" {
		t.Errorf("role = %q, want web", plan.Role)
	}
	if plan.DisplayName != "cert-web" {
		t.Errorf("display name = %q, want cert-web", plan.DisplayName)
	}
	if plan.TTL != 10*time.Minute {
		t.Errorf("TTL = %v, want 10m", plan.TTL)
	}
	if !reflect.DeepEqual(plan.Meta, want) {
		t.Errorf("meta = %v, want %v", plan.Meta, want)
	}
	if len(sum) != 64 {
		t.Errorf("certificate_sha256 = %q, want 64 characters", sum)
	}
	if len(want["authority_key_id"]) != 59 {
		t.Errorf("authority_key_id = %q, want 59 characters", want["authority_key_id"])
	}
	if want := (backend.Alias{Name: "w1.web.test"}); plan.Alias != want {
		t.Errorf("got the alias %+v, want %+v", plan.Alias, want)
	}

	r.Must(backend.Write, "config", params{"enable_identity_alias_metadata": true})
	r.Must(backend.Write, "config", params{"disable_binding": false})
	if plan, err = r.login("web", client); err != nil || !plan.Alias.HasMeta {
		t.Errorf("with enable_identity_alias_metadata: got %+v, %v; want an alias with metadata", plan, err)
	}

	r.Must(backend.Write, "certs/web", params{"display_name": "front", "token_bound_cidrs": "10.0.0.0/8"})
	_, err = r.login("web", client)
	backendtest.Refused(t, err, lease.Denied, "permission denied")
	r.From = "10.1.1.1"
	if plan, err := r.login("", client); err != nil || plan.DisplayName != "cert-front" {
		t.Errorf("from the bound network: got %+v, %v; want the display name cert-front", plan, err)
	}
}

// Without a name, the first role that accepts the certificate is used.
func TestLoginWithoutAName(t *testing.T) {
	r, ca, other := newRig(t), authority(t, nil, "CA"), authority(t, nil, "other")
	client := issue(t, ca, web(t))
	_, err := r.login("", client)
	backendtest.Refused(t, err, lease.Invalid, stranger)
	r.Must(backend.Write, "certs/a", params{"certificate": other.pem(), "allowed_common_names": "*"})
	r.Must(backend.Write, "certs/b", params{"certificate": ca.pem(), "allowed_common_names": "db"})
	r.Must(backend.Write, "certs/c", params{"certificate": client.pem()})
	r.Must(backend.Write, "certs/d", params{"certificate": ca.pem(), "allowed_common_names": "*"})
	if plan, err := r.login("", client); err != nil || plan.Role != "c" {
		t.Errorf("got %+v, %v, want the role c", plan, err)
	}
	if plan, err := r.login("d", client); err != nil || plan.Role != "d" {
		t.Errorf("got %+v, %v, want the role d", plan, err)
	}
}

// A refused certificate gets the same response whether or not the role exists (T29, responses that reveal what exists).
func TestT29_RefusedCertificates(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	r.Must(backend.Write, "certs/web", params{"certificate": ca.pem(), "allowed_common_names": "x"})
	r.Must(backend.Write, "certs/pinned", params{"certificate": issue(t, ca, web(t)).pem()})
	responses := map[string]bool{}
	for _, client := range []*issuer{issue(t, ca, web(t)), issue(t, nil, web(t))} {
		for _, role := range []string{"web", "pinned", "unknown", ""} {
			_, err := r.login(role, client)
			backendtest.Refused(t, err, lease.Invalid, stranger)
			var e *lease.Error
			errors.As(err, &e)
			responses[e.Message+strings.Join(e.Details, "")] = true
		}
	}
	if len(responses) != 1 {
		t.Errorf("got %d answers, want one: %v", len(responses), responses)
	}
}

func TestChains(t *testing.T) {
	r, root := newRig(t), authority(t, nil, "root")
	middle := authority(t, root, "middle")
	client := issue(t, middle, web(t))
	r.Must(backend.Write, "certs/root", params{"certificate": root.pem(), "allowed_common_names": "*"})
	r.Must(backend.Write, "certs/middle", params{"certificate": middle.pem(), "allowed_common_names": "*"})

	for _, test := range []struct {
		role  string
		chain []*issuer
		ok    bool
	}{{"root", []*issuer{client, middle}, true}, {"root", []*issuer{client}, false}, {"middle", []*issuer{client}, true}} {
		if _, err := r.login(test.role, test.chain...); (err == nil) != test.ok {
			t.Errorf("%s with %d certificates: got %v, want success %v", test.role, len(test.chain), err, test.ok)
		}
	}

	server, old := web(t), web(t)
	server.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	old.NotBefore, old.NotAfter = now.Add(-2*time.Hour), now.Add(-time.Hour)
	for _, c := range []x509.Certificate{server, old} {
		_, err := r.login("middle", issue(t, middle, c))
		backendtest.Refused(t, err, lease.Invalid, invalid)
	}

	_, err := r.login("middle")
	backendtest.Refused(t, err, lease.Invalid, "no client certificate found")
}

func TestRevocationLists(t *testing.T) {
	r, root := newRig(t), authority(t, nil, "root")
	middle := authority(t, root, "middle")
	client, other := issue(t, middle, web(t)), issue(t, root, web(t))
	r.Must(backend.Write, "certs/root", params{"certificate": root.pem(), "allowed_common_names": "*"})
	r.Must(backend.Write, "certs/zpinned", params{"certificate": client.pem()})

	both := func(want bool) {
		t.Helper()
		for _, role := range []string{"root", "zpinned", ""} {
			if _, err := r.login(role, client, middle); (err == nil) != want {
				t.Errorf("%q: got %v, want success %v", role, err, want)
			}
		}
	}

	both(true)

	r.Must(backend.Write, "crls/middle", params{"crl": middle.crl(t, client)})
	both(false)
	got := r.Must(backend.Read, "crls/middle", nil).Data["serials"]
	if !reflect.DeepEqual(got, map[string]any{client.SerialNumber.String(): map[string]any{}}) {
		t.Errorf("got %v", got)
	}

	r.Must(backend.Write, "crls/middle", params{"crl": middle.crl(t)})
	both(true)

	r.Must(backend.Write, "crls/root", params{"crl": root.crl(t, middle)})
	if _, err := r.login("root", client, middle); err == nil {
		t.Error("the certificate of a withdrawn authority counts")
	}
	if _, err := r.login("root", other); err != nil {
		t.Errorf("another certificate: %v", err)
	}

	r.Must(backend.Delete, "crls/root", nil)
	both(true)

	// Each list of a file counts, also behind a certificate.
	r.Must(backend.Write, "crls/chain", params{"crl": root.crl(t) + middle.pem() + middle.crl(t, client)})
	both(false)
	r.Must(backend.Delete, "crls/chain", nil)

	for want, p := range map[string]params{
		"url: ":                          {"url": "https://pki.test/crl"},
		"crl: missing":                   {},
		"failed to parse CRL: ":          {"crl": "nonsense"},
		"failed to parse CRL: only 1 of": {"crl": root.crl(t) + middle.crl(t, client)[:100]},
		"failed to parse CRL: it is a c": {"crl": root.pem()},
	} {
		_, err := r.Handle(backend.Write, "crls/x", p)
		backendtest.Refused(t, err, lease.Invalid, want)
	}
}

func TestRenewal(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	client, again := issue(t, ca, web(t)), issue(t, ca, web(t))
	r.Must(backend.Write, "certs/web",
		params{"certificate": ca.pem(), "allowed_common_names": "*", "token_policies": "web,b", "token_ttl": 60})
	plan, err := r.login("web", client)
	if err != nil {
		t.Fatal(err)
	}

	token := &lease.Token{Role: plan.Role, Meta: plan.Meta, Policies: []string{"b", "default", "web"}}
	renew := func(chain ...*issuer) (*backend.CurrentRole, error) {
		return r.Method.RenewLogin(over(chain...), &backend.LoginRenewal{Mount: r.Mount, Token: token, Store: r.Store})
	}

	r.Must(backend.Write, "certs/web", params{"token_ttl": 90})
	if limits, err := renew(client); err != nil || limits.TTL != 90*time.Second {
		t.Errorf("got %v, %v; want the role's new TTL of 90s", limits, err)
	}

	_, err = renew()
	backendtest.Refused(t, err, lease.Invalid, "no client certificate found")
	_, err = renew(again)
	backendtest.Refused(t, err, lease.Invalid, "client identity during renewal not matching client identity used during login")

	r.Must(backend.Write, "config", params{"disable_binding": true})
	if _, err = renew(); err != nil {
		t.Errorf("with disable_binding: %v", err)
	}

	r.Must(backend.Write, "config", params{"disable_binding": "false"})
	r.Must(backend.Write, "crls/ca", params{"crl": ca.crl(t, client)})
	_, err = renew(client)
	backendtest.Refused(t, err, lease.Invalid, stranger+": the role or a revocation list has changed")

	r.Must(backend.Delete, "crls/ca", nil)
	r.Must(backend.Write, "certs/web", params{"token_policies": "web"})
	if role, err := renew(client); err != nil || role.Grants("b") {
		t.Errorf("got %v, %v; want a role that no longer grants b", role, err)
	}

	r.Must(backend.Delete, "certs/web", nil)
	if role, err := renew(client); role != nil || err != nil {
		t.Errorf("got %v, %v; want no role", role, err)
	}
}

// A certificate without extended key usages is good for any purpose. One with a usage that Go does not know is not.
func TestACertificateWithoutExtendedKeyUsagesLogsIn(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	template := x509.Certificate{Subject: pkix.Name{CommonName: "plain"}}
	plain := issue(t, ca, template)
	for role, trusted := range map[string]*issuer{"pinned": plain, "issued": ca} {
		r.Must(backend.Write, "certs/"+role, params{"certificate": trusted.pem(), "allowed_common_names": "*", "token_ttl": 60})
		if _, err := r.login(role, plain); err != nil {
			t.Errorf("login with the role %s: %v", role, err)
		}
	}

	template.UnknownExtKeyUsage = append(template.UnknownExtKeyUsage, oid)
	_, err := r.Handle(backend.Write, "certs/other", params{"certificate": issue(t, ca, template).pem()})
	backendtest.Refused(t, err, lease.Invalid, "non-CA certificates should have TLS client")
}

func TestRefusedRoles(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	server := issue(t, nil, x509.Certificate{
		Subject: pkix.Name{CommonName: "s"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})

	for want, p := range map[string]params{
		"failed to parse certificate: there is none": {"certificate": "x"},
		"failed to parse certificate: it contains a private": {"certificate": ca.pem() +
			"-----BEGIN PRIVATE KEY-----\nMAo=\n-----END PRIVATE KEY-----\n"},
		"non-CA certificates should have TLS client":            {"certificate": server.pem()},
		"ocsp_enabled: OCSP is not supported":                   {"certificate": ca.pem(), "ocsp_enabled": true},
		"ocsp_servers_override: OCSP is not supported":          {"certificate": ca.pem(), "ocsp_servers_override": "http://ocsp.test"},
		"'token_ttl' cannot be greater than":                    {"certificate": ca.pem(), "token_ttl": 9, "token_max_ttl": 8},
		`required_extensions: "1.2.3" is not of the form`:       {"certificate": ca.pem(), "required_extensions": "1.2.3"},
		`allowed_metadata_extensions: "a" is not an OID: write`: {"certificate": ca.pem(), "allowed_metadata_extensions": "a"},
	} {
		_, err := r.Handle(backend.Write, "certs/x", p)
		backendtest.Refused(t, err, lease.Invalid, want)
	}

	// Terraform sends these fields even if OCSP is not configured.
	r.Must(backend.Write, "certs/x", params{"certificate": ca.pem(), "token_ttl": 60, "ocsp_enabled": false, "ocsp_fail_open": false,
		"ocsp_ca_certificates": "", "ocsp_servers_override": []any{}, "allowed_common_names": "*"})
	got := r.Must(backend.Read, "certs/x", nil).Data
	if got["display_name"] != "x" {
		t.Errorf("display_name = %v, want x", got["display_name"])
	}
	if got["ocsp_enabled"] != false {
		t.Errorf("ocsp_enabled = %v, want false", got["ocsp_enabled"])
	}
	if got["certificate"] != ca.pem() {
		t.Errorf("certificate = %q, want %q", got["certificate"], ca.pem())
	}
	if got := r.Must(backend.List, "certs", nil).Data["keys"]; !reflect.DeepEqual(got, []string{"x"}) {
		t.Errorf("got %v", got)
	}
}

func TestALoginWarnsInTheLastFifthOfItsCertificatesLife(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	r.Must(backend.Write, "certs/web", params{"certificate": ca.pem(), "allowed_common_names": "*"})

	for left, wantWarning := range map[time.Duration]bool{21 * time.Hour: false, 19 * time.Hour: true} {
		template := web(t)
		template.NotBefore, template.NotAfter = now.Add(left-100*time.Hour), now.Add(left)
		plan, err := r.login("web", issue(t, ca, template))
		if err != nil {
			t.Fatal(err)
		}

		if warned := strings.Contains(strings.Join(plan.Warnings, ""), template.NotAfter.Format(time.RFC3339)); warned != wantWarning {
			t.Errorf("with %v of 100h left: got the warnings %q, want one with the expiry: %v", left, plan.Warnings, wantWarning)
		}
	}
}

func TestOnlyARoleThatAcceptsTheCertificateRenewsTheTokensOfAnEarlierOne(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	client := issue(t, ca, web(t))
	r.Must(backend.Write, "config", params{"disable_binding": true})
	r.Must(backend.Write, "certs/web", params{"certificate": ca.pem(), "allowed_common_names": "*"})
	plan, err := r.login("web", client)
	if err != nil {
		t.Fatal(err)
	}

	renewsOlderTokens := func(chain ...*issuer) bool {
		token := &lease.Token{Role: plan.Role, Meta: plan.Meta}
		role, err := r.Method.RenewLogin(over(chain...), &backend.LoginRenewal{Mount: r.Mount, Token: token, Store: r.Store})
		if err != nil {
			t.Fatal(err)
		}
		return role.Created == 0
	}
	if !renewsOlderTokens(client) {
		t.Error("with a certificate that the role accepts, its creation time counts")
	}
	if renewsOlderTokens() {
		t.Error("without a certificate, the role's creation time does not count")
	}

	r.Must(backend.Write, "certs/web", params{"allowed_common_names": "db"})
	if renewsOlderTokens(client) {
		t.Error("with a certificate that the role refuses, its creation time does not count")
	}
}

func TestAStoredRoleForAWholeCAWorksAndIsADefect(t *testing.T) {
	r, ca := newRig(t), authority(t, nil, "CA")
	client := issue(t, ca, web(t))
	r.Must(backend.Write, "certs/pinned", params{"certificate": client.pem()})
	if err := r.Store.Put(t.Context(), "role/old", fmt.Appendf(nil, `{"certificate": %q}`, ca.pem())); err != nil {
		t.Fatal(err)
	}

	if _, err := r.login("old", client); err != nil {
		t.Errorf("login with the stored role: %v", err)
	}
	if found := r.Spec.FindDefects(r.Store); len(found) != 1 || found[0].Path != "certs/old" {
		t.Errorf("defects = %+v, want one of certs/old", found)
	}

	_, err := r.Handle(backend.Write, "certs/old", params{"token_ttl": 60, "allowed_metadata_extensions": "1.2.3"})
	backendtest.Refused(t, err, lease.Invalid, "the role admits every certificate of its CA")
}
