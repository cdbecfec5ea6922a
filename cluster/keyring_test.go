package cluster_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/internal/lease"
)

// gossipNodes are nodes with gossip that keep their state and their gossip keys when they are restarted.
type gossipNodes struct {
	*gossipers
	dir string
	log logged

	mu   sync.Mutex          // guards the fields below
	keys map[string][][]byte // content of each node's file
	full map[string]bool     // nodes whose file cannot be written
}

func newGossipNodes(t *testing.T, count int) *gossipNodes {
	k := &gossipNodes{gossipers: newGossipers(t, count), dir: t.TempDir(), keys: make(map[string][][]byte), full: make(map[string]bool)}
	k.configure = func(cfg *cluster.Config) {
		id := cfg.NodeID
		cfg.DataDir = filepath.Join(k.dir, id)
		cfg.Log = slog.New(slog.NewTextHandler(&k.log, &slog.HandlerOptions{Level: slog.LevelDebug}))

		k.mu.Lock()
		defer k.mu.Unlock()
		if k.keys[id] != nil {
			cfg.GossipKeys = k.keys[id]
		}

		cfg.SaveGossipKeys = func(keys [][]byte) error {
			k.mu.Lock()
			defer k.mu.Unlock()
			if k.full[id] {
				return errors.New("keys of " + id + ": read-only file system")
			}
			k.keys[id] = slices.Clone(keys)
			return nil
		}
	}

	return k
}

func (k *gossipNodes) readOnly(id string, full bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.full[id] = full
}

func (k *gossipNodes) file(id string) [][]byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.keys[id]
}

// started starts three nodes and waits until each sees all others.
func (k *gossipNodes) started() *cluster.Node {
	k.t.Helper()
	for i := range 3 {
		k.start(i, 3)
	}
	k.sees(k.nodes, "a b c")
	leader := k.leader()
	mustPut(k.t, leader, "p", "text")
	for _, n := range k.nodes {
		mustGet(k.t, n, "p", "text") // the node has applied the write
	}
	return leader
}

// sees waits until the nodes see the expected members by gossip.
func (k *gossipNodes) sees(nodes []*cluster.Node, want string) {
	k.t.Helper()
	for _, n := range nodes {
		clustertest.Wait(k.t, n.ID()+" to see "+want, func() bool { return strings.Join(n.GossipMembers(), " ") == want })
	}
}

func (k *gossipNodes) others(of *cluster.Node) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(k.nodes), func(n *cluster.Node) bool { return n == of })
}

// stranger joins the gossip with a key, but is not a node of the cluster.
func (k *gossipNodes) stranger(name string, key, meta []byte) (*memberlist.Memberlist, error) {
	conf := memberlist.DefaultLANConfig()
	conf.Name, conf.Label, conf.SecretKey = name, k.t.Name(), key
	transport, err := clustertest.Gossip(k.network.Host("stranger"))("127.0.0.1:0")
	if err != nil {
		k.t.Fatal(err)
	}
	conf.Transport = transport
	conf.LogOutput = &k.log
	conf.Delegate = fixedMeta(meta)
	list, err := memberlist.Create(conf)
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() { list.Shutdown() })
	_, err = list.Join(k.seeds)
	return list, err
}

// fixedMeta is a memberlist delegate with fixed metadata.
type fixedMeta []byte

func (s fixedMeta) NodeMeta(int) []byte           { return s }
func (fixedMeta) NotifyMsg([]byte)                {}
func (fixedMeta) GetBroadcasts(int, int) [][]byte { return nil }
func (fixedMeta) LocalState(bool) []byte          { return nil }
func (fixedMeta) MergeRemoteState([]byte, bool)   {}

func newGossipKey() (key []byte, text, fingerprint string) {
	key = make([]byte, gossip.KeySize)
	rand.Read(key)
	sum := sha256.Sum256(key)
	return key, base64.StdEncoding.EncodeToString(key), hex.EncodeToString(sum[:4])
}

