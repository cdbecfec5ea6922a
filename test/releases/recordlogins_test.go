//go:build manual

package releases

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net/url"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// clientNetworks has the address of the recorder, and that of the tests' client on their simulated network.
var clientNetworks = []string{"127.0.0.0/8", "10.0.0.0/8"}

// fillLogins enables each auth method, and logs in there.
func (r *recorder) fillLogins() {
	r.fillUserpass()
	r.fillAppRole()
	if r.has(hasIssuers) {
		r.fillJWT()
		r.fillOIDC()
		r.fillKubernetes()
		r.fillCert()
	}
}

// method enables an auth method, and returns its path.
func (r *recorder) method(kind string) string {
	r.t.Helper()
	r.write("sys/auth/"+r.name(kind), object{"type": kind, "description": "made up", "config": object{"default_lease_ttl": "48h"}})
	r.readBack("sys/auth/" + r.name(kind) + "/tune")
	return "auth/" + r.name(kind)
}

// logIn logs in, and has the token looked up and renewed. The login is also one of the uses. namespace is "" or ends in a slash.
func (r *recorder) logIn(login call, namespace string) string {
	r.t.Helper()
	login.Method = "POST"
	token := r.text(r.must(login), "auth", "client_token")

	r.ask(call{Method: "GET", Path: namespace + "auth/token/lookup-self", Token: token, Header: login.Header})
	r.use(call{Method: "POST", Path: namespace + "auth/token/renew-self", Token: token, Header: login.Header})
	r.use(login, "auth.client_token", "auth.accessor")
	return token
}

func (r *recorder) fillUserpass() {
	path := r.method("userpass")
	policies := []string{r.name("app")}
	if r.has(hasTemplates) {
		accessor := r.text(r.get("sys/"+path), "data", "accessor")
		rule := `path "` + r.name("kv2") + `/data/{{identity.entity.aliases.` + accessor + `.name}}" { capabilities = ["read"] }`
		r.store("sys/policies/acl/"+r.name("template"), object{"policy": rule})
		policies = append(policies, r.name("template"))
	}

	r.store(path+"/users/ann", object{"password": "made-up password", "token_policies": policies, "token_max_ttl": "200h"})
	r.readBack(path + "/users?list=true")
	token := r.logIn(call{Path: path + "/login/ann", Body: object{"password": "made-up password"}}, "")
	if r.has(hasTemplates) {
		r.ask(call{Method: "GET", Path: r.name("kv2") + "/data/ann", Token: token})
	}
}

func (r *recorder) fillAppRole() {
	path := r.method("approle")
	role := path + "/role/ci"
	r.store(role, object{
		"token_policies": r.name("app"), "token_ttl": "30h", "token_bound_cidrs": clientNetworks,
		"secret_id_ttl": "100h", "secret_id_num_uses": 5, "secret_id_bound_cidrs": clientNetworks,
	})
	roleID := r.text(r.get(role+"/role-id"), "data", "role_id")
	login := func(secretID string) call {
		return call{Method: "POST", Path: path + "/login", Body: object{"role_id": roleID, "secret_id": secretID}}
	}

	secretID := r.text(r.write(role+"/secret-id", object{"metadata": `{"host": "ci-1"}`}), "data", "secret_id")
	r.logIn(login(secretID), "")
	r.ask(r.asRoot("POST", role+"/secret-id/lookup", object{"secret_id": secretID}))

	r.write(role+"/custom-secret-id", object{"secret_id": "made-up and destroyed"})
	r.write(role+"/secret-id/destroy", object{"secret_id": "made-up and destroyed"})
	r.askInVain(login("made-up and destroyed"))
	r.readBack(path+"/role?list=true", role+"/role-id", role+"/secret-id?list=true")
}

// signedToken returns a JWT that is valid for a day, and the public key that verifies it.
func (r *recorder) signedToken(claims jwttest.Claims) (token, publicKey string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(r.t, err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	check(r.t, err)

	claims["aud"], claims["iat"], claims["exp"] = []string{"leasehold"}, time.Now().Unix(), time.Now().Add(24*time.Hour).Unix()
	token = jwttest.Sign(r.t, jose.JSONWebKey{Key: key, Algorithm: "ES256"}, claims)
	return token, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}))
}

