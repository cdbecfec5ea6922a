package httpapi_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
)

// profiled returns a rig whose server has profiles enabled.
func profiled(t *testing.T) *rig {
	r := newRig(t)
	r.server = newServer(r.node, func(cfg *httpapi.Config) { cfg.Pprof = true })
	return r
}

// at sends a request to a path outside the API.
func at(path string) func(*http.Request) {
	return func(r *http.Request) { r.URL.Path, r.RequestURI = path, path }
}

func TestPprofIsOffUnlessItIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		const off = "profiles are off on this node: set enable_pprof = true in its configuration and restart it"
		want(t, "a profile", r.root("GET", "sys/pprof/heap", ""), 404, off)
		want(t, "the list", r.root("GET", "sys/pprof", ""), 404, off)
		want(t, "a profile, by nobody", r.call("GET", "sys/pprof/heap", "", ""), 403, "permission denied")
		want(t, "Go's path", r.root("GET", "", "", at("/debug/pprof/heap")), 404)
		want(t, "Go's list", r.root("GET", "", "", at("/debug/pprof/")), 404)
	})
}

func TestPprofNeedsSudo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := profiled(t)
		reader := r.policyToken("reader", `path "sys/pprof/*" { capabilities = ["read"] }`)
		other := r.policyToken("other", `path "sys/metrics" { capabilities = ["read", "sudo"] }`)
		admin := r.policyToken("admin", `path "sys/pprof/*" { capabilities = ["read", "sudo"] }`)

		for _, path := range []string{"/v1/sys/pprof/heap", "/debug/pprof/heap", "/debug/pprof/heap/"} {
			want(t, path+" without a token", r.call("GET", "", "", "", at(path)), 403, "permission denied")
			want(t, path+" with a wrong token", r.call("GET", "", "wrong", "", at(path)), 403, "permission denied")
			want(t, path+" without sudo", r.call("GET", "", reader, "", at(path)), 403)
			want(t, path+" with sudo elsewhere", r.call("GET", "", other, "", at(path)), 403)

			a := r.call("GET", "", admin, "", at(path))
			switch {
			case a.status != 200:
				t.Errorf("%s with sudo: got %d %.200q, want 200", path, a.status, a.text)
			case a.header.Get("Content-Type") != "application/octet-stream":
				t.Errorf("%s with sudo: content type = %q, want application/octet-stream", path, a.header.Get("Content-Type"))
			case !strings.HasPrefix(a.text, "\x1f\x8b"):
				t.Errorf("%s with sudo: got %.40q, want a packed profile", path, a.text)
			}

			want(t, path+" in another namespace", r.call("GET", "", "root", "", at(path), inNamespace("none/")), 404)
		}

		want(t, "a path beside", r.call("GET", "", admin, "", at("/debug/pprofile")), 404)
	})
}

func TestProfiles(t *testing.T) {
	r := profiled(t)

	list := r.root("GET", "sys/pprof", "")
	want(t, "the list", list, 200)
	keys, _ := list.data()["keys"].([]any)
	for _, name := range []string{"allocs", "block", "goroutine", "heap", "mutex", "profile", "threadcreate", "trace"} {
		if !slices.Contains(keys, any(name)) {
			t.Errorf("the list lacks %s: %v", name, keys)
		}

		path := "sys/pprof/" + name
		if name == "profile" || name == "trace" {
			path += "?seconds=1"
		}
		if a := r.root("GET", path, ""); a.status != 200 {
			t.Errorf("%s: got status %d, want 200", name, a.status)
		} else if a.text == "" {
			t.Errorf("%s: the profile is empty", name)
		}
	}

	if a := r.root("GET", "sys/pprof/goroutine?debug=2", ""); a.status != 200 {
		t.Errorf("goroutines as text: got %d %.200s, want 200", a.status, a.text)
	} else if !strings.Contains(a.text, "TestProfiles") {
		t.Errorf("goroutines as text: got %.200s, want this test among them", a.text)
	}
	if a := r.root("GET", "sys/pprof/nothing", ""); a.status != 404 {
		t.Errorf("no such profile: got %d %s, want 404", a.status, a.text)
	} else if !strings.Contains(a.text, "the profiles are allocs, ") {
		t.Errorf("no such profile: got %s, want the names of the profiles", a.text)
	}

	want(t, "the command line, which may hold secrets", r.root("GET", "sys/pprof/cmdline", ""), 404)
	want(t, "too long", r.root("GET", "sys/pprof/profile?seconds=51", ""), 400)
	want(t, "backwards", r.root("GET", "sys/pprof/profile?seconds=-1", ""), 400)
	want(t, "no number", r.root("GET", "sys/pprof/profile?seconds=x", ""), 400)
	want(t, "a difference as text", r.root("GET", "sys/pprof/heap?seconds=1&debug=1", ""), 400)
	want(t, "to write", r.root("POST", "sys/pprof/heap", "{}"), 405)
}

// TestOneProfileAtATime checks that only one profile that slows the process is taken at a time, and that others are
// available meanwhile.
func TestOneProfileAtATime(t *testing.T) {
	r := profiled(t)
	done := httpapi.HoldProfiling(r.server)
	a := r.root("GET", "sys/pprof/profile", "")
	want(t, "a second one", a, 429, "another profile of this node is being taken: try again when it is done")
	if a.header.Get("Retry-After") == "" {
		t.Error("there is no Retry-After")
	}
	want(t, "a trace", r.root("GET", "sys/pprof/trace", ""), 429)
	want(t, "the waits of a second", r.root("GET", "sys/pprof/block?seconds=1", ""), 429)
	want(t, "the heap", r.root("GET", "sys/pprof/heap", ""), 200)
	done()
	want(t, "the next", r.root("GET", "sys/pprof/trace?seconds=1", ""), 200)
	want(t, "and the one after it", r.root("GET", "sys/pprof/trace?seconds=1", ""), 200)
}

// waitOutsideAProfile and waitInsideAProfile wait on a channel. A block profile shows their names if it has sampled that.
func waitOutsideAProfile() { <-time.After(5 * time.Millisecond) }
func waitInsideAProfile()  { <-time.After(5 * time.Millisecond) }

func TestWaitsAreSampledOnlyWhileTheirProfileIsTaken(t *testing.T) {
	r := profiled(t)
	sampled := func(function string) bool {
		return strings.Contains(r.root("GET", "sys/pprof/block?debug=1", "").text, function)
	}

	// The profile is repeated in case the machine has stalled for all of its second.
	waitOutsideAProfile()
	for tries := 0; !sampled("waitInsideAProfile"); tries++ {
		if tries == 5 {
			t.Fatal("the waits during a profile were not sampled")
		}

		taken := make(chan reply, 1)
		go func() { taken <- r.root("GET", "sys/pprof/block?seconds=1", "") }()
		for len(taken) == 0 {
			waitInsideAProfile()
		}
		want(t, "the profile", <-taken, 200)
	}
	waitOutsideAProfile()

	if sampled("waitOutsideAProfile") {
		t.Error("a wait before or after the profile was sampled")
	}
}
