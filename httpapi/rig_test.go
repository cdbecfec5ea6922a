package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/clusterapi"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// node is a node of a cluster whose consensus the test controls.
type node struct {
	id    string
	world *lessortest.World
	state *fsm.State
	host  *simnet.Host // from which it connects to its peers

	mu        sync.Mutex // guards the fields below
	leader    string
	ready     bool
	term      uint64
	age       time.Duration
	aside     bool   // its disk hangs
	alone     bool   // there is no majority
	silent    string // the leader that does not answer
	apiAddr   string
	peers     map[string]string // addresses by ID
	stepped   int
	removed   []string
	autopilot fsm.Autopilot
	asks      []string
	lost      bool // it has no state
	waiting   string
	obstacle  string
	restored  []string
	refuses   error // the error of a restore; nil if it succeeds
	onReading func()
	snapshots int // the number of snapshots that are open
	sealKeys  []barrier.SealKeyMember
	confirmed []string

	unconfirmed bool          // no leader confirms a read, although there may be a majority
	unreachable bool          // a read cannot connect to the leader
	changed     chan struct{} // closed and replaced by change; nil: the server has to poll
}

func (n *node) ID() string                     { return n.id }
func (n *node) Now() lease.Time                { return n.world.Clock.Now() }
func (n *node) CommitIndex() uint64            { return n.state.Applied() }
func (n *node) AppliedIndex() uint64           { return n.state.Applied() }
func (n *node) UpToLog() bool                  { return true }
func (n *node) IsLeader() bool                 { n.mu.Lock(); defer n.mu.Unlock(); return n.leader == n.id }
func (n *node) Ready() bool                    { n.mu.Lock(); defer n.mu.Unlock(); return n.ready }
func (n *node) Term() uint64                   { n.mu.Lock(); defer n.mu.Unlock(); return n.term }
func (n *node) LeaderID() string               { n.mu.Lock(); defer n.mu.Unlock(); return n.leader }
func (n *node) LeaderAPIAddr() string          { n.mu.Lock(); defer n.mu.Unlock(); return n.apiAddr }
func (n *node) IsSilent(id string) bool        { n.mu.Lock(); defer n.mu.Unlock(); return n.silent == id }
func (n *node) LeaderChanged() <-chan struct{} { n.mu.Lock(); defer n.mu.Unlock(); return n.changed }
func (n *node) StateAge() time.Duration        { n.mu.Lock(); defer n.mu.Unlock(); return n.age }

func (n *node) change(fn func(*node)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fn(n)
	if n.changed != nil {
		close(n.changed)
		n.changed = make(chan struct{})
	}
}

func (n *node) StandsAside() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.aside
}

func (n *node) CouldElect(context.Context) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.alone
}

func (n *node) ReadIndex(ctx context.Context) (lease.Time, error) {
	n.mu.Lock()
	hook, unconfirmed := n.onReading, n.alone || n.unconfirmed
	unreachable := n.unreachable
	n.mu.Unlock()
	if hook != nil {
		hook()
	}
	if unreachable {
		return 0, &lease.Error{Code: lease.Unavailable, Message: lease.ErrNotLeader.Message, Err: lease.ErrUnreachable}
	}
	if unconfirmed {
		return 0, lease.ErrNotLeader
	}
	return n.Now(), ctx.Err()
}

func (n *node) DialPeer(ctx context.Context, id string) (net.Conn, error) {
	n.mu.Lock()
	addr, known := n.peers[id]
	n.mu.Unlock()
	if !known {
		return nil, lease.Errorf(lease.Unavailable, "nobody there")
	}
	return n.host.Dial(ctx, addr)
}

func (n *node) Members() (members.List, error) {
	return members.List{Index: 7, Servers: []members.Member{
		{ID: "n1", Address: "127.0.0.1:8211", Voter: true, Leader: true}, {ID: "n2", Address: "127.0.0.1:8221", Voter: true},
	}}, nil
}

