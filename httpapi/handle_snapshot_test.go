package httpapi_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	restorePath = "sys/storage/raft/snapshot"
	forcePath   = "sys/storage/raft/snapshot-force"
)

func (n *node) Restore(_ context.Context, state *fsm.State, plan snapshot.Restore) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.refuses == nil {
		n.restored = append(n.restored, plan.Reason)
	}
	return n.refuses
}

func (n *node) CheckRestore(context.Context, *fsm.State, bool) ([]string, error) { return nil, nil }

func (n *node) CheckAudit(context.Context, string, string, map[string]string) ([]string, error) {
	return nil, nil
}

func (n *node) Snapshot() (snapshot.Meta, io.ReadCloser, error) {
	var buf bytes.Buffer
	sn := n.state.Snapshot()
	if err := sn.Write(&buf); err != nil {
		return snapshot.Meta{}, nil, err
	}

	n.countSnapshots(1)
	return snapshot.Meta{ID: "1-2-3", Index: sn.Index(), Term: n.Term(), Size: int64(buf.Len())}, countedSnapshot{&buf, n}, nil
}

// countSnapshots changes the number of open snapshots, and returns it.
func (n *node) countSnapshots(change int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.snapshots += change
	return n.snapshots
}

// countedSnapshot tells its node when it is closed.
type countedSnapshot struct {
	io.Reader
	node *node
}

func (s countedSnapshot) Close() error {
	s.node.countSnapshots(-1)
	return nil
}

func TestASnapshotIsClosedWhetherOrNotItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for wrapTTL, status := range map[string]int{"": 200, "1m": 400} {
			want(t, "snapshot", r.root("GET", restorePath, "", header("X-Vault-Wrap-TTL", wrapTTL)), status)
		}
		if open := r.node.countSnapshots(0); open != 0 {
			t.Errorf("%d snapshots are open, want none", open)
		}
	})
}

// saved returns the archive that a rig's leader sends.
func (r *rig) saved() string {
	r.t.Helper()
	got := r.root("GET", restorePath, "")
	want(r.t, "snapshot", got, 200)
	return got.text
}

// wantRestored checks the number of restores since the last call.
func (r *rig) wantRestored(what string, count int) {
	r.t.Helper()
	r.node.change(func(n *node) {
		if len(n.restored) != count {
			r.t.Errorf("%s: %d restores reached the cluster, want %d", what, len(n.restored), count)
		}
		n.restored = nil
	})
}

// foreign returns a snapshot of another cluster that has the same seal key.
func (r *rig) foreign() string {
	r.t.Helper()
	ring, err := r.Barrier.Keyring()
	if err != nil {
		r.t.Fatal(err)
	}
	wrapped, err := ring.Wrap(r.SealKey)
	if err != nil {
		r.t.Fatal(err)
	}

	framed, err := fsm.EncodeCommand(&command.Init{ClusterId: "another", ClusterName: "test", Keyring: wrapped,
		TokenMount: &command.EnableMount{Id: "m-token", Accessor: "acc", Path: "auth/token/", Type: "token"},
		Root: fsm.TokenRecord(&lease.Token{Hash: "root", Accessor: "acc-root", LeaseID: "auth/token/root/h",
			Path: "auth/token/root", Policies: []string{"root"}})})
	if err != nil {
		r.t.Fatal(err)
	}
	state := fsm.New()
	if _, err := state.Apply(3, fsm.EncodeEntry(r.Clock.Now(), [][]byte{framed})); err != nil {
		r.t.Fatal(err)
	}

	var body, out bytes.Buffer
	if err := state.Snapshot().Write(&body); err != nil {
		r.t.Fatal(err)
	}
	meta := snapshot.Meta{ID: "2-3-4", Index: 3, Term: 2, Size: int64(body.Len())}
	if err := snapshot.Write(&out, meta, &body, snapshot.Cluster{ID: "another", Name: "test"}, ring, time.Unix(1e9, 0)); err != nil {
		r.t.Fatal(err)
	}
	return out.String()
}

// TestT11_RestoreRoutes checks that only a complete and authentic snapshot of this cluster is restored. Any other is
// refused with a reason and changes nothing, on both paths. A snapshot of another cluster is only accepted with force.
func TestT11_RestoreRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		good := r.saved()
		want(t, "restore", r.root("POST", restorePath, good), 204)
		r.wantRestored("restore", 1)
		want(t, "PUT is the same", r.root("PUT", restorePath, good), 204)
		want(t, "by force", r.root("POST", forcePath, good), 204)
		r.wantRestored("PUT and by force", 2)

		flipped := []byte(good)
		flipped[len(flipped)/2] ^= 1
		stranger := newRig(t).saved() // sealed with another key
		for what, body := range map[string]struct{ text, reason string }{
			"nothing":                 {"", "not a complete snapshot"},
			"no archive":              {`{"a": 1}`, "not a complete snapshot"},
			"cut short":               {good[:len(good)-20], "not a complete snapshot"},
			"a flipped bit":           {string(flipped), "not a complete snapshot"},
			"something behind":        {good + good, "not a complete snapshot"},
			"sealed with another key": {stranger, "sealed with another key"},
		} {
			for _, path := range []string{restorePath, forcePath} {
				got := r.root("POST", path, body.text)
				want(t, what+" to "+path, got, 400)
				if !strings.Contains(strings.Join(got.errors(), " "), body.reason) {
					t.Errorf("%s to %s: got %q, want %q in it", what, path, got.errors(), body.reason)
				}
			}
		}
		r.wantRestored("what is broken", 0)

		other := r.foreign()
		got := r.root("POST", restorePath, other)
		want(t, "another cluster's", got, 400)
		if !strings.Contains(strings.Join(got.errors(), " "), "restore it with -force") {
			t.Errorf("another cluster's: got %q, want the remedy", got.errors())
		}
		r.wantRestored("another cluster's", 0)
		want(t, "another cluster's by force", r.root("POST", forcePath, other), 204)
		r.wantRestored("another cluster's by force", 1)
	})
}

