package static

import (
	"context"

	"github.com/leasehold/leasehold/internal/lease"
)

// family is what a staticRun does differently at an SQL server, which stores its accounts, and at Redis nodes, each of which may fail or
// forget them.
type family interface {
	strategy() *strategy

	// These carry out the actions of the same names: they make the former password invalid.
	closeAccount(ctx context.Context) error
	discardPassword(ctx context.Context) error
	// noteOverlapEnd is called once the server has confirmed that.
	noteOverlapEnd(ctx context.Context)

	// serverChangedSince reports whether the role's connection is known to lead to another run of a server than it did at a time.
	serverChangedSince(ctx context.Context, since lease.Time) (bool, error)
	// isDisabled reports whether the server says that an account is disabled.
	isDisabled(ctx context.Context, username string) bool
}

// strategy is what plan knows about a family.
type strategy struct {
	// addsPasswords means that a new password never takes one away, even without an overlap. If it did, a change that reaches only some
	// nodes would leave no password that works at all of them. The old password is discarded afterwards, in the phase overlapOver.
	addsPasswords bool
	// polled means that checkStaticUsers tries the passwords of enforced roles every second, and repairs them.
	polled bool
}

// familyOf returns the family of a run's pool.
func (rs *Roles) familyOf(s *staticRun) family {
	if s.pool.Nodes != nil {
		return atNodes{s}
	}
	return atSQLServer{staticRun: s, runHistory: rs.runHistory}
}

// atSQLServer is the family of a run whose pool leads to an SQL server.
type atSQLServer struct {
	*staticRun
	runHistory RunHistory
}

func (atSQLServer) strategy() *strategy                         { return &strategy{} }
func (s atSQLServer) closeAccount(ctx context.Context) error    { return s.closeFormerAccount(ctx) }
func (s atSQLServer) discardPassword(ctx context.Context) error { return s.discardSecondPassword(ctx) }

func (s atSQLServer) isDisabled(ctx context.Context, username string) bool {
	return isDisabled(ctx, s.pool.SQL, username)
}

// atNodes is the family of a run whose pool leads to Redis nodes.
type atNodes struct{ *staticRun }

func (atNodes) strategy() *strategy                         { return &strategy{addsPasswords: true, polled: true} }
func (s atNodes) closeAccount(ctx context.Context) error    { return s.endOverlapAtNodes(ctx) }
func (s atNodes) discardPassword(ctx context.Context) error { return s.endOverlapAtNodes(ctx) }

// noteOverlapEnd records nothing, since checkStaticUsers removes a former password that a node gets back.
func (atNodes) noteOverlapEnd(context.Context) {}

// serverChangedSince reports false, since nodes have no runs.
func (atNodes) serverChangedSince(context.Context, lease.Time) (bool, error) { return false, nil }

// isDisabled reports false, since the nodes do not tell a disabled user from a wrong password.
func (atNodes) isDisabled(context.Context, string) bool { return false }
