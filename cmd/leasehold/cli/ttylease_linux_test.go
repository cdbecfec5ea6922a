package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// recorder responds to requests by their method and path, and records them.
type recorder struct {
	mu        sync.Mutex // guards asked
	asked     []string
	responses map[string]string // "STATUS BODY" by "METHOD PATH"
}

func (s *recorder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	asked := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/v1/")
	s.mu.Lock()
	s.asked = append(s.asked, asked)
	s.mu.Unlock()
	status, body := 404, ""
	if _, err := fmt.Sscanf(s.responses[asked], "%d", &status); err == nil {
		_, body, _ = strings.Cut(s.responses[asked], " ")
	}
	if status == http.StatusAccepted && strings.Contains(asked, "prefix") {
		w.Header().Set("X-Leasehold-Job", "7")
	}
	w.WriteHeader(status)
	io.WriteString(w, body)
}

func (s *recorder) wasAsked(what string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.asked, what)
}

// Revoking a prefix asks for confirmation at a terminal, shows the count, and does nothing unless the answer is yes.
func TestRevokingAPrefixAsks(t *testing.T) {
	const revoke = "PUT sys/leases/revoke-prefix/hooks"
	counts := `200 {"data":{"total":12345,"active":12000,"revoking":340,"irrevocable":5}}`

	for _, test := range []struct {
		name, typed, stats string
		args               []string
		code               int
		shown              string
		asks, revokes      bool
	}{
		{name: "yes", typed: "yes\n", stats: counts, code: 0, asks: true, revokes: true,
			shown: "There are 12,345 leases below hooks: 12,000 active, 340 being revoked, 5 irrevocable"},
		{name: "one lease", typed: "no\n", stats: `200 {"data":{"total":1,"active":1}}`, code: 1, asks: true,
			shown: "There is 1 lease below hooks: 1 active"},
		{name: "y", typed: "Y\n", stats: counts, code: 0, asks: true, revokes: true, shown: "queued"},
		{name: "no", typed: "no\n", stats: counts, code: 1, asks: true, shown: "Nothing was revoked."},
		{name: "nothing", typed: "\n", stats: counts, code: 1, asks: true, shown: "Nothing was revoked."},
		{name: "an interrupt", typed: "\x03", stats: counts, code: 1, asks: true, shown: "interrupted"},
		{name: "no counts", typed: "yes\n", stats: `403 {"errors":["permission denied"]}`, code: 0, asks: true, revokes: true,
			shown: "Could not count the leases below hooks"},
		{name: "yes beforehand", args: []string{"-yes"}, code: 0, revokes: true, shown: "queued"},
	} {
		t.Run(test.name, func(t *testing.T) {
			api := &recorder{responses: map[string]string{"GET sys/leases/stats": test.stats, revoke: "202 "}}
			server := httptest.NewServer(api)
			defer server.Close()

			args := append([]string{"lease", "revoke", "-prefix", "hooks/"}, test.args...)
			shown, code := openTerminal(t).run(t, server.URL, test.typed, args...)
			if code != test.code {
				t.Errorf("exit code = %d, want %d\n%s", code, test.code, shown)
			}
			if !strings.Contains(shown, test.shown) {
				t.Errorf("got\n%s\nwant %q in it", shown, test.shown)
			}
			if got := strings.Contains(shown, "(yes/no)"); got != test.asks {
				t.Errorf("asks: got %t, want %t\n%s", got, test.asks, shown)
			}
			if got := api.wasAsked(revoke); got != test.revokes {
				t.Errorf("revokes: got %t, want %t", got, test.revokes)
			}
		})
	}
}

