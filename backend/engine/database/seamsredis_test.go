//go:build integration

package database_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// behindSentinel returns a mount without persistence, whose role app issues users at one node.
func behindSentinel(t *testing.T) *statics {
	sentinel, nodes := dbtest.StartSentinel(t, 0)
	s := &statics{t: t, kind: "redis", engine: newEngine(t), nodes: nodes}
	s.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{s.engine}})
	s.mount = s.Enable("db", "database", lease.MountConfig{})
	config := s.connection(fields{"sentinels": sentinel.Addr, "sentinel_master_name": dbtest.PrimaryName,
		"allowed_networks": "127.0.0.0/8"})
	delete(config, "nodes")
	s.write("config/main", config)
	s.write("roles/app", fields{"db_name": "main", "creation_statements": "~app:* +@read"})
	return s
}

// compareUsers runs one round of the comparison between leases and nodes.
func (s *statics) compareUsers() error {
	_, err := s.Router.Jobs()[0].Run(s.t.Context(), s.mount, func() error { return nil })
	return err
}

// wantRepairedRenewedAndRevoked takes a lease from before a restore, whose user a node lacks, through the rest of its life.
func (s *statics) wantRepairedRenewedAndRevoked(l leased) {
	s.t.Helper()
	wantPart(s.t, fmt.Sprint(s.compareUsers()), "leasehold write -f db/repair/main")
	s.wantWorks(l.shown, false)
	s.write("repair/main", nil)
	_ = s.compareUsers() // a rule with a quote is reported for as long as its lease lives
	s.wantWorks(l.shown, true)
	_, _, err := s.Lessor.Renew(s.t.Context(), replica.Progress{}, "", l.id, 0)
	must(s.t, err)
	s.revokeLease(l)
	must(s.t, s.compareUsers())
}

func (s *statics) rotateRoot(times int) {
	s.t.Helper()
	for range times {
		s.write("rotate-root/main", nil)
	}
}

// The restore takes back the setting that had made rotations safe.
func TestARestoredConnectionStillReplacesASavedPassword(t *testing.T) {
	s := behindSentinel(t)
	s.rotateRoot(1)
	s.nodes[0].Do("CONFIG", "REWRITE") // as at a failover
	s.rotateRoot(3)
	l := s.lease("app")
	restore := s.clusterSnapshot()
	s.write("config/main", fields{"persistence": "rewrite", "verify_connection": false}) // a check would save the users
	restore()

	s.rotateRoot(1)
	must(t, s.compareUsers())
	s.wantWorks(l.shown, true)
	s.nodes[0].Restart()

	// The node has saved the user along with the password, and must still let the account in.
	s.wantWorks(l.shown, true)
	s.revokeLease(l)
	s.wantWorks(l.shown, false)
}

// The node has a password that the restore has lost, until a restart brings back the saved one.
func TestRotationsThatARestoreHasLostDoNotCostTheSavedPassword(t *testing.T) {
	s := behindSentinel(t)
	s.rotateRoot(1)
	s.nodes[0].Do("CONFIG", "REWRITE")
	l := s.lease("app")
	restore := s.clusterSnapshot()
	s.rotateRoot(3)
	restore()

	for range 5 { // more than there are candidates
		wantError(t, s.try("rotate-root/main", nil), lease.Upstream)
	}
	s.wantWorks(l.shown, true)
	s.nodes[0].Restart()
	s.rotateRoot(4)
	s.nodes[0].Restart()
	s.wantRepairedRenewedAndRevoked(l)
}

// The restore brings back a role with a quote, and its lease, after the operator had cleaned up both.
func TestARestoredRoleWithAQuoteIssuesNothingAndKeepsItsLeases(t *testing.T) {
	s := newStatics(t, "redis")
	s.write("roles/app", fields{"db_name": "main", "creation_statements": `["~men's:*", "+@read"]`})
	kept, revoked := s.lease("app"), s.lease("app")
	s.write("config/main", fields{"persistence": "rewrite"})
	restore := s.clusterSnapshot()
	s.write("roles/app", fields{"creation_statements": "~men?s:* +@read"})
	s.revokeLease(revoked)
	lost := s.lease("app")
	restore()

	_, err := s.tryLease("app")
	wantError(t, err, lease.Invalid, "has a quote")
	wantPart(t, fmt.Sprint(s.compareUsers()), "has a quote")
	s.wantWorks(kept.shown, true)
	s.wantWorks(revoked.shown, false)
	s.wantWorks(lost.shown, false)

	s.revokeLease(revoked)
	for _, n := range s.nodes {
		n.Do("ACL", "DELUSER", kept.username)
	}
	s.wantRepairedRenewedAndRevoked(kept)
	for _, n := range s.nodes {
		n.Restart() // fails if a quote is left in its file
	}
	s.wantWorks(kept.shown, false)
}