func (n *node) RemovePeer(_ context.Context, id string) error {
	n.change(func(n *node) { n.removed = append(n.removed, id) })
	return nil
}

func (n *node) HAStatus(context.Context) ([]client.HANode, error) {
	echo := time.Unix(1700000000, 0).UTC()
	return []client.HANode{
		{Hostname: "n1", NodeID: "n1", APIAddress: "http://n1:8200", ClusterAddress: "127.0.0.1:8211", ActiveNode: true, Version: "1.2.3",
			Role: "leader", Answered: true, Term: 3, AppliedIndex: 9, LastContact: "0s"},
		{Hostname: "n2", NodeID: "n2", APIAddress: "http://n2:8200", ClusterAddress: "127.0.0.1:8221", LastEcho: &echo, EchoMillis: 1,
			Version: "1.2.3", Role: "non-voter", Answered: true, Term: 3, AppliedIndex: 7, Lag: 2, LastContact: "20ms"},
	}, nil
}

func (n *node) Autopilot() (client.AutopilotState, error) {
	return client.AutopilotState{Healthy: true, FailureTolerance: 1, Leader: "n1", Voters: []string{"n1"}, NonVoters: []string{},
		Servers: map[string]client.AutopilotServer{"n1": {ID: "n1", Name: "n1", Healthy: true, Status: "leader", LastContact: "0s",
			NodeStatus: "alive", NodeType: "voter", StableSince: time.Unix(1700000000, 0).UTC()}}}, nil
}

func (n *node) AutopilotSettings() fsm.Autopilot {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.autopilot.Set {
		return n.autopilot
	}
	return fsm.Autopilot{DeadServerLastContact: 24 * time.Hour, LastContact: 2 * time.Second, MaxTrailingLogs: 250, MinQuorum: 3,
		Stabilization: 10 * time.Second}
}

func (n *node) SetAutopilot(_ context.Context, a fsm.Autopilot) error {
	a.Set = true
	n.change(func(n *node) { n.autopilot = a })
	return nil
}

func (n *node) CreateJoinToken(_ context.Context, id string, ttl time.Duration) (members.JoinToken, error) {
	if ttl == 0 {
		ttl = 10 * time.Minute
	}
	return members.JoinToken{NodeID: id, Token: "join.secret", Expires: n.Now().Add(ttl)}, nil
}

func (n *node) GossipKeyring(context.Context) (clusterapi.GossipKeyring, error) {
	return clusterapi.GossipKeyring{Keys: client.GossipKeyring{Members: 3, Keys: []client.GossipKey{
		{Fingerprint: "0a1b2c3d", Members: 3, PrimaryMembers: 3}, {Fingerprint: "4e5f6071", Members: 2}}},
		Warnings: []string{"n3: the node does not answer"}}, nil
}

func (n *node) ChangeGossipKeyring(_ context.Context, step, key string) (clusterapi.GossipKeyring, error) {
	if step == "remove" {
		return clusterapi.GossipKeyring{}, lease.Errorf(lease.Conflict, "the key %s is the primary key of n1: use another first", key)
	}
	return clusterapi.GossipKeyring{Keys: client.GossipKeyring{Members: 3, Keys: []client.GossipKey{
		{Fingerprint: "0a1b2c3d", Members: 3, PrimaryMembers: 3}}}}, nil
}

func (n *node) SealKeyMembers(context.Context) ([]barrier.SealKeyMember, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.sealKeys, nil
}

func (n *node) Diagnose(context.Context) client.Diagnosis {
	return client.Diagnosis{Restart: client.Verdict{Answer: client.AnswerYes}}
}

func (n *node) Debug(context.Context) client.DebugReport {
	return client.DebugReport{Files: map[string]string{"members.json": "[]"}}
}

func (n *node) HasState() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.lost
}

func (n *node) Waiting() string { n.mu.Lock(); defer n.mu.Unlock(); return n.waiting }

