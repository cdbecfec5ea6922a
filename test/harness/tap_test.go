package harness

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
)

// document returns the OpenAPI document of the repository.
var document = sync.OnceValues(func() (*openapi3.T, error) {
	text, err := os.ReadFile("../../docs/openapi.json")
	if err != nil {
		return nil, err
	}
	return openapi3.NewLoader().LoadFromData(text)
})

func newContract(t *testing.T) *Contract {
	t.Helper()
	doc, err := document()
	if err != nil {
		t.Fatal(err)
	}
	c := new(Contract)
	c.use(doc)
	return c
}

// tapped starts a server with a tap in front of it, and returns the address of the tap.
func tapped(t *testing.T, c *Contract, node http.HandlerFunc) (address string, srv *httptest.Server) {
	t.Helper()
	srv = httptest.NewServer(node)
	t.Cleanup(srv.Close)
	tap, err := newTap(strings.TrimPrefix(srv.URL, "http://"), c.judge)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tap.close)
	return tap.url(), srv
}

// envelope returns a response of the API with the given data.
func envelope(data, mountType string) string {
	return `{"request_id":"x","lease_id":"","renewable":false,"lease_duration":0,"data":` + data +
		`,"wrap_info":null,"warnings":null,"auth":null,"mount_type":"` + mountType + `"}`
}

// nodeResponse is a response that a node gives in a test.
type nodeResponse struct {
	status int
	body   string
	edit   func(http.Header)
}

func (a nodeResponse) write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Vault-Index", "7")
	w.Header().Set("X-Leasehold-Request-Id", "x")
	if a.edit != nil {
		a.edit(w.Header())
	}
	w.WriteHeader(a.status)
	_, _ = io.WriteString(w, a.body)
}

func ask(t *testing.T, method, url, body string, header http.Header) (int, string) {
	t.Helper()
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for name, values := range header {
		req.Header[name] = values
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// TestContract: responses that match the document pass, and all others are reported with what is wrong.
func TestContract(t *testing.T) {
	role := `{"db_name":"a","credential_type":"password","default_ttl":1,"max_ttl":2,"creation_statements":[],` +
		`"revocation_statements":[],"renew_statements":[],"rollback_statements":[]}`
	count := `{"lease_count":0,"total_count":0,"counts":{}}`
	cases := []struct {
		name, method, path string
		response           nodeResponse
		fault              string // part of the expected fault; "": the response is right
	}{
		{"data of the right shape", "GET", "sys/leases/count?type=irrevocable", nodeResponse{200, envelope(count, "system"), nil}, ""},
		{"a list by GET", "GET", "sys/leases/lookup/a?list=true", nodeResponse{200, envelope(`{"keys":["a/b"]}`, "system"), nil}, ""},
		{"a field of another type", "GET", "sys/leases/count",
			nodeResponse{200, envelope(`{"lease_count":"0","total_count":0,"counts":{}}`, "system"), nil}, "lease_count"},
		{"a field too many", "GET", "sys/leases/count",
			nodeResponse{200, envelope(`{"lease_count":0,"total_count":0,"counts":{},"more":1}`, "system"), nil}, "more"},
		{"a field too few", "GET", "sys/leases/count",
			nodeResponse{200, envelope(`{"lease_count":0,"counts":{}}`, "system"), nil}, "total_count"},
		{"no data", "GET", "sys/leases/count", nodeResponse{200, envelope(`null`, "system"), nil}, "data"},
		{"no envelope", "GET", "sys/leases/count", nodeResponse{200, count, nil}, "is unsupported"},
		{"no JSON", "GET", "sys/leases/count", nodeResponse{200, `{"request`, nil}, "unexpected end"},
		{"another type of content", "GET", "sys/leases/count",
			nodeResponse{200, "x", func(h http.Header) { h.Set("Content-Type", "text/html") }}, "text/html"},
		{"no index", "GET", "sys/leases/count",
			nodeResponse{200, envelope(count, "system"), func(h http.Header) { h.Del("X-Vault-Index") }}, "X-Vault-Index"},
		{"an index that is none", "GET", "sys/leases/count",
			nodeResponse{200, envelope(count, "system"), func(h http.Header) { h.Set("X-Vault-Index", "x") }}, "X-Vault-Index"},
		{"to be kept", "GET", "sys/leases/count",
			nodeResponse{200, envelope(count, "system"), func(h http.Header) { h.Set("Cache-Control", "max-age=1") }}, "Cache-Control"},
		{"a status that is not there", "PUT", "sys/step-down", nodeResponse{200, envelope(`null`, "system"), nil}, "not have the status"},
		{"a body where there is none", "PUT", "sys/leases/revoke", nodeResponse{202, `{}`, nil}, "there is a body"},
		{"nothing to say", "PUT", "sys/leases/revoke", nodeResponse{202, "", nil}, ""},
		{"errors", "PUT", "sys/leases/renew", nodeResponse{400, `{"errors":["lease not found"]}`, nil}, ""},
		{"errors of another shape", "PUT", "sys/leases/renew", nodeResponse{400, `{"error":"lease not found"}`, nil}, "error"},
		{"busy without a word when to come again", "PUT", "sys/leases/renew", nodeResponse{429, `{"errors":[]}`, nil}, "Retry-After"},
		{"busy", "PUT", "sys/leases/renew", nodeResponse{429, `{"errors":[]}`, func(h http.Header) { h.Set("Retry-After", "1") }}, ""},
		{"a redirect", "PUT", "sys/leases/renew", nodeResponse{307, "", func(h http.Header) { h.Set("Location", "/") }}, ""},
		{"success of what is not there", "GET", "sys/nothing", nodeResponse{200, envelope(`null`, "system"), nil}, "no such operation"},
		{"success by a method that is not there", "DELETE", "sys/leases/count", nodeResponse{204, "", nil}, "no such operation"},
		{"failure of what is not there", "GET", "sys/nothing", nodeResponse{404, `{"errors":["unsupported path"]}`, nil}, ""},
		{"help", "GET", "sys/leases/renew?help=1", nodeResponse{200, `{"help":"x","openapi":{}}`, nil}, ""},
		{"empty help", "GET", "sys/leases/renew?help=1", nodeResponse{200, `{"help":"","openapi":{}}`, nil}, "help"},
		{"a mount's", "GET", "logins/deep/roles/a", nodeResponse{200, envelope(role, "database"), nil}, ""},
		{"a mount's, in a namespace", "GET", "team/other/roles/a",
			nodeResponse{200, envelope(`{"issue_url":1}`, "webhook"), nil}, "issue_url"},
		{"a mount's, of another type", "GET", "logins/deep/roles/a", nodeResponse{200, envelope(role, "aws"), nil}, "mount_type"},
		{"a mount's that was moved", "GET", "moved/roles/a", nodeResponse{200, envelope(`{}`, "database"), nil}, "db_name"},
		{"a mount's that has no such path", "GET", "logins/deep/sts/a", nodeResponse{200, envelope(role, "database"), nil},
			"no such operation"},
		{"nobody's", "GET", "nobody/roles/a", nodeResponse{200, envelope(role, "database"), nil}, "no such operation"},
	}

	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { checkContract(t, c.method, c.path, c.response, c.fault) })
	}
}