// TestT21_RestoreIsBounded checks that a snapshot above the node's limit, compressed or uncompressed, gives 413 and names
// the setting. The usual limit for bodies does not apply.
func TestT21_RestoreIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		good := r.saved()
		limited := func(limit int64) *httpapi.Server {
			return newServer(r.node, func(cfg *httpapi.Config) {
				cfg.ForwardHold = time.Second
				cfg.MaxSnapshot = limit
			})
		}
		for _, limit := range []int64{100, int64(len(good)) - 1, int64(len(good))} { // the uncompressed snapshot is larger
			got := ask(t, limited(limit).Handler(), "POST", restorePath, "root", good)
			want(t, "too large", got, 413)
			if !strings.Contains(strings.Join(got.errors(), " "), "storage.snapshot_max_size") {
				t.Errorf("limit %d: got %q, want the setting's name", limit, got.errors())
			}
		}
		r.wantRestored("too large", 0)
		want(t, "within the limit", ask(t, limited(1<<20).Handler(), "POST", restorePath, "root", good), 204)

		for i := range 40 { // together more than the usual 1 MiB, and random data cannot be compressed
			var text strings.Builder
			for text.Len() < 60<<10 {
				fmt.Fprintf(&text, "# %s\n", rand.Text())
			}
			if err := r.Policies.Put(t.Context(), "", fmt.Sprintf("big%d", i), text.String()); err != nil {
				t.Fatal(err)
			}
		}
		big := r.saved()
		if len(big) < 1<<20 {
			t.Fatalf("the archive has %d bytes: too few to show anything", len(big))
		}
		want(t, "larger than other bodies may be", r.root("POST", restorePath, big), 204)
	})
}

// TestARestoreIsNotSentToTwoLeaders checks the error if another leader takes over during a restore. A snapshot is not
// buffered, so it can be sent to only one leader. The operator must see that reason, not an error about a damaged rest.
func TestARestoreIsNotSentToTwoLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		good := p.saved()
		const reported = "the leader changed while the snapshot was being sent: nothing was restored, send it again"
		p.node.change(func(n *node) { n.refuses = lease.ErrNotLeader })
		want(t, "the leader is deposed when it has read all", p.root("POST", restorePath, good), 503, reported)
		want(t, "the same, through a follower", p.via("POST", restorePath, "root", good), 503, reported)
		p.node.change(func(n *node) { n.refuses, n.ready = nil, false })
		want(t, "the leader is deposed before it reads any", p.via("POST", restorePath, "root", good), 503, reported)
		p.wantRestored("in all", 0)

		peers := p.follower.peers
		p.node.change(func(n *node) { n.ready = true })
		p.follower.change(func(n *node) { n.peers = nil })
		time.AfterFunc(50*time.Millisecond, func() {
			p.follower.change(func(n *node) { n.peers = peers })
		})
		want(t, "what was not begun is sent when there is a leader", p.via("POST", restorePath, "root", good), 204)
		p.wantRestored("then", 1)
	})
}

// TestT5_RestoreNeedsSudo checks that both kinds of restore, reading the hold and releasing it require sudo on their own path.
func TestT5_RestoreNeedsSudo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		good := r.saved()
		update := r.policyToken("update", `path "sys/storage/raft/*" { capabilities = ["create", "update", "read", "delete"] }`)
		ordinary := r.policyToken("ordinary", `path "sys/storage/raft/snapshot" { capabilities = ["update", "sudo"] }`)
		for _, c := range []struct {
			token, method, path, body string
			status                    int
		}{
			{"", "POST", restorePath, good, 403}, {"none", "POST", restorePath, good, 403},
			{update, "POST", restorePath, good, 403}, {update, "POST", forcePath, good, 403},
			{update, "GET", "sys/storage/raft/hold", "", 403}, {update, "DELETE", "sys/storage/raft/hold", "", 403},
			{ordinary, "POST", forcePath, good, 403}, {ordinary, "POST", restorePath, good, 204},
		} {
			want(t, c.method+" "+c.path, r.call(c.method, c.path, c.token, c.body), c.status)
		}
		r.wantRestored("one with sudo", 1)
	})
}

// TestRestoreIsForwarded checks that a restore sent to a follower reaches the leader completely, and that a refusal is
// returned unchanged, so that the public client recognizes it.
func TestRestoreIsForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		good := p.saved()
		want(t, "through a follower", p.via("POST", restorePath, "root", good), 204)
		p.wantRestored("through a follower", 1)
		got := p.via("POST", restorePath, "root", good[:100])
		want(t, "broken, through a follower", got, 400)
		p.wantRestored("broken, through a follower", 0)
		if n := len(p.follower.restored); n != 0 {
			t.Errorf("the follower restored %d times by itself", n)
		}
		c := p.open(p.second, p.listen(), p.transport())
		if err := c.RestoreSnapshot(t.Context(), strings.NewReader(good), true); err != nil {
			t.Errorf("by the client: %v", err)
		}
		p.wantRestored("by the client", 1)
	})
}