// counted formats a keyring as "fingerprint on/primary", beginning with the key that encrypts.
func counted(ring gossip.Summary) string {
	var keys []string
	for _, k := range ring.Keys {
		keys = append(keys, k.Fingerprint+" "+string(rune('0'+k.Members))+"/"+string(rune('0'+k.Primary)))
	}
	return strings.Join(keys, ", ")
}

func (k *gossipNodes) step(leader *cluster.Node, step gossip.Step, key, want string) {
	k.t.Helper()
	ring, err := leader.ChangeGossipKeyring(within(k.t, 10*time.Second), step, key)
	switch got := counted(ring); {
	case err != nil:
		k.t.Fatalf("%s: %v", step, err)
	case got != want:
		k.t.Fatalf("%s: keys = %q, want %q (warnings: %q)", step, got, want, ring.Warnings)
	case len(ring.Warnings) > 0:
		k.t.Fatalf("%s: warnings = %q, want none", step, ring.Warnings)
	}

	listed, err := leader.GossipKeyring(within(k.t, 10*time.Second))
	switch got := counted(listed); {
	case err != nil:
		k.t.Fatalf("list after %s: %v", step, err)
	case got != want:
		k.t.Fatalf("list after %s: keys = %q, want %q", step, got, want)
	case listed.Members != 3:
		k.t.Fatalf("list after %s: %d members, want 3", step, listed.Members)
	}
}

// TestT8_GossipKeyRotation: the key is replaced in three steps, during which the nodes always see each other. Restarted nodes use
// the new key, and the old key is no longer accepted.
func TestT8_GossipKeyRotation(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		k := newGossipNodes(t, 4)
		leader := k.started()
		oldSum := sha256.Sum256(k.key)
		old := hex.EncodeToString(oldSum[:4])
		key, text, fresh := newGossipKey()
		k.step(leader, gossip.Install, text, old+" 3/3, "+fresh+" 3/0")
		k.step(leader, gossip.Install, text, old+" 3/3, "+fresh+" 3/0") // repeating a step has no effect
		k.step(leader, gossip.Use, text, fresh+" 3/3, "+old+" 3/0")
		k.step(leader, gossip.Remove, old, fresh+" 3/3")
		k.sees(k.nodes, "a b c")

		gone := k.others(leader)[0]
		gone.Close()
		k.nodes = k.others(gone)
		var left []string
		for _, n := range k.nodes {
			left = append(left, n.ID())
		}
		k.sees(k.nodes, strings.Join(left, " ")) // with the new key: one asks the other before it says so
		k.start(int(gone.ID()[0]-'a'), 3)
		k.sees(k.nodes, "a b c")
		mustGet(t, k.nodes[2], "p", "text")
		for _, id := range []string{"a", "b", "c"} {
			if got := k.file(id); len(got) != 1 || !bytes.Equal(got[0], key) {
				t.Errorf("the file of %s has %d keys, want the new one alone", id, len(got))
			}
		}

		if _, err := k.stranger("x", k.key, nil); err == nil {
			t.Error("somebody with the old key alone joined")
		}
		late := k.start(3, 3)       // with the old key
		time.Sleep(2 * time.Second) // long enough for several attempts
		if got := late.GossipMembers(); len(got) != 1 {
			t.Errorf("a node with the old key alone sees %q, want itself", got)
		}
		k.sees(k.nodes[:3], "a b c")
		if _, err := k.stranger("y", key, cluster.GossipMeta("127.0.0.1:1", "")); err != nil {
			t.Errorf("somebody with the new key: %v", err)
		}
		k.nowhere(key)
		k.nowhere(k.key)
	})
}

