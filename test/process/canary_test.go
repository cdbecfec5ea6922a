//go:build system

package process

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// keyPair creates a self-signed certificate and its key, both in PEM.
func keyPair() (cert, key string) {
	signed := certtest.SelfSigned("leasehold")
	return signed.PEM(), signed.KeyPEM()
}

// visible is not a secret. If the scan finds it, the scan works.
const visible = "not-a-secret-at-all"

// TestT1_T10_T12_T13_T24_NoSecretGetsOut plants a known value in every secret field: tokens, the nodes' own keys, a webhook's
// signing and client keys, its service's responses, stored data, and those of canary_engines_test.go and canary_outputs_test.go. It
// then searches for all of them in every file of every node, in debug logs, in a downloaded snapshot, in metrics, traces,
// profiles and the audit log, and in the nodes' responses to other callers. (T1, T10, T12, T13, T24)
func TestT1_T10_T12_T13_T24_NoSecretGetsOut(t *testing.T) {
	t.Parallel()
	secrets := make(canaries)
	c, out := startVerbose(t, secrets)
	secrets["root token"] = c.Token

	c.plantPaths(t, secrets)
	out.record(t, c)
	c.plantTokens(secrets)
	c.plantData(secrets)
	c.plantWebhook(t, secrets)
	c.plantWebhookFaults(t, secrets)
	c.plantDatabase(t, secrets)
	c.plantAWS(t, secrets)
	c.plantLogins(t, secrets)
	c.plantKept(t, secrets)
	c.plantMistakes(t, secrets)
	c.plantNodes(t, secrets)

	c.awaitSameState(1, 2, 3, 4)
	c.scanResponses(t, secrets)
	c.scan(t, secrets)
	out.scan(t, c, secrets)
	for node := range c.Nodes {
		snapshot := c.must(200, node+1, "GET", "sys/storage/raft/snapshot", "").body
		state := unpack(t, snapshot)
		if !bytes.Contains(state, []byte(visible)) {
			t.Errorf("node %d: the snapshot lacks what is not secret: this scan sees nothing", node+1)
		}
		secrets.find(t, fmt.Sprintf("snapshot of node %d", node+1), state)
	}

	// The second scan includes what nodes write when they stop and start.
	c.script("kill", fmt.Sprint(c.leader()))
	c.script("down")
	c.script("up")
	c.must(200, c.leader(), "GET", "sys/mounts", "")
	c.scan(t, secrets)
	out.scan(t, c, secrets)
}

func (c *cluster) plantTokens(secrets canaries) {
	c.t.Helper()
	custom := secrets.plant("token with a custom ID")
	c.must(200, 1, "POST", "auth/token/create", `{"id":"`+custom+`","meta":{"note":"`+visible+`"}}`)
	for _, kind := range []string{"create", "create-orphan"} {
		token := c.must(200, 2, "POST", "auth/token/"+kind, `{"ttl":"1h"}`).field("auth.client_token")
		secrets["token of "+kind] = strings.TrimPrefix(token, "hvs.")
		c.must(200, 3, "POST", "auth/token/lookup", `{"token":"`+token+`"}`)
		bearer := func(r *http.Request) { r.Header.Set("X-Vault-Token", token) }
		if r := c.send(1, "POST", "auth/token/renew-self", `{"increment":"2h"}`, bearer); r.status != 200 {
			c.t.Fatalf("renew-self: got %v, want 200", r)
		}
	}
	wrong := secrets.plant("token that is none")
	if r := c.send(2, "GET", "auth/token/lookup-self", "", func(r *http.Request) {
		r.Header.Set("X-Vault-Token", wrong)
	}); r.status != 403 {
		c.t.Fatalf("a token that is none: got %v, want 403", r)
	}
}