// A command that waits for a prefix shows the progress of its job on a terminal, and not that of another prefix's
// job.
func TestWaitingForAPrefixShowsItsJob(t *testing.T) {
	seen := make(chan struct{})
	var polls atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/jobs") {
			io.WriteString(w, `{"data":{"jobs":[{"id":"9","selector":"prefix:other","state":"revoking","total":7,"done":1},
				{"id":"8","selector":"prefix:hooks","state":"revoking","total":200,"done":50,"failed":3}]}}`)
			if polls.Add(1) == 2 { // so the first response has been shown
				close(seen)
			}
			return
		}
		<-seen // the revocation lasts until its job has been polled
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()

	shown, code := openTerminal(t).run(t, server.URL, "", "lease", "revoke", "-prefix", "-sync", "-yes", "hooks")
	const bar = "[######------------------]  25%  revoking: 200 found, 50 done, 3 failed and being retried"
	if code != 0 {
		t.Errorf("exit code = %d, want 0\n%q", code, shown)
	}
	if !strings.Contains(shown, bar) {
		t.Errorf("got\n%q\nwant %q in it", shown, bar)
	}
	if strings.Contains(shown, "7 found") {
		t.Errorf("got\n%q\nwant nothing of the other prefix's job", shown)
	}
}

// Colors and relative times appear only on a terminal, and only without options for plain output.
func TestDressIsForTerminals(t *testing.T) {
	end := time.Now().Add(5*time.Hour + 30*time.Minute).UTC().Format(time.RFC3339)
	server := httptest.NewServer(&recorder{responses: map[string]string{
		"PUT sys/leases/lookup":       `200 {"data":{"id":"a/b","ttl":-3,"status":"irrevocable","expire_time":"` + end + `"}}`,
		"GET sys/leases/lookup/hooks": `200 {"data":{"keys":["a"]}}`,
	}})
	defer server.Close()

	for _, test := range []struct {
		name    string
		env     []string
		args    []string
		dressed bool
	}{
		{"a terminal", nil, nil, true},
		{"NO_COLOR", []string{"NO_COLOR=1"}, nil, false},
		{"-format", nil, []string{"-format=table"}, false},
		{"VAULT_FORMAT", []string{"VAULT_FORMAT=table"}, nil, false},
		{"a dumb terminal", []string{"TERM=dumb"}, nil, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			shown, code := openTerminal(t).runWith(t, test.env, server.URL, "", append([]string{"lease", "lookup", "a/b"}, test.args...)...)
			if code != 0 {
				t.Errorf("lookup: exit code = %d, want 0\n%s", code, shown)
			}
			if got := strings.Contains(shown, end+" (in 5h)"); got != test.dressed {
				t.Errorf("lookup: in words: got %t, want %t\n%s", got, test.dressed, shown)
			}

			shown, code = openTerminal(t).runWith(t, test.env, server.URL, "",
				append([]string{"lease", "list", "-detailed", "hooks"}, test.args...)...)
			if code != 0 {
				t.Errorf("list: exit code = %d, want 0\n%q", code, shown)
			}
			if got := strings.Contains(shown, "\x1b[31mirrevocable\x1b[0m"); got != test.dressed {
				t.Errorf("list: coloured: got %t, want %t\n%q", got, test.dressed, shown)
			}

			shown, code = openTerminal(t).runWith(t, test.env, server.URL, "", append([]string{"lease", "renew", "a/b"}, test.args...)...)
			if code != 2 {
				t.Errorf("an error: exit code = %d, want 2\n%q", code, shown)
			}
			if got := strings.Contains(shown, "\x1b["); got != test.dressed {
				t.Errorf("an error: coloured: got %t, want %t\n%q", got, test.dressed, shown)
			}
		})
	}
}

// Somebody who captures a field at a terminal gets only its value, and sees each of the server's warnings once.
func TestAFieldDoesNotHideWarningsFromAPerson(t *testing.T) {
	server := httptest.NewServer(&recorder{responses: map[string]string{
		"GET jobs/a":             `200 {"data":{"token":"a"},"warnings":["the TTL is capped"]}`,
		"POST auth/token/create": `200 {"auth":{"client_token":"a"},"warnings":["the TTL is capped"]}`,
	}})
	defer server.Close()

	for _, command := range []string{"read jobs/a", "token create"} {
		term := openTerminal(t)
		term.shell = "sh"
		shown, code := term.run(t, server.URL, "", "-c", `value=$(leasehold `+command+` -field=token) && echo "got <$value>"`)

		if code != 0 {
			t.Errorf("%s: exit code = %d, want 0: %q", command, code, shown)
		}
		if !strings.Contains(shown, "got <a>") {
			t.Errorf("%s: the screen shows %q, want got <a>", command, shown)
		}
		if strings.Count(shown, "the TTL is capped") != 1 {
			t.Errorf("%s: the screen shows %q, want the warning once", command, shown)
		}
	}
}