// checkContract lets a node give a response. The response must reach the client unchanged, and Contract must report the given fault.
func checkContract(t *testing.T, method, path string, given nodeResponse, fault string) {
	t.Helper()
	contract := newContract(t)
	response := nodeResponse{204, "", nil}
	address, _ := tapped(t, contract, func(w http.ResponseWriter, _ *http.Request) { response.write(w) })

	ask(t, "POST", address+"/v1/sys/mounts/logins/deep", `{"type":"database"}`, nil)
	ask(t, "POST", address+"/v1/sys/mounts/other", `{"type":"webhook"}`, http.Header{"X-Vault-Namespace": {"team/"}})
	response = nodeResponse{
		200, strings.Replace(envelope(`{"migration_id":"1","migration_info":{"source_mount":"","status":""}}`, "system"), "{",
			`{"migration_id":"1",`, 1), nil,
	}
	ask(t, "POST", address+"/v1/sys/remount", `{"from":"logins/deep/","to":"moved/"}`, nil)
	if faults := contract.Faults(); len(faults) > 0 {
		t.Fatal(faults)
	}

	response = given
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	req, _ := http.NewRequest(method, address+"/v1/"+path, nil)
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}

	text, _ := io.ReadAll(resp.Body)
	resp.Body.Close()
	if resp.StatusCode != given.status {
		t.Errorf("through the tap came the status %d, want %d", resp.StatusCode, given.status)
	}
	if string(text) != given.body {
		t.Errorf("through the tap came the body %q, want %q", text, given.body)
	}

	faults := contract.Faults()
	switch {
	case fault == "" && len(faults) == 0:
	case fault == "", len(faults) != 1 || !strings.Contains(faults[0], fault):
		t.Errorf("got the faults %q, want one with %q", faults, fault)
	}
}

