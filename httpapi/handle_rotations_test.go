package httpapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// storedAccount is an account of rotatingEngine.
type storedAccount struct {
	Username string
	Schedule rotation.Schedule
}

// rotatingEngine lists the same paths at each mount, whether they are stored or not. Its rotations fail, and name the account.
func rotatingEngine(paths ...string) backend.Backend {
	load := func(store backend.Store, path string) (rotation.Schedule, string, error) {
		var a storedAccount
		value, found, err := store.Get(path)
		if found {
			err = json.Unmarshal(value, &a)
		}
		return a.Schedule, a.Username, err
	}

	engine := fake.New().Spec()
	engine.Type = "rotating"
	engine.Rotators = []backend.Rotator{rotation.Root{
		Paths:      func(backend.Store) ([]string, error) { return paths, nil },
		RotatePath: func(path string) string { return "rotate/" + path },
		Load:       load,
		Rotate: func(_ context.Context, req *backend.Request, path string, _ func() error) error {
			_, username, err := load(req.Store, path)
			return errors.Join(err, fmt.Errorf("%s is refused", username))
		},
	}.Rotator()}
	return engine
}

func newRotatingRig(t *testing.T, paths ...string) *rig {
	return newRigWith(t, lessortest.Options{Backends: []backend.Backend{rotatingEngine(paths...)}})
}

// storeAccounts mounts rotatingEngine at rot/ in a namespace, with accounts that are due in a second.
func (r *rig) storeAccounts(namespaceID, username string, paths ...string) backend.Store {
	r.t.Helper()
	m, err := r.Mounts.Enable(r.t.Context(), mounts.Request{Namespace: namespaceID, Path: "rot/", Type: "rotating"})
	if err != nil {
		r.t.Fatal(err)
	}
	value, err := json.Marshal(storedAccount{username, rotation.Schedule{Period: time.Hour, Next: r.Clock.Now().Add(time.Second)}})
	if err != nil {
		r.t.Fatal(err)
	}
	store := r.Barrier.Store(m.ID)
	for _, path := range paths {
		if err := store.Put(r.t.Context(), path, value); err != nil {
			r.t.Fatal(err)
		}
	}
	return store
}

// runRotations runs the loop of a leader until stop is called or the test ends.
func (r *rig) runRotations(leader *core.Core) (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { leader.Periodic.Run(ctx) })
	stop = func() {
		cancel()
		wg.Wait()
	}
	r.t.Cleanup(stop)
	synctest.Wait()
	return stop
}

// passBothClocks moves log time along with the time of the bubble.
func (r *rig) passBothClocks(d time.Duration) {
	for ; d > 0; d -= time.Second {
		r.Clock.Advance(time.Second)
		time.Sleep(time.Second)
		synctest.Wait()
	}
}

func rotationsIn(t *testing.T, got reply) client.RotationList {
	t.Helper()
	var body struct{ Data client.RotationList }
	if err := json.Unmarshal([]byte(got.text), &body); err != nil {
		t.Fatalf("got %d %s and %v, want a list of rotations", got.status, got.text, err)
	}
	if got.status != http.StatusOK {
		t.Fatalf("got %d %s, want 200", got.status, got.text)
	}
	return body.Data
}

// onlyRotation returns the account of a list that must show and count just one, which fails.
func onlyRotation(t *testing.T, got reply) client.RotatedAccount {
	t.Helper()
	list := rotationsIn(t, got)
	if len(list.Accounts) != 1 {
		t.Fatalf("got %s, want one account listed", got.text)
	}
	if list.Total != 1 {
		t.Fatalf("got %s, want a total of 1", got.text)
	}
	if list.Failing != 1 {
		t.Fatalf("got %s, want one failing account", got.text)
	}
	return list.Accounts[0]
}

