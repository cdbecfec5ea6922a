package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const (
	storageFull    = "storage quota exceeded"
	storageReserve = 128 << 10 // that of a small limit
)

// storage returns what the follower says about each tenant.
func (r *teamsRig) storage() map[string]client.TenantStorage {
	r.t.Helper()
	var usage client.Envelope[client.StorageUsage]
	if err := json.Unmarshal([]byte(ask(r.t, r.follower, "GET", "sys/quotas/storage", lessortest.RootToken, "").text), &usage); err != nil {
		r.t.Fatal(err)
	}

	byName := make(map[string]client.TenantStorage)
	for i, tenant := range usage.Data.Tenants {
		if i > 0 && tenant.Bytes > usage.Data.Tenants[i-1].Bytes {
			r.t.Errorf("got %+v, want the largest first", usage.Data.Tenants)
		}
		byName[tenant.Name] = tenant
	}
	return byName
}

func (r *teamsRig) limitStorage(tenant string, maxBytes int64) {
	r.t.Helper()
	r.must("POST", "sys/quotas/storage/"+tenant, fmt.Sprintf(`{"max_bytes":%d}`, maxBytes))
}

// newStorageRig returns a rig in whose namespaces all kinds of data can be stored.
func newStorageRig(t *testing.T, backends ...backend.Backend) *teamsRig {
	r := newTeamsRig(t, lessortest.Options{Backends: backends})
	for ns := range r.admin {
		for path, kind := range map[string]string{
			"mounts/kv": "kv", "mounts/kv2": "kv-v2", "mounts/slots": "lease", "mounts/locks": "lock", "mounts/db": "fake",
			"auth/approle": "approle", "auth/userpass": "userpass",
		} {
			r.must("POST", ns+"/sys/"+path, `{"type":"`+kind+`"}`)
		}
	}
	return r
}

// storingCall is a request that stores at least as many bytes as storagePadding, which replaces PAD in its body.
type storingCall struct {
	method, path, body string
	wrapped            bool
}

var (
	storagePadding = strings.Repeat("x", 250)
	storingCalls   = []storingCall{
		{"POST", "kv/new", `{"k":"PAD"}`, false},
		{"POST", "kv2/data/new", `{"data":{"k":"PAD"}}`, false},
		{"POST", "auth/approle/role/new", `{}`, false},
		{"POST", "auth/token/roles/new", `{}`, false},
		{"POST", "sys/policies/acl/new", `{"policy":"# PAD"}`, false},
		{"POST", "sys/policies/password/new", `{"policy":"length = 20 rule \"charset\" { charset = \"abcd\" } # PAD"}`, false},
		{"POST", "sys/mounts/more", `{"type":"kv","description":"PAD"}`, false},
		{"POST", "sys/namespaces/new", `{"custom_metadata":{"k":"PAD"}}`, false},
		{"POST", "auth/token/create", `{"meta":{"k":"PAD"}}`, false},
		{"POST", "slots/new", `{"labels":{"k":"PAD"}}`, false},
		{"POST", "locks/new", `{}`, false},
		{"GET", "db/creds/new", "", false},
		{"POST", "sys/wrapping/wrap", `{"k":"PAD"}`, true},
		{"GET", "sys/mounts", "", true},
	}
)

func (r *teamsRig) store(ns string, c storingCall) reply {
	r.t.Helper()
	var edit []func(*http.Request)
	if c.wrapped {
		edit = append(edit, wrapFor("1h"))
	}
	return r.asAdmin(ns, c.method, c.path, strings.ReplaceAll(c.body, "PAD", storagePadding), edit...)
}

func TestAllStoredDataCountsForItsTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStorageRig(t)
		for _, ns := range []string{"shop", "shop/ci"} {
			for _, c := range storingCalls {
				before := r.storage()
				if got := r.store(ns, c); got.status/100 != 2 {
					t.Fatalf("%s in %s: got %d %s", c.path, ns, got.status, got.text)
				}

				after := r.storage()
				if grown := after["shop"].Bytes - before["shop"].Bytes; grown < int64(len(storagePadding)) {
					t.Errorf("%s in %s has added %d bytes", c.path, ns, grown)
				}
				if len(after) != 3 {
					t.Errorf("after %s in %s: got the tenants %+v, want three", c.path, ns, after)
				}
				if after["bank"] != before["bank"] {
					t.Errorf("%s in %s has changed bank from %+v to %+v", c.path, ns, before["bank"], after["bank"])
				}
				if after["root"] != before["root"] {
					t.Errorf("%s in %s has changed root from %+v to %+v", c.path, ns, before["root"], after["root"])
				}
			}
		}

		before := r.storage()
		if err := r.Proposer.Reload(); err != nil {
			t.Fatal(err)
		}
		if after := r.storage(); after["shop"] != before["shop"] {
			t.Errorf("after a snapshot: got %+v, want %+v", after["shop"], before["shop"])
		}

		// A tenant that is deleted takes its limit along, so that none waits for the next with its name.
		r.limitStorage("shop", 1)
		for _, path := range []string{
			"shop/ci/sys/namespaces/new", "shop/sys/namespaces/new", "shop/sys/namespaces/ci", "sys/namespaces/shop",
		} {
			r.must("DELETE", path, "")
			r.Settle()
		}
		if left, listed := r.storage()["shop"]; listed {
			t.Errorf("the deleted tenant still has %+v", left)
		}
		want(t, "its limit", r.root("GET", "sys/quotas/storage/shop", ""), 404)
	})
}

