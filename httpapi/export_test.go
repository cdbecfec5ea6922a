package httpapi

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/policy"
)

// Row is a row of the route table for tests.
type Row struct {
	Path       string
	Method     string
	Capability policy.Capability
	Sudo, Open bool
	AnyToken   bool
	Anybody    bool
	Leader     bool
	RootOnly   bool
	Opens      bool
	OneLease   bool
	Folds      bool
	OfSelf     bool
	Canonical  string
	Help       string
	Pattern    string // the path with its name in braces
	Local      bool   // it is about the node that is asked
	Streamed   bool   // its body has no limit
	Fields     []field.Field
}

// Rows returns the table, one row per method.
func Rows() []Row {
	methods := map[route.Operation]string{route.OpRead: "GET", route.OpList: "LIST", route.OpWrite: "POST", route.OpDelete: "DELETE",
		route.OpPatch: "PATCH"}
	var rows []Row
	for _, r := range routes {
		for op := range route.OpCount {
			if r.Operation&(1<<op) != 0 {
				rows = append(rows, Row{Path: r.label(), Method: methods[op], Capability: op.Capability(), Sudo: r.Access == route.Sudo,
					Open:     r.Access == route.Open,
					AnyToken: r.Access == route.UnlessDenied || r.Access == route.AnyToken || r.Access == route.OptionalToken,
					Anybody:  r.Access == route.OptionalToken, Leader: r.Where == route.OnLeader, RootOnly: r.RootOnly,
					Opens: r.Unwraps, OneLease: r.OneLease != "", OfSelf: r.AboutSelf, Folds: r.LowerCase, Canonical: r.Canonical,
					Help: r.Help, Pattern: r.Path, Local: r.Where == route.ThisNode, Streamed: r.Stream, Fields: r.Input.Fields()})
			}
		}
	}
	return rows
}

// MountRows returns the row of each class of paths below a mount.
func MountRows() map[backend.Class]Row {
	rows := make(map[backend.Class]Row)
	for class, r := range new(handlers).mounts.EngineRoutes().ByClass {
		rows[class] = Row{Open: r.Access == route.Open, Leader: r.Where == route.OnLeader}
	}
	return rows
}

// ItemPaths are the paths of the operations of a batch, except issue.
var ItemPaths = itemPaths

// callsOf returns the owner of the calls with a valid token in a tenant, which is "" for the root namespace.
func callsOf(tenant string) fair.Owner {
	return fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: tenant}}
}

// FillResponseBudget reserves the whole budget for a tenant until free is called.
func FillResponseBudget(s *Server, tenant string) (free func()) {
	// Neither of the tenant's accounts may have room left, not even in the reserve.
	bytes := s.pipeline.budget.bytes
	calls, issuances := bytes.Empty(callsOf(tenant)), bytes.Empty(callsOf(tenant).Issuing())
	calls.Adjust(maxNodeResponseBytes / 2)
	issuances.Adjust(maxNodeResponseBytes / 2)
	return func() {
		calls.Release()
		issuances.Release()
	}
}

// ResponseBudget returns the bytes of responses in memory.
func ResponseBudget(s *Server) int64 { return s.pipeline.budget.bytes.Used() }

// BodyBudget returns the bytes that requests hold for their bodies, and for the work on them.
func BodyBudget(s *Server) int64 {
	r := s.pipeline.bodies
	return r.work.Used() + r.held.Used() + r.heldByIssuances.Used() + r.queued.Used()
}

// InFlight returns the bytes that all requests hold of the node's budget.
func InFlight(s *Server) int64 {
	r, t := s.pipeline.running, s.pipeline.targetCalls
	return r.uncounted.Load() + r.limit.Used() + BodyBudget(s) + ResponseBudget(s) + t.served.Used() + t.forwarded.Used()
}

// WaiterMemory is what a call is charged while it waits for a lock.
const WaiterMemory = waiterMemory

// UncountedMemory is what running calls take before their limit counts them.
const UncountedMemory = uncountedMemory

// These say how a crowded node accepts connections.
const (
	MaxUnanswered  = maxUnanswered
	UnansweredTime = unansweredTime
)

