package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const lowOnMemory = `node "n3" is low on memory`

// switchedMemory refuses growth while full is set, and the use of the reserve while exhausted is.
type switchedMemory struct{ full, exhausted atomic.Bool }

func (m *switchedMemory) AdmitFromReserve(int) error {
	if m.exhausted.Load() {
		return lease.Errorf(lease.Unavailable, lowOnMemory)
	}
	return nil
}

func (m *switchedMemory) AdmitGrowth(int) error {
	if m.full.Load() {
		return lease.Errorf(lease.Unavailable, lowOnMemory)
	}
	return nil
}

func newMemoryRig(t *testing.T) (*rig, *switchedMemory) {
	memory := new(switchedMemory)
	r := newRigWith(t, lessortest.Options{Memory: memory, Backends: []backend.Backend{approle.New(), kv.New()}})
	for _, step := range [][2]string{
		{"sys/mounts/slots", `{"type":"lease"}`}, {"sys/mounts/db", `{"type":"fake"}`},
		{"sys/mounts/kv", `{"type":"kv","options":{"version":"2"}}`},
		{"sys/auth/approle", `{"type":"approle"}`}, {"kv/data/a", `{"data":{"k":"v"}}`}, {"sys/policies/acl/p", `{"policy":"# empty"}`},
	} {
		if a := r.root("POST", step[0], step[1]); a.status/100 != 2 {
			t.Fatalf("%s: got %d %s", step[0], a.status, a.text)
		}
	}
	return r, memory
}

func TestLowMemoryRefusesOnlyGrowth(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, memory := newMemoryRig(t)
		wrapped, key, none := header("X-Vault-Wrap-TTL", "60"), header("Idempotency-Key", "first"), func(*http.Request) {}
		id := fmt.Sprintf(`{"lease_id":%q}`, r.root("POST", "slots/a", `{}`, key).str("lease_id"))
		memory.full.Store(true)
		for _, c := range []struct {
			method, path, body string
			edit               func(*http.Request)
			want               int
		}{
			{"POST", "slots/a", `{}`, none, 503},
			{"POST", "slots/a", `{}`, header("Idempotency-Key", "second"), 503},
			{"GET", "db/creds/ci", "", none, 503},
			{"POST", "auth/token/create", `{}`, none, 503},
			{"POST", "kv/data/a", `{"data":{"k":"w"}}`, none, 503},
			{"POST", "kv/data/b", `{"data":{"k":"w"}}`, none, 503},
			{"GET", "kv/data/a", "", wrapped, 503},
			{"POST", "sys/wrapping/wrap", `{"k":"v"}`, wrapped, 503},
			{"POST", "sys/mounts/more", `{"type":"lease"}`, none, 503},
			{"POST", "sys/namespaces/team", `{}`, none, 503},
			{"POST", "sys/policies/acl/q", `{"policy":"# empty"}`, none, 503},
			{"POST", "auth/approle/role/new", `{}`, none, 503},

			{"POST", "slots/a", `{}`, key, 200},
			{"PUT", "sys/leases/renew", id, none, 200},
			{"PUT", "sys/leases/renew", id, wrapped, 200},
			{"PUT", "sys/leases/lookup", id, none, 200},
			{"GET", "kv/data/a", "", none, 200},
			{"POST", "sys/policies/acl/p", `{"policy":"path \"*\" { capabilities = [\"deny\"] }"}`, none, 204},
			{"POST", "sys/quotas/lease-count/q", `{"max_leases":10}`, none, 204},
			{"DELETE", "kv/data/a", "", none, 204},
			{"PUT", "kv/destroy/a", `{"versions":[1]}`, none, 204},
			{"DELETE", "kv/metadata/a", "", none, 204},
		} {
			a := r.root(c.method, c.path, c.body, c.edit)
			switch {
			case a.status != c.want:
				t.Errorf("%s %s %s: got %d %s, want %d", c.method, c.path, c.body, a.status, a.text, c.want)
			case c.want == 503 && a.errors()[0] != lowOnMemory:
				t.Errorf("%s %s %s: got %s, want the error %q", c.method, c.path, c.body, a.text, lowOnMemory)
			case c.want == 503 && a.header.Get("Retry-After") == "":
				t.Errorf("%s %s %s: got 503 without Retry-After", c.method, c.path, c.body)
			}
		}

		issue, renew := `{"operation":"issue","path":"slots/b"}`, `{"operation":"renew",`+id[1:]
		a := r.root("POST", "sys/leases/batch",
			`{"items":[`+strings.Join([]string{issue, renew, issue, `{"operation":"revoke",` + id[1:]}, ",")+`]}`)
		var statuses []any
		for _, result := range a.data()["results"].([]any) {
			statuses = append(statuses, result.(map[string]any)["status"])
		}
		if got := fmt.Sprint(statuses); got != "[503 200 503 202]" && got != "[503 200 503 204]" {
			t.Errorf("a batch: got %s, want only its issues refused", a.text)
		}
	})
}