// fillJWT makes a mount with a key of its own.
func (r *recorder) fillJWT() {
	path := r.method("jwt")
	token, key := r.signedToken(jwttest.Claims{"iss": "made-up", "sub": "job", "ref": "heads/main", "groups": []string{"deployers"}})
	r.store(path+"/config", object{"jwt_validation_pubkeys": []string{key}, "bound_issuer": "made-up", "jwt_supported_algs": "ES256"})

	role := object{
		"role_type": "jwt", "user_claim": "sub", "bound_audiences": "leasehold", "token_policies": r.name("app"),
		"bound_claims_type": "glob", "bound_claims": object{"ref": "heads/*"}, "claim_mappings": object{"ref": "branch"},
	}
	if r.has(hasGroups) {
		role["groups_claim"], role["group_policies"] = "groups", object{"deployers": []string{r.name("json")}}
	}
	r.store(path+"/role/ci", role)
	r.logIn(call{Path: path + "/login", Body: object{"role": "ci", "jwt": token}}, "")
}

// fillOIDC makes a mount that gets its keys from an issuer, with a role for people and one for jobs.
func (r *recorder) fillOIDC() {
	const callback = "http://localhost:8250/oidc/callback"
	path, issuer := r.method("oidc"), r.targets.issuer
	r.store(path+"/config", issuer.Config())
	people := object{"user_claim": "sub", "allowed_redirect_uris": callback, "token_policies": r.name("app")}
	if r.has(hasBoundRoles) {
		people["bound_claims_type"], people["bound_claims"] = "glob", object{"sub": "*"}
	}
	r.store(path+"/role/people", people)

	address := r.text(r.write(path+"/oidc/auth_url", object{"role": "people", "redirect_uri": callback}), "data", "auth_url")
	r.token(call{Method: "GET", Path: path + "/oidc/callback?" + issuer.Browse(r.t, address).RawQuery})

	// The issuer is down when the uses are made, so this login works only with stored keys.
	if r.has(hasSavedKeys) {
		r.store(path+"/role/jobs", object{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "leasehold", "bound_subject": "job"})
		token := issuer.Token(r.t, jwttest.Claims{"sub": "job", "aud": "leasehold", "exp": time.Now().Add(24 * time.Hour).Unix()})
		r.logIn(call{Path: path + "/login", Body: object{"role": "jobs", "jwt": token}}, "")
	}
}

func (r *recorder) fillKubernetes() {
	path := r.method("kubernetes")
	r.store(path+"/config", object{
		"kubernetes_host": "http://" + r.Services.Web, "token_reviewer_jwt": reviewerToken, "disable_local_ca_jwt": true,
	})
	r.store(path+"/role/app", object{
		"bound_service_account_names": "app", "bound_service_account_namespaces": "shop", "audience": "leasehold",
		"token_policies": r.name("app"),
	})

	token, _ := r.signedToken(jwttest.Claims{
		"iss": "https://kubernetes.default.svc", "sub": "system:serviceaccount:shop:app",
		"kubernetes.io": object{"namespace": "shop", "serviceaccount": object{"name": "app", "uid": "uid-app"}},
	})
	r.logIn(call{Path: path + "/login", Body: object{"role": "app", "jwt": token}}, "")
}

// fillCert trusts a CA, which has revoked one of its two certificates.
func (r *recorder) fillCert() {
	from, until := time.Now().Add(-time.Hour), time.Now().Add(1000*time.Hour)
	ca := certtest.Sign(x509.Certificate{
		Subject: pkix.Name{CommonName: "made-up CA"}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)
	revokedSerial := big.NewInt(3)
	list, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: from, NextUpdate: until,
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: revokedSerial, RevocationTime: from}},
	}, ca.Certificate, ca.Key)
	check(r.t, err)

	path := r.method("cert")
	r.store(path+"/certs/web", object{"certificate": ca.PEM(), "allowed_common_names": "web", "token_policies": r.name("app")})
	r.store(path+"/crls/ca", object{"crl": string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: list}))})
	r.store(path+"/config", object{"disable_binding": r.part == "late"})

	login := func(serial *big.Int) call {
		client := certtest.Sign(x509.Certificate{
			SerialNumber: serial, Subject: pkix.Name{CommonName: "web"}, NotBefore: from, NotAfter: until,
			KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		}, ca)
		header := map[string]string{"X-Client-Cert": url.PathEscape(client.PEM())}
		return call{Method: "POST", Path: path + "/login", Header: header, Body: object{"name": "web"}}
	}
	r.logIn(login(big.NewInt(2)), "")
	r.askInVain(login(revokedSerial))
}