func TestAStorageQuotaRefusesOnlyGrowthOfItsTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStorageRig(t)
		key := header("Idempotency-Key", "first")
		id := fmt.Sprintf(`{"lease_id":%q}`, r.asAdmin("shop", "POST", "slots/a", `{}`, key).str("lease_id"))
		large := fmt.Sprintf(`{"k":%q}`, strings.Repeat("x", 200<<10))
		for _, path := range []string{"shop/kv/a", "shop/kv/b", "shop/ci/kv/a"} {
			r.must("POST", path, large)
		}
		r.must("POST", "shop/kv2/data/a", `{"data":{"k":"v"}}`)

		// The tenant is far beyond its limit, and so has no reserve either.
		says(t, "the limit", r.root("POST", "sys/quotas/storage/shop", `{"max_bytes":300000}`), 200, "stores that much already")
		before := r.storage()["shop"]
		for _, c := range storingCalls {
			for _, ns := range []string{"shop", "shop/ci"} {
				got := r.store(ns, c)
				want(t, c.path+" in "+ns, got, 429, storageFull)
				says(t, c.path+" in "+ns, got, 429, "sys/quotas/storage/shop")
			}
			if got := r.store("bank", c); got.status/100 != 2 {
				t.Errorf("%s in another tenant: got %d %s", c.path, got.status, got.text)
			}
		}
		batch := `{"items":[{"operation":"issue","path":"slots/b"},{"operation":"renew",` + id[1:] + `]}`
		says(t, "a batch", r.asAdmin("shop", "POST", "sys/leases/batch", batch), 200, `"status":429`, `"status":200`)
		if after := r.storage()["shop"]; after != before {
			t.Errorf("the refused requests have changed the tenant from %+v to %+v", before, after)
		}

		want(t, "a repeat", r.asAdmin("shop", "POST", "slots/a", `{}`, key), 200)
		for _, c := range [][3]string{
			{"PUT", "sys/leases/renew", id}, {"POST", "auth/token/renew-self"}, {"PUT", "sys/leases/revoke", id},
			{"GET", "kv/a"}, {"POST", "kv/a", large}, {"POST", "sys/mounts/slots/tune", `{"max_lease_ttl":"1h"}`},
			{"DELETE", "kv2/data/a"}, {"POST", "kv/a", `{"k":"v"}`}, {"DELETE", "kv/b"}, {"DELETE", "ci/kv/a"},
		} {
			if got := r.asAdmin("shop", c[0], c[1], c[2]); got.status/100 != 2 {
				t.Errorf("%s %s: got %d %s", c[0], c[1], got.status, got.text)
			}
		}
		want(t, "a write after the deletions", r.asAdmin("shop", "POST", "kv/b", large), 204)
	})
}

// rotatorEngine has routes that store a large new value: two rotations, and one that is none.
func rotatorEngine() backend.Backend {
	store := func(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
		return nil, req.Store.Put(ctx, req.Path, make([]byte, 2000))
	}

	return &backend.Spec{Type: "rotator", API: backend.NewRouteTable([]backend.Route{
		{Path: "rotate-root", Operation: backend.Write, Serve: store, ChangesAccount: true},
		{Path: "rotate-role", Operation: backend.Write, Serve: store, Rotates: true},
		{Path: "other", Operation: backend.Write, Serve: store},
	})}
}

func TestRotationsAndAdministratorsPassAStorageQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStorageRig(t, rotatorEngine())
		r.must("POST", "shop/sys/mounts/accounts", `{"type":"rotator"}`)
		r.must("POST", "shop/kv/a", fmt.Sprintf(`{"k":%q}`, strings.Repeat("x", 200<<10)))
		r.must("POST", "shop/auth/userpass/users/ann", `{"password":"right","token_policies":["admin"]}`)
		r.must("POST", "shop/sys/auth/userpass/tune", `{"options":{"lockout_threshold":"2"}}`)
		app, admin := r.appRole("shop", "default"), r.appRole("shop", "admin")
		r.limitStorage("shop", 1)

		want(t, "rotate-root", r.asAdmin("shop", "POST", "accounts/rotate-root", ""), 204)
		want(t, "rotate-role", r.asAdmin("shop", "POST", "accounts/rotate-role", ""), 204)
		want(t, "no rotation", r.asAdmin("shop", "POST", "accounts/other", ""), 429)

		logIn := func(path, body string) reply { return ask(t, r.follower, "POST", "shop/auth/"+path, "", body) }
		want(t, "an administrator's password", logIn("userpass/login/ann", `{"password":"right"}`), 200)
		for _, password := range []string{"wrong", "wrong", "right"} {
			if got := logIn("userpass/login/ann", `{"password":"`+password+`"}`); got.status != 400 && got.status != 403 {
				t.Errorf("the %s password, with a lock-out after two: got %d %s", password, got.status, got.text)
			}
		}

		applied := r.State.Applied()
		want(t, "an application's login", logIn("approle/login", app), 429, storageFull)
		if r.State.Applied() != applied {
			t.Error("the refused login has used its secret ID")
		}

		// Logging in again and again is no way round the limit, and each token that ends makes room for another.
		before, last := r.storage()["shop"].Bytes, ""
		for range 1000 {
			got := logIn("approle/login", admin)
			if got.status != 200 {
				break
			}
			last = got.object("auth")["client_token"].(string)
		}
		if grown := r.storage()["shop"].Bytes - before; grown > storageReserve || grown < storageReserve/2 {
			t.Errorf("the administrator's logins have added %d bytes, want nearly %d", grown, storageReserve)
		}
		want(t, "revoke-self", r.call("POST", "shop/auth/token/revoke-self", last, ""), 204)
		want(t, "the next login", logIn("approle/login", admin), 200)
	})
}

