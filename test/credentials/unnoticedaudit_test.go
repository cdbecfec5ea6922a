//go:build system

package credentials

import (
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// The audits run when all clients have stopped.

// search returns the IDs of a mount's leases that have a status.
func (r *faultRun) search(mount, status string) []string {
	got := r.must(1, "GET", "sys/leases/search?format=csv&fields=id&limit=100000&mount="+mount+"&status="+status, "")
	return strings.Fields(got.body)[1:]
}

// auditLeases compares the leases of mounts with those that clients hold, and returns the others.
func (r *faultRun) auditLeases(mounts ...string) (others []string) {
	for _, mount := range mounts {
		harness.Eventually(r.t, "all intents and revocations of "+mount+" are resolved", func() bool {
			return len(r.search(mount, "pending"))+len(r.search(mount, "ended")) == 0
		})
		ofMount := func(id string) bool { return strings.HasPrefix(id, mount+"/") }
		others = append(others, r.compare("leases of "+mount, r.search(mount, "active"), ofMount, path.Dir)...)
	}
	return others
}

func (r *faultRun) auditTokens() {
	var list struct{ Data struct{ Keys []string } }
	var root, token struct {
		Data struct {
			Accessor string
			Meta     struct{ Origin string }
		}
	}
	r.must(1, "LIST", "auth/token/accessors", "").into(r.t, &list)
	r.must(1, "GET", "auth/token/lookup-self", "").into(r.t, &root)
	accessors := slices.DeleteFunc(list.Data.Keys, func(a string) bool { return a == root.Data.Accessor })
	r.compare("tokens", accessors, func(id string) bool { return !strings.Contains(id, "/") }, func(accessor string) string {
		r.must(1, "POST", "auth/token/lookup-accessor", `{"accessor":"`+accessor+`"}`).into(r.t, &token)
		return token.Data.Meta.Origin
	})
}

// compare checks that all which clients hold of a kind exists, and that a 504 accounts for each of the others, which it
// returns. So it finds a call that took effect twice, and a revocation that was acknowledged and lost.
func (r *faultRun) compare(kind string, existing []string, ofKind func(id string) bool, origin func(id string) string) (others []string) {
	exists, unheld, unexplained := map[string]bool{}, 0, 0
	for _, id := range existing {
		exists[id] = true
		held, known := r.held[id]
		if !held {
			others = append(others, id)
		}
		if known {
			continue
		}

		unheld++
		from := origin(id)
		if r.excuses[from]--; r.excuses[from] < 0 {
			unexplained++
			r.t.Errorf("%s: no client holds %s from %s, and no 504 accounts for it", kind, id, from)
		}
	}

	for id, held := range r.held {
		if held && ofKind(id) && !exists[id] {
			r.t.Errorf("%s: %s was acknowledged, and is gone", kind, id)
		}
	}

	r.found("%6d %s; no client holds %d; no 504 accounts for %d of these", len(existing), kind, unheld, unexplained)
	return others
}

// auditSecretIDs checks that each login has taken one use.
func (r *faultRun) auditSecretIDs() {
	wrong := 0
	for _, s := range r.secretIDs {
		var found struct {
			Data struct {
				Left int `json:"secret_id_num_uses"`
			}
		}
		if got := r.must(1, "POST", "auth/approle/role/app/secret-id/lookup", `{"secret_id":"`+s.value+`"}`); got.status == http.StatusOK {
			got.into(r.t, &found)
		}
		if used := s.uses - found.Data.Left; used < s.accepted || used > s.accepted+s.failed {
			wrong++
			r.t.Errorf("the secret ID %s was used %d times by %d logins that succeeded and %d that failed",
				s.origin, used, s.accepted, s.failed)
		}
	}
	r.found("%6d secret IDs; %d were not charged once for each login", len(r.secretIDs), wrong)
}

// auditLogins checks that after the intents' deadline the target has exactly the logins that clients hold, with their passwords.
func (r *faultRun) auditLogins(e *engine) {
	time.Sleep(time.Until(r.lastFault.Add(intentDeadline)))
	for _, id := range r.auditLeases(e.path) {
		r.must(1, "POST", "sys/leases/revoke", `{"lease_id":"`+id+`","sync":true}`)
	}

	held, names := slices.Collect(maps.Values(r.logins)), map[string]bool{}
	for _, login := range held {
		names[login.username] = true
	}

	var others []string
	harness.Poll(func() bool {
		others = slices.DeleteFunc(e.target.logins(r.t), func(name string) bool { return names[name] || !strings.Contains(name, "lh-") })
		return len(others) == 0
	})
	r.found("%6d logins are held; the target has %d others without a lease", len(held), len(others))
	if len(others) > 0 {
		r.t.Errorf("the target has logins without a lease: %q", others)
	}
	if n := r.logged("an orphan was destroyed"); n > 0 {
		r.t.Errorf("%d logins were found in no lease and no intent", n)
	}

	inParallel(r.t, 4, len(held), func(i int) error {
		if in, err := e.canLogIn(r.t.Context(), held[i]); err != nil || !in {
			return fmt.Errorf("the password of %s does not work (%v)", held[i].username, err)
		}
		return nil
	})
}
