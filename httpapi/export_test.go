package httpapi

import (
	"net/netip"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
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
	methods := map[operation]string{opRead: "GET", opList: "LIST", opWrite: "POST", opDelete: "DELETE", opPatch: "PATCH"}
	var rows []Row
	for _, r := range routes {
		for op := range opCount {
			if r.operation&(1<<op) != 0 {
				rows = append(rows, Row{Path: r.label(), Method: methods[op], Capability: op.capability(), Sudo: r.access == sudo,
					Open: r.access == open, AnyToken: r.access == unlessDenied || r.access == anyToken || r.access == optionalToken,
					Anybody: r.access == optionalToken, Leader: r.where == onLeader, RootOnly: r.rootOnly,
					Opens: r.unwraps, OneLease: r.oneLease != "", OfSelf: r.aboutSelf, Folds: r.lowerCase, Canonical: r.canonical,
					Help: r.help, Pattern: r.path, Local: r.where == thisNode, Streamed: r.stream, Fields: r.input.Fields()})
			}
		}
	}
	return rows
}

// MountRows returns the row of each class of paths below a mount.
func MountRows() map[backend.Class]Row {
	rows := make(map[backend.Class]Row)
	for class, r := range new(engineHandlers).routes().byClass {
		rows[class] = Row{Open: r.access == open, Leader: r.where == onLeader}
	}
	return rows
}

// ItemPaths are the paths of the operations of a batch, except issue.
var ItemPaths = itemPaths

// FillResponseBudget reserves the whole budget until free is called.
func FillResponseBudget(s *Server) (free func()) {
	c := new(call)
	s.pipeline.budget.claim(c, maxNodeResponseBytes)
	return func() { s.pipeline.budget.release(c) }
}

// ResponseBudget returns the bytes of responses in memory, and whether a request waits for budget.
func ResponseBudget(s *Server) (used int64, awaited bool) {
	r := s.pipeline.budget
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.used, r.freed != nil
}

// MaxConns is the maximum number of client connections, which LimitConnections enforces.
const MaxConns = maxConns

// LimitConnections is limitConnections.
var LimitConnections = limitConnections

// These are the limits for failures.
const (
	FailureBurst     = failureBurst
	FailureRate      = int(failureRate)
	FailureAddresses = failureAddresses
	LoginCost        = loginFailureWeight
)

// These are the limits for streams.
const (
	MaxStreams      = maxEventStreams
	ReservedStreams = reservedStreams
	FewStreams      = fewStreams
)

// HoldStreams counts n streams for a holder, as if they were open.
func HoldStreams(s *Server, holder string, n int) error {
	for range n {
		if err := s.pipeline.forward.streams.enter(holder); err != nil {
			return err
		}
	}
	return nil
}

// CountFailure records one failure of an address and reports whether the limit is exceeded.
func CountFailure(s *Server, addr netip.Addr) bool {
	return s.pipeline.authenticate.failures.exceeded(addr, 1)
}

// FailingAddresses returns how many addresses with failures are stored.
func FailingAddresses(s *Server) int {
	f := s.pipeline.authenticate.failures
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.byAddress)
}

// CheckJoinAddress checks an address that this node was asked to join. local means that the caller is on this machine.
func CheckJoinAddress(local bool, addr string) error {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return err
	}
	return leaderQuery{local: local}.check(to.Addr())
}

// HoldProfiling blocks other profiles, as if one were being taken, until done is called.
func HoldProfiling(s *Server) (done func()) {
	s.handlers.profiles.taking.Lock()
	return s.handlers.profiles.taking.Unlock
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