// FillWaitsForLocks takes all the waits for locks that a tenant can have by itself.
func FillWaitsForLocks(s *Server, tenant string) {
	s.pipeline.waiting.limit.TryAcquire(callsOf(tenant).Issuing(), maxWaiting)
}

// FillForwarding takes all the slots for forwarding that a tenant can have by itself, until free is called.
func FillForwarding(s *Server, tenant string) (free func()) {
	sharing := s.pipeline.forward.sharing.TryAcquire(callsOf(tenant), maxSharing)
	alone := s.pipeline.forward.alone.TryAcquire(callsOf(tenant), maxPeers)
	return func() {
		sharing.Release()
		alone.Release()
	}
}

// MaxBuilding returns how many large responses a node builds at a time.
func MaxBuilding(s *Server) int64 { return s.pipeline.budget.building.Size() }

// HoldBuilding takes turns for large responses for a tenant, until free is called.
func HoldBuilding(s *Server, tenant string, turns int64) (free func()) {
	return s.pipeline.budget.building.TryAcquire(callsOf(tenant), turns).Release
}

// HoldCPUTurns takes all the turns for decoding that a tenant can have by itself, until free is called.
func HoldCPUTurns(s *Server, tenant string) (free func()) {
	turns := s.pipeline.budget.cpu.limit
	return turns.TryAcquire(callsOf(tenant), turns.Size()).Release
}

// FillTargetCalls takes all the calls to targets that the issuances of a tenant can have by themselves.
func FillTargetCalls(s *Server, tenant string) {
	t := s.pipeline.targetCalls
	t.served.Empty(callsOf(tenant).Issuing()).Adjust(maxServed * waiterMemory)
	t.forwarded.Empty(callsOf(tenant).Issuing()).Adjust(maxForwarded * waiterMemory)
}

// HoldTargetCalls takes all the calls to targets that the leader has for one account, apart from the reserve, until free is called.
func HoldTargetCalls(s *Server, tenant string) (free func()) {
	share := s.pipeline.targetCalls.served.Empty(callsOf(tenant))
	share.Adjust(maxServed * waiterMemory)
	return share.Release
}

// ItemSize is the size of an item of a batch without what it points to, and ItemMemory what the budget counts for it.
const (
	ItemSize   = unsafe.Sizeof(batchItem{})
	ItemMemory = itemMemory
)

// MaxConns is the maximum number of client connections, which LimitConnections enforces.
const MaxConns = maxConns

// LimitConnections returns the listener with which a server takes the connections of clients.
func LimitConnections(l net.Listener) net.Listener {
	return newClientListener(l, newConnBudget(0), time.Now)
}

// These are the limits for streams.
const (
	MaxStreams      = maxEventStreams
	ReservedStreams = reservedStreams
	FewStreams      = fewStreams
)

// HoldStreams counts n streams for a holder in a tenant, as if they were open.
func HoldStreams(s *Server, tenant, holder string, n int) error {
	for range n {
		if _, err := s.pipeline.forward.streams.enter(callsOf(tenant), holder); err != nil {
			return err
		}
	}
	return nil
}

// HoldProfiling blocks other profiles until done is called. It has the handler accept a request for one, whose response never begins.
func HoldProfiling(s *Server) (done func()) {
	ep, captured := s.pipeline.locate.router.find(route.PprofPath + "/profile")
	c := &call{resource: resource{route: ep.rows[route.OpRead], captured: captured}}
	if _, err := c.route.Serve(c.forHandler()); err != nil {
		panic(err)
	}
	return c.end
}

// Spec returns the OpenAPI document of the table.
func Spec() ([]byte, error) { return specOf(routes)() }

var specRouter = sync.OnceValue(func() *router { return newRouter(routes) })

// SpecPath returns the path in the OpenAPI document for a path without namespace; "" if the table has no row for it.
func SpecPath(path string) string {
	ep, _ := specRouter().find(strings.Trim(path, "/"))
	if ep == nil {
		return ""
	}
	return "/" + ep.path
}

// EncodeData encodes a response with some data. It returns the data that the response has afterwards, and its text.
func EncodeData(t *testing.T, data any) (kept any, text []byte) {
	resp := response{Response: route.Response{Data: data}}
	if err := resp.encode(); err != nil {
		t.Fatal(err)
	}
	return resp.Data, resp.encoded
}
