package cluster

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/hclogger"
)

// raftRig runs the raft library as node n1, with the product's settings but without a Node. The test plays the other members.
type raftRig struct {
	*raft.Raft
	t      *testing.T
	store  *observedStore
	logs   raft.LogStore        // in front of store
	stable raft.StableStore     // the same
	others *raft.InmemTransport // sends their requests; receives those to n2
}

// observedStore calls its hooks before each write.
type observedStore struct {
	*raft.InmemStore
	onSet    func(key string)
	onAppend func([]*raft.Log)
}

func (s *observedStore) Set(key, value []byte) error {
	s.onSet(string(key))
	return s.InmemStore.Set(key, value)
}

func (s *observedStore) SetUint64(key []byte, value uint64) error {
	s.onSet(string(key))
	return s.InmemStore.SetUint64(key, value)
}

func (s *observedStore) StoreLogs(entries []*raft.Log) error {
	s.onAppend(entries)
	return s.InmemStore.StoreLogs(entries)
}

// withRaft runs a test in virtual time, with a rig that has yet to be started.
func withRaft(t *testing.T, test func(*testing.T, *raftRig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		store := &observedStore{raft.NewInmemStore(), func(string) {}, func([]*raft.Log) {}}
		test(t, &raftRig{t: t, store: store, logs: store, stable: store})
	})
}

// start starts raft in term 1, with the membership as its only entry. A member's address is its ID.
func (r *raftRig) start(voters ...string) {
	r.t.Helper()
	var members raft.Configuration
	for _, id := range voters {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	_, own := raft.NewInmemTransport("n1")
	_, r.others = raft.NewInmemTransport("n2")
	own.Connect("n2", r.others)
	r.others.Connect("n1", own)
	rc := Config{NodeID: "n1"}.withDefaults().raftConfig(hclogger.New(slog.New(slog.DiscardHandler), "raft"))
	snapshots := raft.NewInmemSnapshotStore()
	r.must(raft.BootstrapCluster(rc, r.store.InmemStore, r.store.InmemStore, snapshots, own, members))
	var err error
	r.Raft, err = raft.NewRaft(rc, &raft.MockFSM{}, r.logs, r.stable, snapshots, own)
	r.must(err)
	r.t.Cleanup(func() { r.must(r.Shutdown().Error()) })
	synctest.Wait()
}

// getsElected lets several elections pass, and reports whether raft leads then.
func (r *raftRig) getsElected() bool {
	time.Sleep(10 * r.ReloadableConfig().ElectionTimeout)
	synctest.Wait()
	return r.State() == raft.Leader
}

// startAsLeader starts raft as the only voter.
func (r *raftRig) startAsLeader() {
	r.t.Helper()
	r.start("n1")
	if !r.getsElected() {
		r.t.Fatal("the only voter was not elected")
	}
}

func headerOf(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// voteRequest returns the request of a candidate for term 2 whose log is ahead.
func voteRequest(id string) *raft.RequestVoteRequest {
	return &raft.RequestVoteRequest{RPCHeader: headerOf(id), Term: 2, LastLogIndex: 5, LastLogTerm: 1}
}

func (r *raftRig) grants(req *raft.RequestVoteRequest) bool {
	r.t.Helper()
	var resp raft.RequestVoteResponse
	r.must(r.others.RequestVote("n1", "n1", req, &resp))
	return resp.Granted
}

// accepts reports whether raft accepts entries, which follow entry 1, from n2 as the leader of a term.
func (r *raftRig) accepts(term uint64, entries ...*raft.Log) bool {
	r.t.Helper()
	req := &raft.AppendEntriesRequest{RPCHeader: headerOf("n2"), Term: term, PrevLogEntry: 1, PrevLogTerm: 1, Entries: entries}
	var resp raft.AppendEntriesResponse
	r.must(r.others.AppendEntries("n1", "n1", req, &resp))
	return resp.Success
}

// sent returns the next request that raft has sent to n2 by now, nil if there is none.
func (r *raftRig) sent() any {
	synctest.Wait()
	select {
	case rpc := <-r.others.Consumer():
		return rpc.Command
	default:
		return nil
	}
}

func (r *raftRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}