func TestWhatFreesMemoryIsServedWithoutAReserve(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, memory := newMemoryRig(t)
		must := func(method, path, body string) map[string]any {
			t.Helper()
			a := r.root(method, path, body)
			if a.status/100 != 2 {
				t.Errorf("%s %s: got %d %s", method, path, a.status, a.text)
			}
			if a.status != http.StatusOK {
				return nil
			}
			return a.data()
		}

		large := fmt.Sprintf(`{"data":{"k":%q}}`, strings.Repeat("x", 1000))
		must("POST", "sys/mounts/plain", `{"type":"kv"}`)
		must("POST", "sys/mounts/upgraded", `{"type":"kv"}`)
		for _, path := range []string{"kv/data/b", "kv/data/b", "kv/data/b", "kv/data/c", "kv/data/c", "plain/a", "upgraded/a"} {
			must("POST", path, large)
		}
		must("POST", "sys/mounts/upgraded/tune", `{"options":{"version":"2"}}`)
		must("POST", "auth/token/roles/ci", `{}`)
		must("POST", "auth/approle/role/ci", `{}`)
		first, second := must("POST", "auth/approle/role/ci/secret-id", ""), must("POST", "auth/approle/role/ci/secret-id", "")
		must("POST", "auth/approle/role/ci/secret-id", "")
		must("GET", "db/creds/ci", "")

		memory.full.Store(true)
		memory.exhausted.Store(true)

		for _, step := range [][3]string{
			{"DELETE", "kv/data/b"},
			{"PUT", "kv/delete/b", `{"versions":[2]}`},
			{"PUT", "kv/destroy/b", `{"versions":[1]}`},
			{"PUT", "kv/destroy/b", `{"versions":[1]}`},
			{"DELETE", "kv/metadata/b"},
			{"POST", "kv/config", `{"max_versions":5}`},
			{"POST", "kv/metadata/c", `{"max_versions":1}`},
			{"POST", "kv/data/c", large},
			{"POST", "plain/a", `{"k":"v"}`},
			{"DELETE", "plain/a"},
			{"DELETE", "upgraded/data/a"},
			{"PUT", "upgraded/destroy/a", `{"versions":[1]}`},
			{"POST", "sys/policies/acl/p", `{"policy":"#"}`},
			{"DELETE", "sys/policies/acl/p"},
			{"DELETE", "auth/token/roles/ci"},
			{"POST", "auth/approle/role/ci/secret-id/destroy", fmt.Sprintf(`{"secret_id":%q}`, first["secret_id"])},
			{"POST", "auth/approle/role/ci/secret-id-accessor/destroy",
				fmt.Sprintf(`{"secret_id_accessor":%q}`, second["secret_id_accessor"])},
			{"DELETE", "auth/approle/role/ci"},
			{"POST", "auth/approle/tidy/secret-id"},
			{"POST", "sys/leases/tidy"},
			{"PUT", "sys/leases/revoke-prefix/db", `{"sync":false}`},
		} {
			must(step[0], step[1], step[2])
		}

		stop := r.Lead()
		must("DELETE", "sys/mounts/plain", "")
		stop()

		for _, step := range [][2]string{
			{"kv/data/c", large},
			{"kv/data/a", `{"data":{}}`},
			{"kv/metadata/new", `{"max_versions":1}`},
			{"kv/metadata/a", `{"max_versions":1,"custom_metadata":{"k":"v"}}`},
		} {
			if a := r.root("POST", step[0], step[1]); a.status != http.StatusServiceUnavailable {
				t.Errorf("POST %s, which frees nothing: got %d %s, want 503", step[0], a.status, a.text)
			}
		}
	})
}

