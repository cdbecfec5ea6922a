//go:build manual

package neighbours

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

const (
	podAccount = "system:serviceaccount:shop:app"
	audience   = "leasehold"
)

// issuerKey signs all JWTs.
var issuerKey, _ = rsa.GenerateKey(rand.Reader, 2048)

// loginTasks enables each auth method for the quiet team, and returns a task that logs in by it.
func (q *quietTeam) loginTasks() []task {
	login := func(method, path string, body fields) task {
		return task{method, time.Second, func(ctx context.Context, c *client.Client) error {
			_, err := c.WithToken("").Login(ctx, "auth/"+method+"/"+path, body)
			return err
		}}
	}

	return []task{
		login("userpass", "login/ann", q.admin.enableUserpass()),
		login("approle", "login", q.admin.enableAppRole()),
		login("jwt", "login", q.admin.enableJWT()),
		login("kubernetes", "login", q.admin.enableKubernetes("kubernetes", startService(q.b))),
		q.certificateLogin(),
	}
}

// enableUserpass creates the user "ann". Like the functions below, it returns the body of a login.
func (a *admin) enableUserpass() fields {
	login := fields{"password": "the password of the benchmark"}
	a.enableAuth("userpass")
	a.write("auth/userpass/users/ann", login)
	return login
}

func (a *admin) enableAppRole() fields {
	a.enableAuth("approle")

	// A login that counts a use of its secret ID needs the lock of that.
	a.write("auth/approle/role/app", fields{"role_id": "app", "secret_id_num_uses": 1000, "token_policies": "app"})
	secret := a.write("auth/approle/role/app/secret-id", nil)
	return fields{"role_id": "app", "secret_id": secret.Data["secret_id"]}
}

func (a *admin) enableJWT() fields {
	key, err := x509.MarshalPKIXPublicKey(issuerKey.Public())
	if err != nil {
		a.b.Fatal(err)
	}
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key})

	a.enableAuth("jwt")
	a.write("auth/jwt/config", fields{"jwt_validation_pubkeys": []string{string(keyPEM)}})
	a.write("auth/jwt/role/app", fields{"role_type": "jwt", "user_claim": "sub", "bound_audiences": audience, "bound_subject": podAccount})
	return fields{"role": "app", "jwt": podToken()}
}

func (a *admin) enableKubernetes(path string, apiServer *service) fields {
	a.write("sys/auth/"+path, fields{"type": "kubernetes"})
	a.write("auth/"+path+"/config", fields{"kubernetes_host": apiServer.url, "token_reviewer_jwt": "reviewer"})
	a.write("auth/"+path+"/role/app", fields{
		"bound_service_account_names": "app", "bound_service_account_namespaces": "shop", "audience": audience,
	})
	return fields{"role": "app", "jwt": podToken()}
}

// podToken returns the token of a service account, which the auth methods jwt and kubernetes both accept.
func podToken() string {
	claims := fields{
		"sub": podAccount, "aud": []string{audience}, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		"kubernetes.io": fields{"namespace": "shop", "serviceaccount": fields{"name": "app", "uid": "1"}},
	}

	part := base64.RawURLEncoding.EncodeToString
	signed := part(encode(fields{"alg": "RS256"})) + "." + part(encode(claims))
	digest := sha256.Sum256([]byte(signed))
	signature, err := issuerKey.Sign(rand.Reader, digest[:], crypto.SHA256)
	if err != nil {
		panic(err)
	}
	return signed + "." + part(signature)
}

// certificateLogin enables the auth method cert. Its task has clients of its own, which send the certificate as a proxy does.
func (q *quietTeam) certificateLogin() task {
	authority := certtest.SelfSigned("authority")
	template := x509.Certificate{
		NotBefore: authority.NotBefore, NotAfter: authority.NotAfter, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	template.Subject.CommonName = "web-1"
	machine := certtest.Sign(template, authority)

	q.admin.enableAuth("cert")
	q.admin.write("auth/cert/certs/web", fields{"certificate": authority.PEM(), "allowed_common_names": "web-*"})

	header := http.Header{certificateHeader: {":" + base64.StdEncoding.EncodeToString(machine.Raw) + ":"}}
	proxies := map[*client.Client]*client.Client{}
	for _, node := range q.nodes {
		config := client.Config{Address: node.Address(), Namespace: "quiet", Header: header, MaxRetries: client.NoRetries}
		proxies[node] = q.newClient(config)
	}

	return task{"cert", time.Second, func(ctx context.Context, c *client.Client) error {
		_, err := proxies[c].LoginCert(ctx, "cert", "web")
		return err
	}}
}