func (c *cluster) plantData(secrets canaries) {
	c.t.Helper()
	c.mount("slots")
	kept, passed := secrets.plant("data that is kept"), secrets.plant("data that is not kept")
	id := c.issue(1, "slots/kept", `{"ttl":"1h","keep_data":true,"data":{"k":"`+kept+`"},"labels":{"note":"`+visible+`"}}`)
	if r := c.lookup(2, id); !strings.Contains(r.body, kept) {
		c.t.Errorf("lookup by the owner: got %v, want the data that is kept", r)
	}
	c.issue(2, "slots/passed", `{"ttl":"1h","data":{"k":"`+passed+`"}}`)
}

func (c *cluster) plantWebhook(t *testing.T, secrets canaries) {
	t.Helper()
	password, internal := secrets.plant("password of a service"), secrets.plant("what a service gets back")
	cert, key := keyPair()
	block, _ := pem.Decode([]byte(key))
	secrets["client key"] = string(block.Bytes)
	secrets["client key's text"] = strings.Split(key, "\n")[1]

	returned := make(chan string, 8)
	service := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			Action   string
			Internal map[string]string
		}
		if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
			t.Errorf("decode a call of the engine: %v", err)
		}
		if len(r.TLS.PeerCertificates) == 0 {
			t.Error("a call of the engine has no certificate, want one")
		}
		if call.Action == "issue" {
			fmt.Fprintf(w, `{"data":{"password":%q},"internal":{"id":%q}}`, password, internal)
			return
		}
		returned <- call.Internal["id"]
		w.WriteHeader(http.StatusNoContent)
	}))
	service.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	service.StartTLS()
	t.Cleanup(service.Close)

	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: service.Certificate().Raw}))
	address, err := url.Parse(service.URL)
	if err != nil {
		t.Fatal(err)
	}

	c.must(204, 1, "POST", "sys/mounts/hooks", `{"type":"webhook"}`)
	c.must(204, 1, "POST", "hooks/config", object(t, map[string]any{
		"allowed_hosts": []string{address.Host}, "ca_cert": authority, "client_cert": cert, "client_key": key}))
	c.must(204, 2, "POST", "hooks/roles/r", object(t, map[string]any{
		"issue_url": service.URL + "/i", "renew_url": service.URL + "/r", "revoke_url": service.URL + "/d",
		"secret": secrets.plant("signing key"), "params": map[string]string{"note": visible}}))
	c.must(200, 3, "GET", "hooks/config", "")

	var issued [2]string
	for i := range issued {
		r := c.must(200, i+1, "POST", "hooks/creds/r", `{"ttl":"1h"}`)
		if !strings.Contains(r.body, password) {
			t.Errorf("issue: got %v, want the password", r)
		}
		issued[i] = r.field("lease_id")
	}

	c.must(200, 3, "PUT", "sys/leases/renew", `{"lease_id":"`+issued[0]+`","increment":7200}`)
	c.must(204, 1, "PUT", "sys/leases/revoke", `{"lease_id":"`+issued[0]+`","sync":true}`)
	for range 2 { // the renewal and the revocation
		if got := <-returned; got != internal {
			t.Errorf("a service gets back %q, want %q", got, internal)
		}
	}
}

// scan searches every file of the cluster except the two that are themselves secret.
func (c *cluster) scan(t *testing.T, secrets canaries) {
	t.Helper()
	seen := make(map[string]int)
	err := filepath.WalkDir(c.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "seal.key" || entry.Name() == "root-token" {
			return err
		}

		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a temporary file that a node has just renamed
		}
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(path, c.Dir)
		secrets.find(t, name, data)
		if bytes.Contains(data, []byte(visible)) {
			seen[entry.Name()]++
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	if seen["raft.db"] != len(c.Nodes) {
		t.Errorf("raft.db of %d nodes holds what is not secret, want %d: this scan sees nothing", seen["raft.db"], len(c.Nodes))
	}
}

// unpack returns the contents of all files in a snapshot archive, one after the other.
func unpack(t *testing.T, archive string) []byte {
	t.Helper()
	unzipped, err := gzip.NewReader(strings.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	var all bytes.Buffer
	files := tar.NewReader(unzipped)
	for {
		if _, err := files.Next(); errors.Is(err, io.EOF) {
			return all.Bytes()
		} else if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(&all, files); err != nil {
			t.Fatal(err)
		}
	}
}
