package main

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Both servers are in use between two imports.
func TestImportAfterChangesOnBothSides(t *testing.T) {
	old, here := startSide(t), startSide(t)
	const reviewer = `"token_reviewer_jwt":"eyJhbGciOiJSUzI1NiJ9.e30.c2ln"`
	const connection = `"plugin_name":"postgresql-database-plugin","verify_connection":false,` +
		`"connection_url":"postgresql://{{username}}:{{password}}@127.0.0.1:1/app"`
	old.write(`sys/auth/people {"type":"userpass"}
		auth/people/users/ann {"password":"at-the-old-server"}
		auth/people/users/bob {"password":"at-the-old-server"}
		sys/auth/machines {"type":"approle"}
		auth/machines/role/app {"bind_secret_id":false,"token_bound_cidrs":"127.0.0.1/32","role_id":"leaked-id"}
		sys/auth/pods {"type":"kubernetes"}
		auth/pods/config {"kubernetes_host":"https://127.0.0.1:1",` + reviewer + `}
		sys/mounts/db {"type":"database"}
		db/config/main {"username":"vault","password":"at-the-old-server",` + connection + `}`)
	const users = `"auth/people/users/ann":{"password":"the-first-one"},"auth/people/users/bob":{"password":"the-first-one"}`
	all := secretsFlag(t, `{`+users+`,"auth/pods/config":{`+reviewer+`},
		"db/config/main":{"username":"leasehold","password":"the-first-one","verify_connection":false}}`)
	runImport(old, here, 0, "-apply", all)

	here.write(`auth/people/users/ann/password {"password":"chosen-by-ann"}`)
	old.write(`auth/people/users/ann {"token_ttl":"1h"}
		auth/machines/role/app/role-id {"role_id":"replaced-id"}
		auth/pods/config {"kubernetes_host":"https://127.0.0.1:2",` + reviewer + `}`)
	if _, err := old.client().Delete(t.Context(), "auth/people/users/bob", nil); err != nil {
		t.Fatal(err)
	}
	again := runImport(old, here, 0, "-apply", "-overwrite", secretsFlag(t, `{`+users+`}`))
	again.says(`auth/people/users/ann | (overwritten)
		auth/people/ | only the new server has | bob
		auth/machines/role/app | (overwritten) in role_id
		auth/pods/config | needs a secret () token_reviewer_jwt, since it differs in kubernetes_host
		db/config/main | needs a secret () password, since it differs in username`)
	again.hides("leaked-id", "replaced-id")
	if got := strings.Join(again.Warnings, "\n"); !strings.HasSuffix(got, "not in the plan: auth/people/users/bob") {
		t.Errorf("got the warnings %q, want one of the unused secret", got)
	}
	here.write(`auth/people/login/ann {"password":"chosen-by-ann"}
		auth/machines/login {"role_id":"replaced-id"}`)
	here.has("auth/pods/config", `"token_reviewer_jwt_set":true`)

	runImport(old, here, 0, "-apply", "-overwrite", all).says(`auth/pods/config | (overwritten)`)
	here.has("auth/pods/config", `"token_reviewer_jwt_set":true`, "127.0.0.1:2")
}

func TestImportOfVersions(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/a {"type":"kv-v2"}
		a/data/early {"data":{"n":1}}
		a/config {"delete_version_after":"720h"}
		a/data/late {"data":{"n":1}}
		sys/mounts/b {"type":"kv-v2"}
		b/data/free {"data":{"n":1}}
		b/data/free {"data":{"n":2}}
		b/data/own {"data":{"n":1}}
		b/metadata/own {"delete_version_after":"720h"}`)
	runImport(old, here, 0).says(`a/ | delete_version_after | copied: early]
		b/ | delete_version_after | copied: own]`)

	var once sync.Once
	repeated := here.behind(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet && r.URL.Path == "/v1/b/data/free" { // an earlier attempt has arrived, and its answer was lost
			once.Do(func() { here.write(`b/data/free {"data":{"n":1}}`) })
		}
		return false
	})
	runImport(old, repeated, 0, "-apply").says(`b/ | kv tree: new (created)`)
	here.has("b/data/free", `"n":2`, `"version":2`)
}

// A server that is assumed to be stopped has the passwords of its static roles replaced.
func TestImportDoesNotTakeRefusedTLSForAStoppedServer(t *testing.T) {
	here := startSide(t)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12} // refuses within the handshake
	server.StartTLS()
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, trust := range [][]string{nil, {"-from-ca-cert=" + ca}} {
		got := runImport(&side{t, server.URL, "old"}, here, 2, append(trust, "-old-server-stopped")...)
		if !strings.Contains(got.stderr, "tls: ") {
			t.Errorf("trusting %q: got %s, want the reason", trust, got.stderr)
		}
	}
}
