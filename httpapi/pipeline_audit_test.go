package httpapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// auditLine is a line of the audit log as its readers see it.
type auditLine struct {
	Type    string
	Error   string
	Auth    struct{ Display_Name, Client_Token, Token_Type string }
	Request struct {
		ID, Operation, Path, Client_Token, Mount_Point, Remote_Address string
		Namespace                                                      struct{ ID, Path string }
		Data                                                           map[string]any
	}
	Response struct {
		Data   map[string]any
		Secret struct{ Lease_ID string }
	}
	Leasehold struct {
		Node, Via string
		Status    int
	}
}

// auditFile enables a file device and returns the path of its file.
func (r *rig) auditFile() string {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "audit.log")
	want(r.t, "enable", r.root("PUT", "sys/audit/file", `{"type":"file","options":{"file_path":"`+file+`"}}`), 204)
	return file
}

func auditLines(t testing.TB, file string) (lines []auditLine, text []byte) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var l auditLine
		if err := json.Unmarshal(line, &l); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		lines = append(lines, l)
	}
	if _, err := audit.Verify([]audit.Source{{Name: file, Reader: bytes.NewReader(text)}}, ""); err != nil {
		t.Error(err)
	}
	return lines, text
}

// TestT13_EveryCallIsAudited checks that each request and response is recorded with its token, address and path, whatever
// its status, and that no record contains a secret. Status paths that need no token are not recorded.
func TestT13_EveryCallIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		token := r.policyToken("mine", `path "locks/*" { capabilities = ["create", "update"] }`)
		r.namespace("ns1", "team/")
		file := r.auditFile()
		id := r.issue("locks/a", token, `{"ttl":"1h","data":{"password":"CANARY-data"},"labels":{"team":"core"}}`)

		for _, c := range []struct {
			method, path, token, body string
			status                    int
		}{
			{"POST", "sys/leases/renew", "", `{"lease_id":"x"}`, 403}, {"POST", "sys/leases/renew", "CANARY-bad", `{"lease_id":"x"}`, 403},
			{"GET", "sys/mounts", token, "", 403}, {"GET", "sys/nothing", lessortest.RootToken, "", 404},
			{"DELETE", "sys/mounts", lessortest.RootToken, "", 405},
			{"POST", "locks/a", token, `{"password":"CANARY-cut`, 400},
			{"POST", "locks/a/", token, "", 400}, {"GET", "locks//a", token, "", 307},
			{"GET", "sys/leases/lookup?list=maybe", token, "", 400},
			{"POST", "sys/leases/lookup", lessortest.RootToken, `{"lease_id":"` + id + `"}`, 200},
			{"LIST", "sys/leases/lookup/locks", lessortest.RootToken, "", 200},
			{"POST", "locks/x", token, `{"data":{"secret":"CANARY-kv","pin":987654321}}`, 200},
			{"POST", "auth/token/create", lessortest.RootToken, `{"policies":["mine"]}`, 200},
			{"POST", "auth/token/lookup", lessortest.RootToken, `{"token":"` + token + `"}`, 200},
			{"GET", "team/sys/mounts", lessortest.RootToken, "", 200},
			{"POST", "sys/audit-hash/file", lessortest.RootToken, `{"input":"CANARY-data"}`, 200}, {"PUT", "sys/init", "", "", 400},
			{"POST", "sys/wrapping/unwrap", "", `{"token":"CANARY-wrap"}`, 403},
			{"PUT", "sys/leases/revoke", lessortest.RootToken, `{"lease_id":"` + id + `"}`, 202},
			{"GET", "sys/storage/raft/snapshot", lessortest.RootToken, "", 200},
		} {
			before, _ := auditLines(t, file)
			got := r.call(c.method, c.path, c.token, c.body)
			what := c.method + " " + c.path
			want(t, what, got, c.status)

			lines, _ := auditLines(t, file)
			lines = lines[len(before):]
			switch {
			case len(lines) != 2:
				t.Fatalf("%s: recorded %+v, want a request and a response", what, lines)
			case lines[0].Type != "request":
				t.Fatalf("%s: the first record is a %q, want a request", what, lines[0].Type)
			case lines[1].Type != "response":
				t.Fatalf("%s: the second record is a %q, want a response", what, lines[1].Type)
			}

			path, _, _ := strings.Cut(strings.TrimPrefix(c.path, "team/"), "?")
			for _, l := range lines {
				if l.Request.ID == "" {
					t.Errorf("%s: the %s has no request ID", what, l.Type)
				}
				if l.Request.ID != lines[0].Request.ID {
					t.Errorf("%s: the %s has the request ID %q, want %q", what, l.Type, l.Request.ID, lines[0].Request.ID)
				}
				if strings.Trim(l.Request.Path, "/") != strings.Trim(path, "/") {
					t.Errorf("%s: the %s has the path %q, want %q", what, l.Type, l.Request.Path, path)
				}
				if l.Request.Remote_Address != "192.0.2.1" {
					t.Errorf("%s: the %s has the address %q, want 192.0.2.1", what, l.Type, l.Request.Remote_Address)
				}
				if l.Leasehold.Node != "n1" {
					t.Errorf("%s: the %s has the node %q, want n1", what, l.Type, l.Leasehold.Node)
				}
				if l.Leasehold.Via != "n1" {
					t.Errorf("%s: the %s came via %q, want n1", what, l.Type, l.Leasehold.Via)
				}
				hash, _ := r.audits["n1"].Hash("file/", c.token)
				if c.token != "" && l.Request.Client_Token != hash {
					t.Errorf("%s: client_token %q, want that of %q", what, l.Request.Client_Token, c.token)
				}
			}

			if id := got.str("request_id"); id != "" && id != lines[0].Request.ID {
				t.Errorf("%s: the answer has the request ID %s, the record %s", what, id, lines[0].Request.ID)
			}
			if got := lines[1].Leasehold.Status; got != c.status {
				t.Errorf("%s: recorded status %d, want %d", what, got, c.status)
			}
			if failed := c.status >= 400; failed != (lines[1].Error != "") {
				t.Errorf("%s: recorded error %q", what, lines[1].Error)
			}
		}

		before, _ := auditLines(t, file)
		for _, open := range []string{"sys/health", "sys/leader", "sys/seal-status", "sys/init"} {
			r.call("GET", open, "", "")
			r.call("HEAD", open, "", "")
		}
		lines, text := auditLines(t, file)
		if len(lines) != len(before) {
			t.Errorf("recorded %+v", lines[len(before):])
		}

		for _, secret := range []string{"CANARY", "987654321", token} {
			if bytes.Contains(text, []byte(secret)) {
				t.Errorf("%q is in the log", secret)
			}
		}

		hash, err := r.audits["n1"].Hash("file/", "CANARY-data")
		if err != nil {
			t.Fatalf("hash what was leased: %v", err)
		}
		if bytes.Count(text, []byte(hash)) < 3 { // request, response, audit-hash
			t.Errorf("the hash of what was leased is there %d times, want 3 or more", bytes.Count(text, []byte(hash)))
		}
	})
}