func (n *node) Obstacle() string { n.mu.Lock(); defer n.mu.Unlock(); return n.obstacle }

func (n *node) AskToJoin(addr string) error {
	n.change(func(n *node) { n.asks = append(n.asks, addr) })
	return nil
}

func (n *node) StepDown(context.Context) error {
	n.change(func(n *node) { n.stepped++ })
	return nil
}

// rig is a leader with its server. Tests create it inside a synctest bubble, so that no timeout or rate limit of the server depends on
// the speed of the machine. Log time is separate: it stands still until the test moves Clock.
type rig struct {
	*lessortest.World
	t      testing.TB
	node   *node
	server *httpapi.Server
	audits map[string]*audit.Log // by node

	followers []*node
	network   *simnet.Network
	dialer    *dialtest.Dialer // the dialer for the servers that are made from now on
	collector collector

	vaultStatusCodes bool   // Config.VaultStatusCodes for the servers that are made from now on
	memoryLimit      uint64 // Config.MemoryLimit for those servers

	auditStep, auditAhead atomic.Int64 // see auditNow
}

func newRig(t testing.TB) *rig { return newRigWith(t, lessortest.Options{}) }

func newRigWith(t testing.TB, o lessortest.Options) *rig {
	t.Helper()
	w := lessortest.NewWith(t, o)
	n := &node{id: "n1", world: w, state: w.State, leader: "n1", ready: true, term: 1, apiAddr: "http://n1:8200"}
	r := &rig{World: w, t: t, dialer: dialtest.New(t), node: n, audits: map[string]*audit.Log{}}
	r.network = simnet.New(1)
	r.server = r.serverOf(n, w.Core)
	return r
}

// auditNow is the clock of audit devices. Each reading moves it ahead by auditStep, in nanoseconds.
func (r *rig) auditNow() time.Time {
	return time.Now().Add(time.Duration(r.auditAhead.Add(r.auditStep.Load())))
}

// newServer returns a server for a node, with the core of the node's world. It logs nothing, has no audit log, and has no dialer for
// other clusters. edit may change that.
func newServer(n *node, edit ...func(*httpapi.Config)) *httpapi.Server {
	cfg := httpapi.Config{
		Node:     n,
		Operator: n,
		State:    n.state,
		Core:     n.world.Core,
		Now:      time.Now,
		Log:      slog.New(slog.DiscardHandler),
		Version:  "1.2.3",
	}
	for _, e := range edit {
		e(&cfg)
	}
	return httpapi.New(cfg)
}

// serverOf returns a server with an audit log, which it puts into r.audits, and with the rig's dialer.
func (r *rig) serverOf(n *node, l *core.Core) *httpapi.Server {
	log := audit.New(audit.Config{Node: n.id, Dialer: &r.collector, Now: r.auditNow, Log: slog.New(slog.DiscardHandler)})
	r.audits[n.id] = log
	r.t.Cleanup(func() { log.Close() })
	r.t.Cleanup(r.collector.stop) // first, or a write that hangs would delay Close
	return newServer(n, func(cfg *httpapi.Config) {
		cfg.Core = l
		cfg.Audit = log
		cfg.Dialer = r.dialer
		cfg.Inspector = n
		cfg.VaultStatusCodes = r.vaultStatusCodes
		cfg.MemoryLimit = r.memoryLimit
	})
}

// reply is a response with its decoded body.
type reply struct {
	status int
	header http.Header
	text   string
	body   map[string]any
}

func (a reply) errors() []string {
	list, _ := a.body["errors"].([]any)
	texts := make([]string, 0, len(list))
	for _, e := range list {
		texts = append(texts, e.(string))
	}
	return texts
}

// withoutHint returns the text of the body without the hint, which differs with the form of a request.
func (a reply) withoutHint() string {
	before, _, hinted := strings.Cut(a.text, `,"hint":"`)
	if !hinted {
		return a.text
	}
	return before + "}\n"
}