func TestRotationsComeInPagesOfAtMost500(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var paths []string
		for i := range 1001 {
			paths = append(paths, fmt.Sprintf("a%04d", 1000-i))
		}
		r := newRotatingRig(t, paths...)
		r.storeAccounts("", "app", paths...)

		for _, c := range []struct {
			query        string
			first, count int
			next         string
		}{
			{"", 0, 100, "rot/a0099"},
			{"limit=500", 0, 500, "rot/a0499"},
			{"limit=501", 0, 500, "rot/a0499"},
			{"limit=1000&after=rot/a0499", 500, 500, "rot/a0999"},
			{"limit=500&after=rot/a0999", 1000, 1, ""},
			{"limit=500&after=rot/a0500", 501, 500, ""},
			{"after=rot/a1000", 0, 0, ""},
			{"limit=50&contains=a07&after=rot/a0709-deleted", 710, 50, "rot/a0759"},
			{"failing=true", 0, 0, ""},
		} {
			page := rotationsIn(t, r.root("GET", "sys/rotations?"+c.query, ""))
			if len(page.Accounts) != c.count {
				t.Errorf("%q: got %d accounts, want %d", c.query, len(page.Accounts), c.count)
			}
			if page.Next != c.next {
				t.Errorf("%q: next = %q, want %q", c.query, page.Next, c.next)
			}
			if page.Total != len(paths) {
				t.Errorf("%q: total = %d, want %d", c.query, page.Total, len(paths))
			}
			for i, a := range page.Accounts {
				if path := fmt.Sprintf("rot/a%04d", c.first+i); a.Path != path {
					t.Fatalf("%q: account %d is %s, want %s", c.query, i, a.Path, path)
				}
			}
		}
	})
}

// A connection can be deleted between the listing of the paths and its description.
func TestRotationsSkipADeletedAccountAndShowAnUnreadableOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotatingRig(t, "damaged", "deleted", "good")
		if err := r.storeAccounts("", "app", "good").Put(t.Context(), "damaged", []byte("{")); err != nil {
			t.Fatal(err)
		}
		got := rotationsIn(t, r.root("GET", "sys/rotations", "")).Accounts
		if len(got) != 2 {
			t.Fatalf("got %+v, want the damaged account and the good one", got)
		}
		if got[0].LastError == "" {
			t.Errorf("the damaged account %+v has no error", got[0])
		}
		if got[0].RotatePath != "" {
			t.Errorf("the damaged account's rotate path = %q, want none", got[0].RotatePath)
		}
		if got[1].RotatePath != "rot/rotate/good" {
			t.Errorf("the good account's rotate path = %q, want rot/rotate/good", got[1].RotatePath)
		}
	})
}

// All namespaces use the same paths, so that anything that is kept by path would show in the wrong one.
func TestRotationsStayInTheirNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRotatingRig(t, "main")
		r.storeAccounts("", "user@", "main")
		for _, ns := range [][2]string{{"", "shop"}, {"shop/", "eu"}, {"", "shop2"}} {
			want(t, "create a namespace", r.root("POST", ns[0]+"sys/namespaces/"+ns[1], "{}"), 200)
			path := ns[0] + ns[1] + "/"
			r.storeAccounts(r.NamespaceID(path), "user@"+path, "main")
		}
		r.runRotations(r.Core)
		r.passBothClocks(5 * time.Second)

		const policy = `{"policy":"path \"sys/rotations\" { capabilities = [\"read\", \"sudo\"] }"}`
		all := []string{"", "shop/", "shop/eu/", "shop2/"}
		for _, home := range all {
			want(t, "write the policy", r.root("PUT", home+"sys/policies/acl/lister", policy), 204)
		}
		for _, home := range all {
			token := r.tokenIn(r.root("POST", home+"auth/token/create", `{"policies":["lister"],"ttl":"1h"}`))
			for _, ns := range all {
				for _, got := range []reply{
					r.call("GET", ns+"sys/rotations", token, ""),
					r.call("GET", "sys/rotations", token, "", header("X-Vault-Namespace", ns)),
				} {
					if ns != home {
						want(t, fmt.Sprintf("a token of %q in %q", home, ns), got, 403)
						continue
					}
					a, user := onlyRotation(t, got), "user@"+ns
					if !slices.Equal(a.Usernames, []string{user}) {
						t.Errorf("%q: usernames = %q, want %s", ns, a.Usernames, user)
					}
					if a.LastError != user+" is refused" {
						t.Errorf("%q: last error = %q, want that %s is refused", ns, a.LastError, user)
					}
				}
			}
		}
	})
}