// TestContractUnseen: an operation is reported as unseen until it has succeeded.
func TestContractUnseen(t *testing.T) {
	contract := newContract(t)
	status, body := 403, `{"errors":["permission denied"]}`
	address, _ := tapped(t, contract, func(w http.ResponseWriter, _ *http.Request) { nodeResponse{status, body, nil}.write(w) })
	missing := func(exempt map[string]string) bool {
		return strings.Contains(strings.Join(contract.Unseen(exempt), "\n"), "POST /sys/step-down")
	}

	ask(t, "PUT", address+"/v1/sys/step-down", "", nil)
	if !missing(nil) {
		t.Error("a refusal counts as success")
	}
	if missing(map[string]string{"POST /sys/step-down": "a reason"}) {
		t.Error("what is exempt is missed")
	}

	status, body = 204, ""
	ask(t, "PUT", address+"/v1/sys/step-down", "", nil)
	if missing(nil) {
		t.Error("a success does not count")
	}

	if !strings.Contains(strings.Join(contract.Unseen(map[string]string{"POST /sys/nothing": "a reason"}), "\n"), "POST /sys/nothing") {
		t.Error("what is exempt and not there is not told of")
	}
	for _, engine := range []string{"webhook", "database", "aws"} {
		if !strings.Contains(contract.Summary(), "GET /{mount_path}/roles/{name} ("+engine+"): 200") {
			t.Errorf("the roles of %s are not told to be unseen", engine)
		}
	}
}

// TestTapOfADeadNode: the tap gives no response in place of the node.
func TestTapOfADeadNode(t *testing.T) {
	contract := newContract(t)
	address, srv := tapped(t, contract, func(w http.ResponseWriter, _ *http.Request) { nodeResponse{204, "", nil}.write(w) })
	ask(t, "PUT", address+"/v1/sys/step-down", "", nil)
	srv.Close() // also closes the tap's open connection
	for range 2 {
		_, err := http.Get(address + "/v1/sys/health")
		if !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, io.EOF) {
			t.Errorf("a dead node: got %v, want a reset or an end", err)
		}
	}
}

// TestTapOfANodeThatDiesDuringAResponse: the client gets only what the node sent, and the incomplete response is not checked.
func TestTapOfANodeThatDiesDuringAResponse(t *testing.T) {
	contract := newContract(t)
	address, _ := tapped(t, contract, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"request_id":`)
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	})
	resp, err := http.Get(address + "/v1/sys/leases/count")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err == nil {
		t.Errorf("got all of %q, want it cut short", text)
	}
	if faults := contract.Faults(); len(faults) > 0 {
		t.Error(faults)
	}
}

// TestTapStreams: responses other than JSON are forwarded at once, and large messages pass unchanged in both directions.
func TestTapStreams(t *testing.T) {
	contract := newContract(t)
	step := make(chan bool)
	address, _ := tapped(t, contract, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/gzip")
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Vault-Index", "7")
		w.Header().Set("X-Leasehold-Request-Id", "x")
		_, _ = io.WriteString(w, "first")
		_ = http.NewResponseController(w).Flush()
		<-step
		_, _ = io.Copy(w, r.Body)
	})

	large := make([]byte, 8<<20)
	_, _ = rand.Read(large)
	req, err := http.NewRequest("GET", address+"/v1/sys/storage/raft/snapshot", bytes.NewReader(large))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	first := make([]byte, 5)
	if _, err := io.ReadFull(resp.Body, first); err != nil || string(first) != "first" {
		t.Fatalf("got %q, %v before the rest was sent, want first", first, err)
	}

	close(step)
	rest, err := io.ReadAll(resp.Body)
	if err != nil || !bytes.Equal(rest, large) {
		t.Errorf("got %d bytes, %v, want the %d that were sent", len(rest), err, len(large))
	}
	if faults := contract.Faults(); len(faults) > 0 {
		t.Error(faults)
	}
}

// TestTapOfWhatIsNoHTTP: the node responds as it would without the tap, and closes the connection.
func TestTapOfWhatIsNoHTTP(t *testing.T) {
	address, _ := tapped(t, newContract(t), func(http.ResponseWriter, *http.Request) {})
	conn, err := net.Dial("tcp", strings.TrimPrefix(address, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(WaitLimit))
	fmt.Fprint(conn, "no request at all\r\n\r\n")
	text, err := io.ReadAll(conn)
	if err != nil || !strings.HasPrefix(string(text), "HTTP/1.1 400 ") {
		t.Errorf("got %q, %v, want the node's 400", text, err)
	}
}