// TestLowMemoryAdmitsTheLoginsOfOperators also checks that a refused login leaves its secret_id usable.
func TestLowMemoryAdmitsTheLoginsOfOperators(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, memory := newMemoryRig(t)
		const update, sudo = `["update"]`, `["update","sudo"]`

		for i, c := range []struct {
			path, capabilities string
			admitted           bool
		}{
			{"sys/leases/revoke-prefix/*", sudo, true},
			{"sys/leases/revoke-prefix/db/creds/ci", sudo, true},
			{"sys/revoke-prefix/db/*", sudo, true},
			{"+/sys/leases/*", sudo, true},
			{"*", sudo, true},
			{"sys/quotas/*", update, true},
			{"sys/quotas/rate-limit/ci", update, true},
			{"sys/leases/*", update, false},
			{"sys/quotas/*", `["read"]`, false},
			{"kv/*", update, false},
			{"sys/leases/revoke-prefix/*", `["deny"]`, false},
		} {
			name := fmt.Sprint("r", i)
			r.policyToken(name, fmt.Sprintf("path %q { capabilities = %s }", c.path, c.capabilities))
			r.root("POST", "auth/approle/role/"+name, fmt.Sprintf(`{"role_id":%q,"token_policies":%[1]q,"secret_id_num_uses":1}`, name))
			login := fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`,
				name, r.root("POST", "auth/approle/role/"+name+"/secret-id", "").data()["secret_id"])

			memory.full.Store(true)
			a := r.call("POST", "auth/approle/login", "", login)
			memory.full.Store(false)
			if (a.status == http.StatusOK) != c.admitted {
				t.Errorf("%s on %s: got %d %s, want admitted %t", c.capabilities, c.path, a.status, a.text, c.admitted)
			} else if !c.admitted && a.status != http.StatusServiceUnavailable {
				t.Errorf("%s on %s: got %d %s, want 503", c.capabilities, c.path, a.status, a.text)
			}

			if again := r.call("POST", "auth/approle/login", "", login); (again.status == http.StatusOK) == c.admitted {
				t.Errorf("%s on %s, again: got %d %s, want one login in all", c.capabilities, c.path, again.status, again.text)
			}
		}
	})
}

// TestSmallNodeRunsABatchInParts: the parts have 512 items. The second has one that waits for a target, and so stays until the end.
func TestSmallNodeRunsABatchInParts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := newMemoryRig(t)
		small := newServer(r.node, func(cfg *httpapi.Config) {
			cfg.Audit = r.audits["n1"]
			cfg.MemoryLimit = 64 << 20
		}).Handler()
		items, paths := make([]string, 1100), make([]string, 1100)
		for i := range items {
			paths[i] = fmt.Sprint("slots/", i)
			if i == 600 {
				paths[i] = "db/creds/ci"
			}
			items[i] = fmt.Sprintf(`{"operation":"issue","path":%q}`, paths[i])
		}
		body := `{"items":[` + strings.Join(items, ",") + `]}`
		results := ask(t, small, "POST", "sys/leases/batch", lessortest.RootToken, body).data()["results"].([]any)
		for i, path := range paths {
			if id, _ := results[i].(map[string]any)["lease_id"].(string); !strings.HasPrefix(id, path+"/") {
				t.Fatalf("item %d: got %v, want a lease of %s", i, results[i], path)
			}
		}

		t.Log("a response that cannot be recorded takes back the leases of all parts")
		before := len(r.leases(true))
		stopAudit, _ := goneCollector(r)
		r.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
			if _, ok := cmd.(*command.Reserve); ok {
				stopAudit()
			}
			return lessortest.Commit
		})
		want(t, "the batch", ask(t, small, "POST", "sys/leases/batch", lessortest.RootToken, body), 500, multi("internal error"))
		if got := len(r.leases(true)); got != before {
			t.Errorf("got %d leases, want %d", got, before)
		}
	})
}