// TestAnswersWithoutALeaderAreAudited checks that the node that got the request records it.
func TestAnswersWithoutALeaderAreAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		file := r.auditFile()
		r.node.change(func(n *node) { n.leader, n.ready, n.alone = "", false, true })
		want(t, "write", r.root("POST", "sys/mounts/x", `{"type":"lease"}`), 503)
		lines, _ := auditLines(t, file)
		last := lines[len(lines)-1]
		if last.Type != "response" {
			t.Errorf("the last record is a %q, want a response", last.Type)
		}
		if last.Leasehold.Status != 503 {
			t.Errorf("recorded status %d, want 503", last.Leasehold.Status)
		}
		if last.Request.Path != "sys/mounts/x" {
			t.Errorf("recorded the path %q, want sys/mounts/x", last.Request.Path)
		}
	})
}

// TestForwardedCallsAreAuditedOnce checks that the node that carries out a forwarded request records it, with the client's
// address and the forwarding node, and that a follower records the requests that it answers itself.
func TestForwardedCallsAreAuditedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		file := p.auditFile() // both nodes write to it, since they are in one process
		want(t, "a read that opens it", p.via("GET", "sys/mounts", lessortest.RootToken, ""), 200)

		forged := header("X-Leasehold-Entry-Node", "forged")
		a := p.via("POST", "locks/a", lessortest.RootToken, `{"ttl":"1h"}`, forged)
		want(t, "issue", a, 200)

		lines, _ := auditLines(t, file)
		found := 0
		for _, l := range lines {
			if l.Request.ID != a.str("request_id") {
				continue
			}
			found++
			if l.Leasehold.Node != "n1" {
				t.Errorf("issue: the %s has the node %q, want n1", l.Type, l.Leasehold.Node)
			}
			if l.Leasehold.Via != "n2" {
				t.Errorf("issue: the %s came via %q, want n2", l.Type, l.Leasehold.Via)
			}
			if l.Request.Remote_Address != "192.0.2.1" {
				t.Errorf("issue: the %s has the address %q, want 192.0.2.1", l.Type, l.Request.Remote_Address)
			}
		}
		if found != 2 {
			t.Errorf("issue: recorded %d times, want twice: %+v", found, lines)
		} else if lines[len(lines)-1].Response.Secret.Lease_ID != a.str("lease_id") {
			t.Errorf("issue: the last record is %+v, want the lease %s in it", lines[len(lines)-1], a.str("lease_id"))
		}

		want(t, "read", p.via("GET", "sys/mounts", lessortest.RootToken, ""), 200)
		lines, _ = auditLines(t, file)
		for _, l := range lines[len(lines)-2:] {
			if l.Leasehold.Node != "n2" {
				t.Errorf("a read at the follower: the %s has the node %q, want n2", l.Type, l.Leasehold.Node)
			}
			if l.Leasehold.Via != "n2" {
				t.Errorf("a read at the follower: the %s came via %q, want n2", l.Type, l.Leasehold.Via)
			}
		}

		// A node that is no longer the leader does not record its refusal of a forwarded request: no client gets it.
		p.node.change(func(n *node) { n.ready, n.leader = false, "" })
		before := len(lines)
		want(t, "no leader", p.via("POST", "locks/b", lessortest.RootToken, `{"ttl":"1h"}`), 503)
		lines, _ = auditLines(t, file)
		switch lines = lines[before:]; {
		case len(lines) != 2:
			t.Errorf("without a leader: recorded %+v, want two records", lines)
		case lines[0].Leasehold.Node != "n2":
			t.Errorf("without a leader: the request has the node %q, want n2", lines[0].Leasehold.Node)
		case lines[1].Leasehold.Status != 503:
			t.Errorf("without a leader: recorded status %d, want 503", lines[1].Leasehold.Status)
		}
	})
}

