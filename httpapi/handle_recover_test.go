package httpapi_test

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func recoverPath(key *seal.StaticKey, proved, asked seal.Recovery) string {
	return fmt.Sprintf("sys/storage/raft/snapshot-recover?sha256=%s&drill=%t&time=%d&proof=%x",
		asked.Snapshot, asked.Drill, asked.Time, key.ProveRecovery(proved))
}

type unread struct{ t *testing.T }

func (u unread) Read([]byte) (int, error) {
	u.t.Error("the body was read")
	return 0, io.EOF
}

// newEmptyRig returns a cluster that has only been initialized.
func newEmptyRig(t *testing.T) *rig {
	r := newRigWith(t, lessortest.Options{Uninitialized: true})
	_, err := r.Proposer.Propose(t.Context(), &command.Identify{ClusterId: "empty"})
	if err = errors.Join(err, r.EnsureInit(t.Context(), "root", "test")); err != nil {
		t.Fatal(err)
	}
	return r
}

// recovery returns a snapshot of another cluster, and what allows its recovery here.
func (r *rig) recovery() (string, seal.Recovery) {
	archive := r.foreign()
	allowed := seal.Recovery{Snapshot: fmt.Sprintf("%x", sha256.Sum256([]byte(archive))), Time: time.Now().Unix()}
	r.node.state.Read(func(v *fsm.View) { allowed.StorageID = v.Identity().Cluster })
	return archive, allowed
}

func TestT32_AnOverheardRecoveryAuthorizesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newEmptyRig(t)
		archive, allowed := r.recovery()
		other, err := seal.NewStaticKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}

		but := func(edit func(*seal.Recovery)) seal.Recovery { changed := allowed; edit(&changed); return changed }
		old := but(func(r *seal.Recovery) { r.Time -= 301 })
		noBody := func(q *http.Request) { q.Body = io.NopCloser(unread{t}) }

		for name, path := range map[string]string{
			"another key":        recoverPath(other, allowed, allowed),
			"another cluster":    recoverPath(r.SealKey, but(func(r *seal.Recovery) { r.StorageID = "other" }), allowed),
			"another snapshot":   recoverPath(r.SealKey, allowed, but(func(r *seal.Recovery) { r.Snapshot = strings.Repeat("0", 64) })),
			"no drill":           recoverPath(r.SealKey, but(func(r *seal.Recovery) { r.Drill = true }), allowed),
			"another audit file": recoverPath(r.SealKey, allowed, allowed) + "&audit_file=stdout",
			"later":              recoverPath(r.SealKey, old, old),
		} {
			want(t, name, r.root("POST", path, archive, noBody), 403)
		}
		want(t, "a root token in place of a proof", r.root("POST", "sys/storage/raft/snapshot-recover", archive, noBody), 400)

		path := recoverPath(r.SealKey, allowed, allowed)
		want(t, "another body", r.call("POST", path, "", r.saved()), 400)
		want(t, "the request itself", r.call("POST", path, "", archive), 204)
	})
}

func TestARecoveryRefusesAClusterWithAnyData(t *testing.T) {
	for path, body := range map[string]string{
		"sys/mounts/slots": `{"type":"lease"}`, "sys/namespaces/blue": "", "auth/token/create": "", "auth/token/roles/r": `{"orphan":true}`,
		"sys/policies/acl/p": `{"policy":"path \"a\" { capabilities = [\"read\"] }"}`, "sys/quotas/rate-limit/q": `{"rate":1000}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newEmptyRig(t)
			archive, allowed := r.recovery()
			if got := r.root("POST", path, body); got.status >= 300 {
				t.Fatal(path, got.text)
			}
			want(t, path, r.call("POST", recoverPath(r.SealKey, allowed, allowed), "", archive), 409)
		})
	}
}

func TestARecoveryRefusesAMemberWithoutTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newEmptyRig(t)
		archive, allowed := r.recovery()
		r.node.change(func(n *node) {
			n.sealKeys = []barrier.SealKeyMember{{ID: "n2", Answered: true, Keys: []string{"0a1b2c3d"}}}
		})
		if got := r.call("POST", recoverPath(r.SealKey, allowed, allowed), "", archive); got.status != 409 {
			t.Errorf("got %d %s, want 409", got.status, got.text)
		} else if !strings.Contains(got.text, "n2") {
			t.Errorf("got %s, want the member n2 named", got.text)
		}
	})
}
