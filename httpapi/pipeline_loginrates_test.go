package httpapi_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

// TestTheRateOfARoleIsThatOfOneLogin: neither a user of the same name in another namespace nor failed logins use it up. Its tokens
// count for it wherever they are used, and so do their children.
func TestTheRateOfARoleIsThatOfOneLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t)
		want(t, "a namespace", r.root("POST", "sys/namespaces/team", ""), 200)
		want(t, "its method", r.root("POST", "team/sys/auth/userpass", `{"type":"userpass"}`), 204)
		want(t, "its user", r.root("POST", "team/auth/userpass/users/ann", `{"password":"correct horse"}`), 204)
		r.policyToken("dev", `path "team/*" { capabilities = ["read", "update", "sudo"] }`)
		above, below := r.logIn("auth/userpass/login/ann"), r.logIn("team/auth/userpass/login/ann")
		made := r.call("POST", "team/auth/token/create", above, `{"policies":"default"}`)
		want(t, "a child", made, 200)
		child := made.body["auth"].(map[string]any)["client_token"].(string)
		want(t, "a rule",
			r.root("POST", "sys/quotas/rate-limit/q", `{"rate":2,"interval":"1h","group_by":"role","secondary_rate":100}`), 204)

		for _, status := range []int{400, 400, 429} {
			want(t, "a wrong password", r.call("POST", "auth/userpass/login/Ann", "", `{"password":"no"}`), status)
		}
		r.logIn("team/auth/userpass/login/ann")
		want(t, "the token", r.call("GET", "team/sys/mounts", above, ""), 200)
		want(t, "its child", r.call("GET", "team/auth/token/lookup-self", child, ""), 200)
		want(t, "beyond the rate", r.call("GET", "auth/token/lookup-self", above, ""), 429)
		for _, status := range []int{200, 200, 429} {
			want(t, "the other namespace's user", r.call("GET", "team/auth/token/lookup-self", below, ""), status)
		}
	})
}

// TestACertificateCountsForTheRoleThatAcceptsIt, also if the login does not name it, or an earlier version stored the rule with capitals.
func TestACertificateCountsForTheRoleThatAcceptsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, der := certRig(t)
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		rule := &fsm.Quota{Kind: fsm.RateLimit, Name: "web", Role: "Web", Rate: 2, Interval: time.Hour}
		r.State.Read(func(v *fsm.View) { rule.MountID = v.MountOf("", "auth/cert").ID })
		if _, err := r.Proposer.Propose(t.Context(), fsm.QuotaRecord(rule)); err != nil {
			t.Fatal(err)
		}
		shown := func(r *http.Request) { r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}} }
		want(t, "no certificate", r.call("POST", "auth/cert/login", "", `{}`), 400)
		want(t, "with the name", r.call("POST", "auth/cert/login", "", `{"name":"WEB"}`, shown), 200)
		want(t, "without it", r.call("POST", "auth/cert/login", "", `{}`, shown), 200)
		want(t, "once more", r.call("POST", "auth/cert/login", "", "", shown), 429)
	})
}
