package httpapi_test

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

const cubbyhole = "cubbyhole/response"

// quoted returns the response that a read of cubbyhole/response has in a string, nil if there is none.
func (a reply) quoted() (inner map[string]any) {
	text, _ := a.data()["response"].(string)
	_ = json.Unmarshal([]byte(text), &inner)
	return inner
}

// The follower has not seen the token when the request arrives. A client that wraps every response can still unwrap.
func TestAWrappingTokenReadsItsResponseOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		for name, call := range map[string]func(_, _, _, _ string, _ ...func(*http.Request)) reply{"leader": p.call, "follower": p.via} {
			for _, wrapTTL := range []string{"", "1m"} {
				w := p.wrapped("GET", "db/creds/ci", "root", "")

				got := call("GET", cubbyhole, w, "", wrapFor(wrapTTL))
				want(t, name, got, 200)
				if id, _ := got.quoted()["lease_id"].(string); p.Lease(id) == nil {
					t.Errorf("%s, wrapping for %q: got %s, want the lease in data.response", name, wrapTTL, got.text)
				}
				if got.quoted()["data"] == nil {
					t.Errorf("%s, wrapping for %q: got %s, want the credential in data.response", name, wrapTTL, got.text)
				}

				want(t, name+", again", call("GET", cubbyhole, w, ""), 403, "permission denied", "invalid token")
				want(t, name+", then unwrap", p.unwrap(w), 400, badWrapping)
			}
		}
	})
}

func TestOneOfManyReadsAndUnwrapsGetsTheResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		w := p.wrapped("POST", "sys/wrapping/wrap", "root", `{"password":"canary"}`)
		p.sync()

		var won atomic.Int32
		var wg sync.WaitGroup
		for range 3 {
			for _, node := range []http.Handler{p.server.Handler(), p.second.Handler()} {
				for method, path := range map[string]string{"GET": cubbyhole, "POST": "sys/wrapping/unwrap"} {
					wg.Go(func() {
						if strings.Contains(ask(t, node, method, path, w, "").text, "canary") {
							won.Add(1)
						}
					})
				}
			}
		}
		wg.Wait()

		if won.Load() != 1 {
			t.Errorf("%d callers got the response, want one", won.Load())
		}
	})
}

func TestTheCubbyholeDoesNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.wrapped("POST", "sys/wrapping/wrap", "root", `{"password":"canary"}`)
		other := r.wrapped("POST", "sys/wrapping/wrap", "root", `{"password":"canary"}`)

		for _, c := range [][2]string{
			{"POST", cubbyhole}, {"DELETE", cubbyhole}, {"LIST", cubbyhole}, {"HEAD", cubbyhole}, {"GET", cubbyhole + "/"},
			{"GET", cubbyhole + "?help=1"}, {"GET", cubbyhole + "?token=" + other}, {"GET", "cubbyhole/other"},
		} {
			want(t, c[0]+" "+c[1], r.call(c[0], c[1], w, ""), 403)
		}
		const batch = `{"items":[{"operation":"issue","path":"` + cubbyhole + `"}]}`
		want(t, "in a batch", r.call("POST", "sys/leases/batch", w, batch), 403)

		// For other tokens it is like any path without a mount, even if they name a wrapping token.
		for _, token := range []string{
			"root", "", "hvs.unknown", r.policyToken("unwraps", `path "sys/*" { capabilities = ["read", "update"] }`),
			r.policyToken("reads", `path "cubbyhole/*" { capabilities = ["read"] }`),
		} {
			got, like := r.call("GET", cubbyhole+"?token="+w, token, ""), r.call("GET", "cubbyhole/other", token, "")
			if got.status != like.status {
				t.Errorf("%q: got %d %s, want the status %d", token, got.status, got.text, like.status)
			}
			if got.withoutHint() != strings.ReplaceAll(like.withoutHint(), "cubbyhole/other", cubbyhole) {
				t.Errorf("%q: got %s, want it to be like %s", token, got.text, like.text)
			}
		}

		want(t, "after all that", r.call("GET", cubbyhole, w, ""), 200)
		want(t, "the other token", r.call("GET", cubbyhole, other, ""), 200)
	})
}

func TestTheCubbyholeIsInTheTokensNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.namespace("team1", "team/")
		r.namespace("inner", "team/inner/")
		r.namespace("other", "other/")
		fresh := func() string { return r.wrapped("GET", "sys/mounts", "root", "", inNamespace("team")) }

		w := fresh()
		for _, elsewhere := range []string{"", "team/inner/", "other/", "absent/"} {
			got := r.call("GET", cubbyhole, w, "", inNamespace(elsewhere))
			like := r.call("POST", "sys/wrapping/unwrap", w, "", inNamespace(elsewhere))
			switch {
			case got.status == http.StatusOK:
				t.Errorf("in %q: got 200 %s, want a refusal", elsewhere, got.text)
			case got.status != like.status:
				t.Errorf("in %q: got %d %s, want the status %d of an unwrap", elsewhere, got.status, got.text, like.status)
			case got.text != like.text:
				t.Errorf("in %q: got %s, want the refusal %s", elsewhere, got.text, like.text)
			}
		}

		want(t, "by the header", r.call("GET", cubbyhole, w, "", inNamespace("team")), 200)
		want(t, "by the path", r.call("GET", "team/"+cubbyhole, fresh(), ""), 200)
	})
}

func TestAReadOfTheCubbyholeIsAuditedLikeAnUnwrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("db/", "fake", lease.MountConfig{})
		file := r.auditFile()
		lastResponse := func(w, method, path string) auditLine {
			want(t, path, r.call(method, path, w, ""), 200)
			lines, text := auditLines(t, file)
			if strings.Contains(string(text), "canary") {
				t.Errorf("%s: got the wrapped secret in the log:\n%s", path, text)
			}
			if strings.Contains(string(text), w) {
				t.Errorf("%s: got the wrapping token in the log:\n%s", path, text)
			}
			return lines[len(lines)-1]
		}
		fresh := func() string { return r.wrapped("POST", "sys/wrapping/wrap", "root", `{"password":"canary"}`) }

		got, like := lastResponse(fresh(), "GET", cubbyhole), lastResponse(fresh(), "POST", "sys/wrapping/unwrap")
		if got.Request.Path != cubbyhole {
			t.Errorf("the recorded path = %s, want %s", got.Request.Path, cubbyhole)
		}
		if got.Response.Data["password"] == nil {
			t.Errorf("the recorded data = %v, want a password field", got.Response.Data)
		}
		if !reflect.DeepEqual(got.Response, like.Response) {
			t.Errorf("the recorded response = %+v, want that of an unwrap, %+v", got.Response, like.Response)
		}

		got = lastResponse(r.wrapped("GET", "db/creds/ci", "root", ""), "GET", cubbyhole)
		if got.Response.Secret.Lease_ID == "" {
			t.Errorf("got %+v, want the lease in it", got.Response)
		}
	})
}

func TestAReadOfTheCubbyholeCountsAsOneUnwrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		want(t, "the limit", p.root("POST", "sys/quotas/rate-limit/u", `{"path":"sys/wrapping/unwrap","rate":1,"interval":10}`), 204)
		first, second := p.wrapped("GET", "sys/mounts", "root", ""), p.wrapped("GET", "sys/mounts", "root", "")
		p.sync()

		want(t, "the first", p.via("GET", cubbyhole, first, ""), 200)
		want(t, "the second", p.via("GET", cubbyhole, second, ""), 429)
		time.Sleep(11 * time.Second)
		want(t, "the second, later", p.via("GET", cubbyhole, second, ""), 200)
	})
}

// Unlike other reads it is a write, which would be lost with its response if the leader changed meanwhile.
func TestAReadOfTheCubbyholeWaitsForAHandOver(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		w, _ := f.ask("GET", "sys/mounts", "root", "", wrappedForAMinute).object("wrap_info")["token"].(string)
		running, release := f.hangWrapped()
		f.handOver()

		held := later(func() reply { return f.ask("GET", cubbyhole, w, "") })
		time.Sleep(time.Second)
		if len(held) > 0 {
			t.Error("the read has not waited")
		}

		release()
		want(t, "the running call", <-running, 200)
		want(t, "the read", <-held, 200)
	})
}