// nowhere checks that a key is neither in raft's log nor in the log of the process.
func (k *gossipNodes) nowhere(key []byte) {
	k.t.Helper()
	text := base64.StdEncoding.EncodeToString(key)
	if k.log.count(text) > 0 {
		k.t.Error("a log line has the key")
	}

	files := 0
	err := filepath.WalkDir(k.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		files++
		if bytes.Contains(content, key) {
			k.t.Errorf("%s has the key", path)
		}
		if bytes.Contains(content, []byte(text)) {
			k.t.Errorf("%s has the key in base64", path)
		}
		return err
	})
	if err != nil {
		k.t.Errorf("look into the files of %s: %v", k.dir, err)
	} else if files == 0 {
		k.t.Errorf("%s has no files to look into", k.dir)
	}
}

// TestT8_GossipKeyringRefuses: a step that would leave a member without a key that others use is refused. If a key was not saved,
// the result says so.
func TestT8_GossipKeyringRefuses(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		k := newGossipNodes(t, 3)
		leader := k.started()
		oldSum := sha256.Sum256(k.key)
		old := hex.EncodeToString(oldSum[:4])
		_, text, fresh := newGossipKey()

		refused := func(n *cluster.Node, step gossip.Step, key string, want lease.Code, words ...string) {
			t.Helper()
			_, err := n.ChangeGossipKeyring(within(t, 10*time.Second), step, key)
			if err == nil || code(err) != want {
				t.Fatalf("%s: got %v, want %v", step, err, want)
			}
			for _, word := range words {
				if !strings.Contains(err.Error(), word) {
					t.Errorf("%s: %q does not say %q", step, err, word)
				}
			}
			if strings.Contains(err.Error(), text) {
				t.Errorf("%s: the error has the key", step)
			}
		}

		refused(leader, gossip.Install, "c2hvcnQ=", lease.Invalid, "key has 5 bytes and not 32", "operator gossip generate")
		refused(leader, gossip.Install, "no base64", lease.Invalid, "key is not base64")
		refused(leader, gossip.Use, text, lease.NotFound, "no member has this key")
		refused(leader, gossip.Use, "zzz", lease.Invalid, "neither a key nor a fingerprint")
		refused(leader, gossip.Remove, old, lease.Conflict, old+" is the primary key of a, b, c")
		refused(k.others(leader)[0], gossip.Install, text, lease.ErrNotLeader.Code)

		mate := k.others(leader)[0]
		k.readOnly(mate.ID(), true)
		ring, err := leader.ChangeGossipKeyring(within(t, 10*time.Second), gossip.Install, text)
		switch {
		case err != nil:
			t.Errorf("install where %s cannot write: %v", mate.ID(), err)
		case len(ring.Warnings) != 1:
			t.Errorf("install where %s cannot write: warnings = %q, want one", mate.ID(), ring.Warnings)
		case !strings.HasPrefix(ring.Warnings[0], mate.ID()+" "):
			t.Errorf("install where %s cannot write: warning = %q, want it to begin with that node", mate.ID(), ring.Warnings[0])
		case !strings.Contains(ring.Warnings[0], "keys of "+mate.ID()+": read-only file system"):
			t.Errorf("install where %s cannot write: warning = %q, want the cause in it", mate.ID(), ring.Warnings[0])
		}
		if got, want := counted(ring), old+" 3/3, "+fresh+" 3/0"; got != want {
			t.Errorf("got %q, want %q: it is in memory all the same", got, want)
		}
		if got := k.file(mate.ID()); got != nil {
			t.Errorf("the file that cannot be written has %d keys", len(got))
		}

		k.readOnly(mate.ID(), false)
		if ring, err = leader.ChangeGossipKeyring(within(t, 10*time.Second), gossip.Install, text); err != nil || len(ring.Warnings) > 0 {
			t.Errorf("again, where it can: got %q, %v, want no warning", ring.Warnings, err)
		}

		mate.Close() // the two others continue
		k.nodes = k.others(mate)
		refused(leader, gossip.Use, fresh, lease.Unavailable, "nothing was changed", mate.ID()+": ")
		refused(leader, gossip.Remove, fresh, lease.Unavailable, "nothing was changed", mate.ID()+": ")
		_, another, _ := newGossipKey()
		refused(leader, gossip.Install, another, lease.Uncertain, "did not succeed on every member", mate.ID()+": ", "repeat")

		ring, err = leader.GossipKeyring(within(t, 10*time.Second))
		switch {
		case err != nil:
			t.Errorf("list with one away: %v", err)
		case ring.Members != 3:
			t.Errorf("list with one away: %d members, want 3", ring.Members)
		case len(ring.Warnings) != 1:
			t.Errorf("list with one away: warnings = %q, want one", ring.Warnings)
		case ring.Keys[0].Fingerprint != old:
			t.Errorf("list with one away: first key = %s, want %s", ring.Keys[0].Fingerprint, old)
		case ring.Keys[0].Primary != 2:
			t.Errorf("list with one away: the first key is primary on %d members, want 2", ring.Keys[0].Primary)
		}

		// It returns without the key that it has missed.
		back := k.start(int(mate.ID()[0]-'a'), 3)
		mustGet(t, back, "p", "text")
		k.sees(k.nodes, "a b c")
		clustertest.Wait(t, "an answer of every member", func() bool {
			ring, err := leader.GossipKeyring(within(t, 10*time.Second))
			return err == nil && len(ring.Warnings) == 0
		})
		refused(leader, gossip.Use, another, lease.Conflict, "is not on "+back.ID()+": install it first")

		for range gossip.MaxKeys - 3 {
			_, more, _ := newGossipKey()
			if _, err := leader.ChangeGossipKeyring(within(t, 10*time.Second), gossip.Install, more); err != nil {
				t.Fatal(err)
			}
		}
		_, more, _ := newGossipKey()
		refused(leader, gossip.Install, more, lease.Uncertain, "it has 8 keys, which is the maximum")

		if ring, err = leader.ChangeGossipKeyring(within(t, 10*time.Second), gossip.Remove, fresh); err != nil { // not the last key
			t.Fatal(err)
		}
		if ring.Keys[0].Fingerprint != old {
			t.Errorf("after a key of the middle was removed: keys = %s, want %s first", counted(ring), old)
		}
		if ring.Keys[0].Primary != 3 {
			t.Errorf("after a key of the middle was removed: the first key is primary on %d members, want 3", ring.Keys[0].Primary)
		}
		if strings.Contains(counted(ring), fresh) {
			t.Errorf("after a key of the middle was removed: keys = %s, want no %s", counted(ring), fresh)
		}
		k.sees(k.nodes, "a b c")
	})
}