// TestS26_NothingLeavesUnrecorded checks that no request is carried out while the only device is down. If the device fails
// during a request, the response is not sent and what was created is destroyed. Health checks still work.
func TestS26_NothingLeavesUnrecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		r.Enable("db/", "fake", lease.MountConfig{})
		const enable = `{"type":"socket","options":{"address":"collector:9000"}}`
		switch a := r.root("PUT", "sys/audit/s", enable); {
		case a.status != 400:
			t.Fatalf("a device that nobody listens at: got %d %s, want 400", a.status, a.text)
		case !strings.Contains(a.errors()[0], "sanity check failed"):
			t.Fatalf("a device that nobody listens at: got %s, want a failed sanity check", a.text)
		}
		r.collector.start()
		want(t, "enable", r.root("PUT", "sys/audit/s", enable), 204)
		want(t, "issue", r.root("GET", "db/creds/app", ""), 200)

		// The device fails while a credential is being created.
		var once sync.Once
		r.Fake.Observe(func(call fake.Call) { once.Do(r.collector.stop) })
		a := r.root("GET", "db/creds/app", "")
		want(t, "the answer", a, 500, "1 error occurred:\n\t* internal error\n\n")
		if strings.Contains(a.text, "password") {
			t.Errorf("the answer has a password: %s", a.text)
		}
		if strings.Contains(a.text, "lease_id") {
			t.Errorf("the answer has a lease_id: %s", a.text)
		}
		r.Settle()
		if living := r.Fake.Living(); len(living) != 1 {
			t.Errorf("%d credentials live, want the first alone: %v", len(living), living)
		}

		// The device is down.
		r.Fake.Observe(func(call fake.Call) { t.Errorf("a target is called: %+v", call) })
		for _, c := range [][2]string{{"GET", "db/creds/app"}, {"POST", "locks/a"}, {"GET", "sys/mounts"}, {"GET", "sys/nothing"}} {
			want(t, c[1], r.root(c[0], c[1], ""), 500, "1 error occurred:\n\t* internal error\n\n")
		}
		want(t, "no token", r.call("GET", "sys/mounts", "", ""), 500)
		want(t, "health", r.call("GET", "sys/health", "", ""), 200)
		s := r.audits["n1"].Stats()
		if s.RequestFailures < 5 {
			t.Errorf("request failures = %d, want 5 or more", s.RequestFailures)
		}
		if s.ResponseFailures != 1 {
			t.Errorf("response failures = %d, want 1", s.ResponseFailures)
		}

		// The device works again.
		r.collector.start()
		time.Sleep(time.Second) // longer than its pause after a failure
		want(t, "when the device is back", r.root("GET", "sys/mounts", ""), 200)
	})
}