// Dates are replicated, but errors are not: each leader shows those of its own term.
func TestRotationsAfterAChangeOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n1", "n2", rotatingEngine("main"))
		f.storeAccounts("", "app", "main")
		stop := f.runRotations(f.cores["n1"])

		for _, f.next = range []string{"n2", "n1"} {
			f.passBothClocks(2 * periodic.OverdueAfter)
			before := onlyRotation(t, f.must("GET", "sys/rotations", ""))
			if before.Failures < 2 {
				t.Fatalf("before %s leads: got %+v, want several failures", f.next, before)
			}

			stop()
			f.depose()
			got := rotationsIn(t, f.must("GET", "sys/rotations", "")).Accounts // waits for the election
			switch {
			case len(got) != 1:
				t.Errorf("before %s has tried: got %+v, want one account", f.next, got)
			case got[0].LastError != "":
				t.Errorf("before %s has tried: last error = %q, want none", f.next, got[0].LastError)
			case !got[0].NextRotation.Equal(*before.NextRotation):
				t.Errorf("before %s has tried: next rotation = %s, want %s", f.next, got[0].NextRotation, before.NextRotation)
			}

			stop = f.runRotations(f.cores[f.next])
			for _, f.entry = range []string{"n2", "n1"} {
				a := onlyRotation(t, f.must("GET", "sys/rotations", ""))
				if !a.Overdue {
					t.Errorf("at %s, after %s has tried: got %+v, want it overdue", f.entry, f.next, a)
				}
				if a.Failures != 1 {
					t.Errorf("at %s, after %s has tried: got %d failures, want 1", f.entry, f.next, a.Failures)
				}
				if a.LastError != "app is refused" {
					t.Errorf("at %s, after %s has tried: last error = %q, want that app is refused", f.entry, f.next, a.LastError)
				}
			}
		}
	})
}

func TestRotationsShowNoPasswordThatATargetQuotes(t *testing.T) {
	const plain = "Zq7x-first-password-of-the-account"
	always := func(*http.Request, string) bool { return true }
	atChange := func(req *http.Request, _ string) bool { return req.Method == http.MethodPut }
	for _, c := range []struct {
		name, password string
		fails          func(req *http.Request, password string) bool
	}{
		{"the login fails", plain, always},
		{"the change fails", plain, atChange},
		{"the new password fails", plain, func(_ *http.Request, password string) bool { return password != plain }},
		{"the password has spaces that errors collapse", plain + "  x", atChange},
		{"JSON escapes a part of the password", plain + `"\&`, always},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dialer := dialtest.InMemory()
				url := dialer.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
					if _, password, _ := req.BasicAuth(); c.fails(req, password) {
						http.Error(w, fmt.Sprintf(`{"reason":%q}`, "("+password+")"), 500)
					} else if req.Method == http.MethodPut {
						w.WriteHeader(http.StatusNoContent)
					} else {
						fmt.Fprint(w, `{"name":"admin","tags":["administrator"]}`)
					}
				}))

				r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{rabbitmq.New(rabbitmq.Options{Dialer: dialer})}})
				r.Enable("mq/", "rabbitmq", lease.MountConfig{})
				want(t, "write the connection", r.root("POST", "mq/config/connection", fmt.Sprintf(
					`{"connection_uri":%q,"username":"admin","password":%q,"verify_connection":false,"rotation_period":"1m"}`,
					url, c.password)), 204)

				r.runRotations(r.Core)
				r.passBothClocks(time.Minute + 5*time.Second)

				got := r.root("GET", "sys/rotations", "")
				if a := onlyRotation(t, got); !strings.Contains(a.LastError, "([redacted])") {
					t.Errorf("last error = %q, want the broker's error with the password redacted", a.LastError)
				}
				if strings.Contains(got.text, plain[:8]) {
					t.Errorf("got %s, want nothing of the password", got.text)
				}
			})
		})
	}
}