// TestT8_KeyringIsTheLeaders: a member accepts gossip keys only from the leader that it follows, whatever a caller claims to be.
func TestT8_KeyringIsTheLeaders(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 3)
		leader := s.WaitLeader()
		ids := others(s.Cluster, leader.ID())
		mustGet(t, leader, "none", "")
		key, _, _ := newGossipKey()
		for _, id := range ids {
			s.Wait("it follows", func() bool { return s.Node(id).LeaderID() == leader.ID() })
		}
		mate := s.Node(ids[0])

		if err := leader.AskKeyring(within(t, 5*time.Second), ids[1], leader.ID(), key); err != nil {
			t.Errorf("the leader: %v", err)
		}

		if err := mate.AskKeyring(within(t, 5*time.Second), ids[1], leader.ID(), key); code(err) != lease.Invalid {
			t.Errorf("another in the leader's name: got %v, want %v", err, lease.Invalid)
		}

		err := mate.AskKeyring(within(t, 5*time.Second), ids[1], mate.ID(), key)
		if code(err) != lease.Unavailable {
			t.Errorf("another in its own name: got %v, want %v", err, lease.Unavailable)
		} else if !strings.Contains(err.Error(), "only the leader can change") {
			t.Errorf("another in its own name: got %q, want it to say that only the leader can change the keys", err)
		}

		if _, err := leader.ChangeGossipKeyring(within(t, 5*time.Second), gossip.Remove, "0a1b2c3d"); code(err) != lease.Conflict {
			t.Errorf("where nobody gossips: got %v, want %v", err, lease.Conflict)
		}
	})
}
