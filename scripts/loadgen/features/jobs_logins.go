package features

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
)

var (
	appRole = &fixture{"approle", all(enableAuth("approle"),
		put("auth/approle/role/app", `{"token_policies": "default", "token_ttl": "5h"}`),
		get("auth/approle/role/app/role-id"), keep("role_id", "data.role_id"),
		put("auth/approle/role/app/secret-id", `{}`), keep("secret_id", "data.secret_id"))}

	userpass = &fixture{"userpass", all(enableAuth("userpass"), put("auth/userpass/users/ann", password))}
)

const password = `{"password": "made-up-password"}`

// login makes a request without a token.
func login(path, body string) step { return put("auth/"+path, body).as("") }

func loginJobs() []job {
	certs, withCert := certLogins()
	return []job{
		{name: "logins: approle", calls: 60, needs: needs(appRole),
			do: login("approle/login", `{"role_id": "$role_id", "secret_id": "$secret_id"}`), check: has(newToken)},
		{name: "logins: create a secret ID", calls: 80, needs: needs(appRole),
			do: put("auth/approle/role/app/secret-id", `{}`), check: has("data.secret_id")},
		{name: "logins: userpass", calls: 3, clients: 1, needs: needs(userpass),
			do: login("userpass/login/ann", password), check: has(newToken)},
		{name: "logins: cert", calls: 60, needs: needs(certs), do: login("cert/login", `{}`).through(withCert), check: has(newToken)},
		{name: "logins: jwt", calls: 60, needs: needs(jwtLogins),
			do: login("jwt/login", `{"role": "pod", "jwt": "$jwt"}`), check: has(newToken)},
		{name: "logins: kubernetes", calls: 60, needs: needs(jwtLogins, kubernetesLogins),
			do: login("kubernetes/login", `{"role": "pod", "jwt": "$jwt"}`), check: has(newToken)},
	}
}

// certLogins returns the auth method cert, and the client that has a certificate for it.
func certLogins() (*fixture, func(*call) *api.Client) {
	valid := x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	authority, leaf := valid, valid
	authority.Subject, authority.KeyUsage = pkix.Name{CommonName: "clients"}, x509.KeyUsageCertSign
	authority.IsCA, authority.BasicConstraintsValid = true, true
	leaf.Subject, leaf.ExtKeyUsage = pkix.Name{CommonName: "web"}, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	ca := certtest.Sign(authority, nil)

	clients := map[*side]*api.Client{}
	withCert := func(c *call) *api.Client { return clients[c.side] }
	connect := func(c *call) error {
		config := api.Config{Address: c.variables["leader"], TLS: c.side.setting.ClientTLS(), HTTP2: true, Timeout: callTimeout}
		config.TLS.Certificates = []tls.Certificate{certtest.Sign(leaf, ca).TLS()}
		clients[c.side] = api.New(config)
		return nil
	}

	// The first login makes the handshake.
	role := encode(api.Fields{"certificate": ca.PEM(), "allowed_common_names": "web"})
	setUp := all(enableAuth("cert"), put("auth/cert/certs/web", role), connect, login("cert/login", `{}`).through(withCert))
	return &fixture{"cert", setUp}, withCert
}

// jwtLogins is the auth method jwt, and $jwt, the token of a pod.
var jwtLogins = &fixture{"jwt", func(c *call) error {
	issuer, err := api.NewIssuer()
	if err != nil {
		return err
	}

	const claims = `{"iss": "https://kubernetes.default.svc", "sub": "system:serviceaccount:shop:web", "aud": ["leasehold"],
		"iat": %d, "exp": %d, "kubernetes.io": {"namespace": "shop", "serviceaccount": {"name": "web", "uid": "1"}}}`
	if c.variables["jwt"], err = issuer.Sign(fmt.Sprintf(claims, time.Now().Unix(), time.Now().Add(24*time.Hour).Unix())); err != nil {
		return err
	}

	return all(enableAuth("jwt"),
		put("auth/jwt/config", encode(api.Fields{"jwt_validation_pubkeys": issuer.PublicKey, "jwt_supported_algs": "ES256"})),
		put("auth/jwt/role/pod", `{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "leasehold",
			"bound_subject": "system:serviceaccount:shop:web"}`))(c)
}}

// kubernetesLogins is the auth method kubernetes, with an API server that confirms every token.
var kubernetesLogins = &fixture{"kubernetes", func(c *call) error {
	server := httptest.NewTLSServer(respond(http.StatusCreated, `{"kind": "TokenReview", "apiVersion": "authentication.k8s.io/v1",
		"status": {"authenticated": true, "audiences": ["leasehold"],
			"user": {"username": "system:serviceaccount:shop:web", "uid": "1"}}}`))
	c.side.setting.Defer(server.Close)

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return all(enableAuth("kubernetes"),
		put("auth/kubernetes/config", encode(api.Fields{
			"kubernetes_host": server.URL, "kubernetes_ca_cert": string(ca), "token_reviewer_jwt": "$jwt", "disable_local_ca_jwt": true,
		})),
		put("auth/kubernetes/role/pod",
			`{"bound_service_account_names": "web", "bound_service_account_namespaces": "shop", "audience": "leasehold"}`))(c)
}}

// respond returns a handler that gives every request the same response in JSON.
func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)

		// If the caller has left, its own call fails.
		_, _ = io.WriteString(w, body)
	}
}
