//go:build integration

package database_test

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// leftover returns a session whose login has been dropped, like one whose lease was removed by force.
func (s *statics) leftover() (alive func() bool) {
	l := s.lease("app")
	alive = s.open(l.shown)
	s.srv.Exec(s.t, "DROP USER '"+l.username+"'@'%'")
	return alive
}

func TestANewClusterEndsNoLeftoverSessionOfTheOldOne(t *testing.T) {
	for name, plain := range map[string]bool{"names with dashes": false, "plain names": true} {
		t.Run(name, func(t *testing.T) {
			old, fresh := newStatics(t, "mariadb"), newStatics(t, "mariadb")
			for _, s := range []*statics{old, fresh} {
				s.write("config/main", fields{"plain_usernames": plain})
				s.write("roles/app", fields{"db_name": "main", "creation_statements": creation["mariadb"]})
			}
			oldLeftover, ownLeftover, oldLease := old.leftover(), fresh.leftover(), old.lease("app")
			oldSession := old.open(oldLease.shown)

			fresh.revokeLease(fresh.lease("app"))
			eventually(t, "the end of the new cluster's own leftover", func() bool { return !ownLeftover() })
			switch leftover, living := oldLeftover(), oldSession(); {
			case !leftover:
				t.Fatalf("the old cluster's leftover was ended; the session of its lease is open: %v", living)
			case !living:
				t.Fatal("the session of the old cluster's lease was ended")
			}

			old.revokeLease(oldLease)
			eventually(t, "the end of the old cluster's leftover", func() bool { return !oldLeftover() })
		})
	}
}

// The login is gone when the watch for its sessions begins. The end of the call's context stands for a lost leadership, and for a
// timeout during a pause of the process.
func TestADropThatIsAbandonedLeavesItsWaitToTheNextLeader(t *testing.T) {
	p := newPrograms(t, dbtest.StartMariaDBWith(t, "--performance-schema=OFF"))
	l := p.issue("app")
	hidden := p.call(t, l.name, l.password, "CALL plain()")

	ctx, abandon := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() { first <- l.destroy(ctx) }()
	eventually(t, "the drop of the login", func() bool { return len(living(t, p.kind, p.srv, l.name)) == 0 })
	abandon()
	if err := <-first; err == nil {
		t.Error("the abandoned drop reports a success")
	}

	p.engine = newEngine(t)
	l.wantDropToWait(t, "session "+hidden.id)
	p.openGate(t)
	hidden.wait()
	l.wantCleanDrop(t)
	hidden.wantEnded(t, true)
}