func TestSmallUpdatesEndWithTheReserveOfAStorageQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStorageRig(t)
		r.must("POST", "shop/kv/a", `{"k":""}`)
		limit := r.storage()["shop"].Bytes
		r.limitStorage("shop", limit)

		for size := 250; size < 2*storageReserve; size += 250 {
			if r.root("POST", "shop/kv/a", `{"k":"`+strings.Repeat("x", size)+`"}`).status != 204 {
				break
			}
		}
		if excess := r.storage()["shop"].Bytes - limit; excess > storageReserve || excess < storageReserve-250 {
			t.Errorf("the tenant is %d bytes beyond its limit, want nearly %d", excess, storageReserve)
		}
	})
}

// Such a write is exempt, and stores its value before it frees the old one. A client that left in between could pile up values.
func TestAWriteThatDropsAVersionOutlastsItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStorageRig(t)
		value := func(size int) string { return `{"data":{"k":"` + strings.Repeat("x", size) + `"}}` }
		r.must("POST", "shop/kv2/config", `{"max_versions":1}`)
		r.must("POST", "shop/kv2/data/a", value(100_000))
		r.limitStorage("shop", 1)
		before := r.storage()["shop"].Bytes

		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		r.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
			leave()
			return lessortest.Commit
		})
		r.root("POST", "shop/kv2/data/a", value(90_000), func(req *http.Request) { *req = *req.WithContext(ctx) })

		if after := r.storage()["shop"].Bytes; after >= before {
			t.Errorf("the tenant has gone from %d to %d bytes, want fewer", before, after)
		}
	})
}

func TestOnlyTheRootNamespaceSetsStorageQuotas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStorageRig(t)
		r.limitStorage("shop", 1<<20)

		for _, prefix := range []string{"", "shop/", "shop/ci/"} {
			for _, c := range [][2]string{{"POST", "/shop"}, {"DELETE", "/shop"}, {"GET", "/shop"}, {"GET", ""}} {
				got := r.call(c[0], prefix+"sys/quotas/storage"+c[1], r.admin["shop"], `{"max_bytes":1000000000}`)
				if got.status != 403 && got.status != 404 {
					t.Errorf("%s in %q by the team: got %d %s", c, prefix, got.status, got.text)
				}
			}
		}
		says(t, "a read", r.root("GET", "sys/quotas/storage/shop", ""), 200, `"data":{"max_bytes":1048576}`)

		for _, name := range []string{"shop/ci", "nobody"} {
			says(t, name, r.root("POST", "sys/quotas/storage/"+name, `{"max_bytes":1}`), 400, "is not a tenant")
		}
		for _, body := range []string{`{}`, `{"max_bytes":0}`, `{"max_bytes":-1}`, `{"max_bytes":"much"}`} {
			want(t, body, r.root("POST", "sys/quotas/storage/shop", body), 400)
		}

		// The limit of the root namespace is not that of the cluster, and does not keep an operator from lifting it.
		r.limitStorage("root", 1)
		want(t, "a policy in the root namespace", r.root("POST", "sys/policies/acl/new", `{"policy":"# Empty."}`), 429)
		want(t, "one in a tenant", r.root("POST", "bank/sys/policies/acl/new", `{"policy":"# Empty."}`), 204)
		r.must("DELETE", "sys/quotas/storage/root", "")
		r.must("POST", "sys/policies/acl/new", `{"policy":"# Empty."}`)
	})
}

func TestAnOperatorCanGiveAFullTeamATokenForItsAdministrator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStorageRig(t)
		r.must("POST", "shop/kv/a", fmt.Sprintf(`{"k":%q}`, strings.Repeat("x", 200<<10)))
		r.limitStorage("shop", 1)

		want(t, "an administrator's token", r.root("POST", "shop/auth/token/create", `{"policies":["admin"]}`), 200)
		want(t, "another token", r.root("POST", "shop/auth/token/create", `{"policies":["default"]}`), 429, storageFull)
		want(t, "one that the team creates", r.asAdmin("shop", "POST", "auth/token/create", ""), 429, storageFull)
	})
}