func (a reply) data() map[string]any {
	d, _ := a.body["data"].(map[string]any)
	return d
}

func (a reply) str(name string) string {
	s, _ := a.body[name].(string)
	return s
}

// call makes a request. token and body may be empty; edit may change headers.
func (r *rig) call(method, path, token, body string, edit ...func(*http.Request)) reply {
	r.t.Helper()
	return ask(r.t, r.server.Handler(), method, path, token, body, edit...)
}

// root is call with the root token.
func (r *rig) root(method, path, body string, edit ...func(*http.Request)) reply {
	r.t.Helper()
	return r.call(method, path, lessortest.RootToken, body, edit...)
}

func ask(t testing.TB, h http.Handler, method, path, token, body string, edit ...func(*http.Request)) reply {
	t.Helper()
	var from io.Reader
	if body != "" {
		from = strings.NewReader(body)
	}
	req := httptest.NewRequest(method, "/v1/"+path, from)
	if token != "" {
		req.Header.Set("X-Vault-Token", token)
	}
	req.Header.Set("Last-Event-ID", "none") // or a stream of events would never end
	for _, e := range edit {
		e(req)
	}

	rec := httptest.NewRecorder()
	h.ServeHTTP(rec, req)
	a := reply{status: rec.Code, header: rec.Result().Header, text: rec.Body.String()}

	large := largeResponse{rec.Code, rec.Header().Get("Content-Type"), a.text}
	if body, same := checked.Load(large); same {
		a.body = body.(map[string]any)
		return a
	}

	if rec.Body.Len() > 0 && strings.HasPrefix(rec.Header().Get("Content-Type"), "application/json") {
		dec := json.NewDecoder(bytes.NewReader(rec.Body.Bytes()))
		dec.UseNumber()
		if err := dec.Decode(&a.body); err != nil {
			t.Fatalf("%s %s: the body is no JSON: %v\n%s", method, path, err, a.text)
		}
	}

	checkResponse(t, req, a)
	if len(a.text) > 1<<17 && !t.Failed() {
		checked.Store(large, a.body)
	}
	return a
}

// largeResponse is a response such as the API's document, which the tests get hundreds of times. To decode and check it takes long with
// the race detector, so that is done once.
type largeResponse struct {
	status            int
	contentType, text string
}

var checked sync.Map // decoded bodies by largeResponse; nobody may change them

func header(name, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

// policyToken writes a policy and returns a token that has only this policy.
func (r *rig) policyToken(name, text string) string {
	r.t.Helper()
	if err := r.Policies.Put(context.Background(), "", name, text); err != nil {
		r.t.Fatal(err)
	}
	return r.NewToken(r.Root(), tokens.Request{Policies: []string{name}, NoDefaultPolicy: true, TTL: time.Hour}).Bearer
}

// issue creates a lease with the lease engine for a token.
func (r *rig) issue(path, token, body string) string {
	r.t.Helper()
	a := r.call("POST", path, token, body)
	if a.status != http.StatusOK {
		r.t.Fatalf("issue at %s: got %d %s, want 200", path, a.status, a.text)
	}
	if a.str("lease_id") == "" {
		r.t.Fatalf("issue at %s: got %s, want a lease_id", path, a.text)
	}
	return a.str("lease_id")
}

// namespace creates a child namespace.
func (r *rig) namespace(id, path string) {
	r.t.Helper()
	if _, err := r.Proposer.Propose(context.Background(), &command.PutNamespace{Id: id, Path: path}); err != nil {
		r.t.Fatal(err)
	}
}

func want(t testing.TB, what string, got reply, status int, errs ...string) {
	t.Helper()
	if got.status != status {
		t.Errorf("%s: got status %d, want %d: %s", what, got.status, status, got.text)
		return
	}
	for i, e := range errs {
		if list := got.errors(); i >= len(list) || list[i] != e {
			t.Errorf("%s: got errors %q, want %q", what, list, errs)
			return
		}
	}
}
