//go:build integration

package database_test

import (
	"bytes"
	"crypto/rand"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

// leased is a login with its lease.
type leased struct {
	shown
	id string
}

func (s *statics) tryLease(role string) (leased, error) {
	got, err := s.Lessor.Issue(s.t.Context(), s.Request(s.mount, backend.Read, "creds/"+role))
	if err != nil {
		return leased{}, err
	}
	return leased{shown{username: got.Data["username"].(string), password: got.Data["password"].(string)}, got.Lease.ID}, nil
}

func (s *statics) lease(role string) leased {
	s.t.Helper()
	l, err := s.tryLease(role)
	must(s.t, err)
	return l
}

// revokeLease checks that the first attempt destroys the login.
func (s *statics) revokeLease(l leased) {
	s.t.Helper()
	_, err := s.RevokeLease(s.t.Context(), "", l.id, false)
	must(s.t, err)
	s.Settle()
	if left := s.Lease(l.id); left != nil {
		s.t.Fatalf("%s is not revoked: %+v", l.id, left.Ending)
	}
	s.wantWorks(l.shown, false)
}

// clusterSnapshot returns a function that restores the whole state as it is now in the same cluster, and releases the hold.
func (s *statics) clusterSnapshot() (restore func()) {
	var packed bytes.Buffer
	must(s.t, s.State.Snapshot().Pack(&packed))
	return func() {
		id, epoch := rand.Text(), s.Proposer.Term()
		for _, cmd := range []fsm.Command{
			&command.StageRestore{Restore: id, Epoch: epoch, Data: packed.Bytes()},
			&command.CommitRestore{Restore: id, Epoch: epoch, Parts: 1},
		} {
			_, err := s.Proposer.Propose(s.t.Context(), cmd)
			must(s.t, err)
		}
		must(s.t, s.Lessor.ReleaseHold(s.t.Context(), ""))
	}
}