// TestAuditPaths checks the API of the audit devices.
func TestAuditPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		file := filepath.Join(t.TempDir(), "a.log")
		options := `"options":{"file_path":"` + file + `","mode":"0640"}`

		if a := r.root("GET", "sys/audit", ""); a.status != 200 {
			t.Errorf("none: got %d %s, want 200", a.status, a.text)
		} else if len(a.data()) != 0 {
			t.Errorf("none: got %s, want no devices", a.text)
		}
		want(t, "LIST of none", r.root("LIST", "sys/audit", ""), 404)

		for _, c := range []struct{ path, body, want string }{
			{"file", `{"type":"nope"}`, `unknown backend type: "nope"`}, {"file", `{}`, `unknown backend type: ""`},
			{"file", `{"type":"file"}`, `"file_path" is required`},
			{"file", `{"type":"file","options":{"file_path":"/none/a"}}`, `unable to open "/none/a"`},
			{"fi le", `{"type":"file",` + options + `}`, "invalid audit path"},
		} {
			a := r.root("PUT", "sys/audit/"+strings.ReplaceAll(c.path, " ", "%20"), c.body)
			if a.status != 400 {
				t.Errorf("%s: got %d %s, want 400", c.body, a.status, a.text)
			} else if !strings.Contains(fmt.Sprint(a.errors()), c.want) {
				t.Errorf("%s: got %s, want %q", c.body, a.text, c.want)
			}
		}

		want(t, "enable", r.root("PUT", "sys/audit/file", `{"type":"file","description":"all of it","local":true,`+options+`}`), 204)
		want(t, "again", r.root("POST", "sys/audit/file", `{"type":"file",`+options+`}`), 400, "path already in use")
		want(t, "below", r.root("POST", "sys/audit/file/x", `{"type":"file",`+options+`}`), 400, "path already in use")

		a := r.root("GET", "sys/audit", "")
		got, _ := json.Marshal(a.data()["file/"])
		shown := `{"description":"all of it","local":true,"options":{"file_path":"` +
			file + `","mode":"0640"},"path":"file/","type":"file"}`
		if string(got) != shown {
			t.Errorf("got the device %s, want %s", got, shown)
		}
		if a.body["file/"] == nil {
			t.Errorf("got %s, want the device at the top too", a.text)
		}
		if a := r.root("LIST", "sys/audit", ""); fmt.Sprint(a.data()["keys"]) != "[file/]" {
			t.Errorf("LIST: %s", a.text)
		}

		hash := r.root("PUT", "sys/audit-hash/file", `{"input":"x"}`)
		if h, _ := hash.data()["hash"].(string); len(h) != len("hmac-sha256:")+64 {
			t.Errorf("hash: got %s, want hmac-sha256: and 64 digits", hash.text)
		} else if hash.str("hash") != h {
			t.Errorf("hash: got %s, want the same hash at the top too", hash.text)
		}
		want(t, "hash of nothing", r.root("PUT", "sys/audit-hash/file", ""), 400, `the "input" parameter is empty`)
		want(t, "hash nowhere", r.root("PUT", "sys/audit-hash/none", `{"input":"x"}`), 400, `unknown audit backend: "none"`)

		want(t, "disable", r.root("DELETE", "sys/audit/file", ""), 204)
		want(t, "disable again", r.root("DELETE", "sys/audit/file", ""), 204)
		before, _ := auditLines(t, file)
		want(t, "after", r.root("GET", "sys/mounts", ""), 200)
		if after, _ := auditLines(t, file); len(after) != len(before) {
			t.Errorf("recorded %+v by a device that is gone", after[len(before):])
		}
	})
}

// TestTheHashIsThatOfAllNodes checks that all nodes use the same hash key, which is replicated in sealed form.
func TestTheHashIsThatOfAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.auditFile()
		one := p.root("PUT", "sys/audit-hash/file", `{"input":"x"}`)
		two := p.via("PUT", "sys/audit-hash/file", lessortest.RootToken, `{"input":"x"}`)
		if one.str("hash") == "" {
			t.Errorf("at the leader: got %s, want a hash", one.text)
		} else if one.str("hash") != two.str("hash") {
			t.Errorf("at the follower: got %s, want the hash of the leader's %s", two.text, one.text)
		}
	})
}