// Every kind of revocation says so if it hit nothing.
func TestRevokingNothingSaysSo(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Leasehold-Revoked", "0")
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()

	for command, want := range map[string]int{
		"lease revoke db/0YC32hlVYSVDUMa6WYISNrZ2": 0, "lease revoke -yes -prefix db": 0, "lease revoke -yes -prefix -at-most=5 db": 0,
		"token revoke hvs.other": 0, "token revoke -accessor abc": 0, "token revoke -mode=path auth/jwt": 0,
		"lease revoke abc": 2, "lease revoke -yes -search -label=a:b": 2,
	} {
		shown, code := openTerminal(t).run(t, server.URL, "", strings.Fields(command)...)
		if code != want {
			t.Errorf("%s: exit code = %d, want %d: %q", command, code, want, shown)
		}
		if !strings.Contains(strings.ToLower(shown), "nothing was revoked") {
			t.Errorf("%s: got %q, want that nothing was revoked", command, shown)
		}
	}
}

// Every command that waits for a revocation shows its progress, and says after Ctrl-C that it goes on and how to pause it.
func TestAnInterruptedRevocationGoesOn(t *testing.T) {
	for command, selector := range map[string]string{
		"lease revoke -yes -sync -prefix db":               "prefix:db",
		"lease revoke -yes -sync -prefix -at-most=200 db/": "prefix:db",
		"lease revoke -yes -sync -search -label=a:b db":    "search:prefix=db label=a:b",
		"secrets disable -yes db":                          "mount:db/",
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			term := openTerminal(t)
			var polls atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasSuffix(r.URL.Path, "/jobs") {
					io.Copy(io.Discard, r.Body)
					<-r.Context().Done()
					return
				}
				n := polls.Add(1)
				if n == 4 { // the rate is known after a second
					io.WriteString(term.keyboard, "\x03")
				}
				fmt.Fprintf(w, `{"data":{"jobs":[{"id":"8","selector":%q,"state":"revoking","total":200,"done":%d,"left":%d}]}}`,
					selector, n, 200-n)
			}))
			defer server.Close()

			shown, code := term.run(t, server.URL, "", strings.Fields(command)...)
			if code != 1 {
				t.Errorf("exit code = %d, want 1: %q", code, shown)
			}
			for _, want := range []string{"200 found", "/s, about ", "continues as job 8", "lease jobs -pause 8"} {
				if !strings.Contains(shown, want) {
					t.Errorf("got %q, want %q in it", shown, want)
				}
			}
		})
	}
}

func TestARevocationThatTimesOutNamesItsJob(t *testing.T) {
	for _, givesUp := range []string{"client", "node"} {
		t.Run(givesUp, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case strings.HasSuffix(r.URL.Path, "/jobs"):
					io.WriteString(w, `{"data":{"jobs":[{"id":"8","selector":"prefix:db","state":"revoking"}]}}`)
				case givesUp == "client":
					<-r.Context().Done()
				default:
					w.WriteHeader(http.StatusGatewayTimeout)
					io.WriteString(w, `{"errors":["it did not finish in time"]}`)
				}
			}))
			defer server.Close()

			shown, code := openTerminal(t).runWith(t, []string{"VAULT_CLIENT_TIMEOUT=3"}, server.URL, "",
				"lease", "revoke", "-yes", "-force", "-prefix", "db")
			if code != 2 {
				t.Errorf("exit code = %d, want 2: %q", code, shown)
			}
			if !strings.Contains(shown, "lease jobs -follow 8") {
				t.Errorf("got %q, want the advice to follow job 8", shown)
			}
			if strings.Contains(shown, "lost its leader") {
				t.Errorf("got %q, want nothing about a lost leader", shown)
			}
		})
	}
}
