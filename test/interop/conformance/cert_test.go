//go:build integration

package conformance

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// certHeader is the header in which a proxy that terminates TLS passes on the client certificate. The nodes here use plain HTTP.
// Logins over TLS are tested in cmd/leasehold.
const certHeader = "Client-Cert"

// proxied configures the nodes to trust a proxy on this machine.
func proxied() []string {
	const prefix = "LEASEHOLD_LISTENER__X_FORWARDED_FOR_"
	return []string{
		prefix + "CLIENT_CERT_HEADER=" + certHeader, prefix + "CLIENT_CERT_HEADER_DECODERS=RFC9440", prefix + "AUTHORIZED_ADDRS=127.0.0.1",
	}
}

// TestCertInANamespace: a login in a namespace returns a token of that namespace, through each node and however the request names
// the namespace.
func TestCertInANamespace(t *testing.T) {
	text, header, _ := machineCert(t)
	name := unique("certs")
	call(t, "POST", "sys/namespaces/"+name, nil).want(200)
	t.Cleanup(func() { call(t, "DELETE", "sys/namespaces/"+name, nil).want(202) })
	within := map[string]string{"X-Vault-Namespace": name, certHeader: header}
	send(t, request{method: "POST", path: "/v1/sys/auth/cert", body: map[string]any{"type": "cert"}, header: within}).want(204)
	send(t, request{method: "POST", path: "/v1/auth/cert/certs/web", header: within,
		body: map[string]any{"certificate": text, "allowed_common_names": "web-*", "token_ttl": 60}}).want(204)
	for node := 1; node <= 3; node++ {
		login := request{node: node, method: "PUT", path: "/v1/auth/cert/login", token: anonymous, body: map[string]any{}, header: within}
		token := send(t, login).want(200).text("auth.client_token")
		login.path, login.header = "/v1/"+name+"/auth/cert/login", map[string]string{certHeader: header}
		send(t, login).want(200)
		send(t, request{node: node, method: "GET", path: "/v1/auth/token/lookup-self", token: token, header: within}).want(200)
		login.path = "/v1/auth/cert/login"
		if r := send(t, login); r.status == 200 {
			t.Errorf("node %d: the certificate logs in outside of its namespace", node)
		}
	}
}

// machineCert returns a self-signed certificate, in PEM and in the form in which a proxy passes it on, and an empty revocation
// list.
func machineCert(t *testing.T) (text, header, crl string) {
	t.Helper()
	signed := certtest.SelfSigned("web-1")
	list := must[[]byte](t)(x509.CreateRevocationList(rand.Reader,
		&x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now()}, signed.Certificate, signed.Key))

	header = ":" + base64.StdEncoding.EncodeToString(signed.Raw) + ":"
	return signed.PEM(), header, string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: list}))
}

// TestEveryPathOfCert calls every path of a cert method with both clients, and logs in through a proxy at each node.
func TestEveryPathOfCert(t *testing.T) {
	text, header, crl := machineCert(t)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := "auth/" + authMethod(t, "cert", nil)
		runSteps(t, at, []step{{"w", path + "/config", map[string]any{"disable_binding": true}}, {"r", path + "/config", nil},
			{"w", path + "/certs/web", map[string]any{"certificate": text, "allowed_common_names": "web-*", "token_ttl": "10m"}},
			{"w", path + "/certs/web", map[string]any{"token_ttl": 0}}, {"r", path + "/certs/web", nil},
			{"l", path + "/certs", nil}, {"w", path + "/crls/ca", map[string]any{"crl": crl}}, {"r", path + "/crls/ca", nil},
			{"l", path + "/crls", nil}})
		for node := 1; node <= 3; node++ {
			r := send(t, request{node: node, method: "PUT", path: "/v1/" + path + "/login", token: anonymous,
				body: map[string]any{"name": "web"}, header: map[string]string{certHeader: header}}).want(200)
			if r.text("auth.metadata.common_name") != "web-1" {
				t.Errorf("node %d: got %s", node, r.body)
			}
			send(t, request{node: node, method: "PUT", path: "/v1/" + path + "/login", token: anonymous, body: map[string]any{}}).want(400)
		}
		runSteps(t, at, []step{{"d", path + "/crls/ca", nil}, {"d", path + "/certs/web", nil}})
	})
}
