//go:build integration

package database_test

import (
	"context"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// newSynchronous returns a primary whose commits wait for its standby. The connection leads through a proxy.
func newSynchronous(t *testing.T) (*replicated, *dbtest.Proxy) {
	t.Parallel() // it has its own servers
	r := newReplicated(t, "postgres")
	r.srv.Exec(t, "ALTER ROLE leasehold SET synchronous_commit = on") // the unfriendly defaults have it off
	proxy := dbtest.StartProxy(t, r.srv.Addr)
	r.connect(proxy.Addr, fields{"username": "leasehold", "password": "change-me-by-rotate-root"})
	r.role("app", nil)

	r.srv.Exec(t, "ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()")
	eventually(t, "a synchronous standby", func() bool {
		return slices.Contains(r.srv.Column(t, "SELECT sync_state FROM pg_stat_replication"), "sync")
	})
	return r, proxy
}

// interruptCommit makes a call, and cancels it once it waits for the standby. It returns when the server has ended that wait.
func (r *replicated) interruptCommit(t *testing.T, call func(context.Context) error) {
	t.Helper()
	waits := func() bool {
		return len(r.srv.Column(t, "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'")) > 0
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- call(ctx) }()
	eventually(t, "a commit that waits for the standby", func() bool { return waits() || len(result) > 0 })

	cancel()
	if err := <-result; err == nil {
		t.Fatal("the call has succeeded without the standby")
	}
	eventually(t, "the end of the wait", func() bool { return !waits() })
}

// PostgreSQL keeps a commit whose wait for the standby was interrupted, so the next attempt finds no login.
func TestADropIsNotConfirmedUntilTheSynchronousStandbyHasIt(t *testing.T) {
	for name, drop := range map[string]func(context.Context, *login) error{
		"a drop": func(ctx context.Context, l *login) error { return l.destroy(ctx) },
		"a bulk drop": func(ctx context.Context, l *login) (err error) {
			// On a busy machine, a batch may run into its time limits before its commit.
			for ctx.Err() == nil {
				_, err = l.destroyBatch(ctx, l)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := newSynchronous(t)
			earlier, l := r.issue("app"), r.issue("app")
			r.disable(earlier, l)
			r.wantBulkDrop(t, 1, earlier) // so that the pool expects absent logins
			must(t, r.replica.Stop())

			r.interruptCommit(t, func(ctx context.Context) error { return drop(ctx, l) })
			l.wantLiving(false)
			r.interruptCommit(t, l.destroy)

			must(t, r.replica.Start())
			must(t, l.destroy(t.Context()))
			if left := r.srv.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'leasehold_%'"); len(left) > 0 {
				t.Errorf("the confirmation has left %q", left)
			}
		})
	}
}

func TestABulkDropThatAFailoverLosesIsRepeated(t *testing.T) {
	r, proxy := newSynchronous(t)
	logins := r.issueMany(3)
	r.disable(logins...)
	must(t, r.replica.Stop())
	r.interruptCommit(t, func(ctx context.Context) (err error) {
		for ctx.Err() == nil {
			_, err = r.destroyBatch(ctx, logins...)
		}
		return err
	})

	must(t, r.srv.Stop())
	must(t, r.replica.Start())
	r.replica.Exec(t, "SELECT pg_promote()")
	r.srv = r.replica
	proxy.Redirect(r.srv.Addr)

	for _, l := range logins {
		l.wantLiving(true)
		eventually(t, "a drop at the new primary", func() bool { return l.destroy(t.Context()) == nil })
		l.wantLiving(false)
	}
}

func TestARefusedCreationIsCleanedUpBesideASynchronousStandby(t *testing.T) {
	r, _ := newSynchronous(t)
	r.srv.Exec(t, "ALTER ROLE leasehold NOCREATEROLE")
	l, err := r.prepare("app")
	must(t, err)
	if l.create(t.Context()) == nil {
		t.Fatal("an account without CREATEROLE has created a login")
	}

	must(t, l.destroy(t.Context()))
}

// If a wait for the standby is cancelled at the server, as by an operator or a job that ends long queries, COMMIT succeeds with a warning.
func TestADropWhoseWaitIsCancelledAtTheServerIsNotConfirmed(t *testing.T) {
	r, _ := newSynchronous(t)
	present, absent := r.issue("app"), r.issue("app")
	must(t, r.replica.Stop())
	r.interruptCommit(t, absent.destroy)

	for name, l := range map[string]*login{"the drop": present, "the confirmation of an absent login": absent} {
		result := make(chan error, 1)
		go func() { result <- l.destroy(t.Context()) }()
		eventually(t, "a commit that waits for the standby", func() bool {
			return len(r.srv.Column(t, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")) > 0
		})
		if err := <-result; err == nil || backend.IsPermanent(err) {
			t.Errorf("%s: got %v, want an error after which it is retried", name, err)
		} else {
			wantPart(t, err.Error(), "synchronous standby")
		}
	}

	must(t, r.replica.Start())
	must(t, present.destroy(t.Context()))
	must(t, absent.destroy(t.Context()))
}

// With synchronous_commit = local no commit waits, whatever synchronous_standby_names says.
func TestAnAbsentLoginCostsNoWriteWhereCommitsDoNotWait(t *testing.T) {
	t.Parallel() // it has its own server
	srv := dbtest.StartPostgresWith(t, "synchronous_standby_names=*", "synchronous_commit=local", "autovacuum=off")
	m := mountBefore(t, "postgres", srv)
	m.connect(srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	must(t, l.destroy(t.Context()))

	const nextTransaction = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text"
	before := srv.Column(t, nextTransaction)[0]
	must(t, l.destroy(t.Context()))
	if after := srv.Column(t, nextTransaction)[0]; after != before {
		t.Errorf("the drop of an absent login has written: the next transaction was %s, and is %s", before, after)
	}
}

// poolers start a pooler, and point the connection of a mount with the manual's account at it.
var poolers = map[string]func(*testing.T, *mount) *dbtest.Server{
	"Pgpool-II": func(t *testing.T, m *mount) *dbtest.Server { return m.connectThroughPgpool(t) },
	"PgBouncer": func(t *testing.T, m *mount) *dbtest.Server {
		// The query of a dropped user waits for a connection to the server that it never gets, by default for two minutes.
		pooler := dbtest.StartPgBouncer(t, m.srv, nil, "auth_user = "+m.srv.User, "query_wait_timeout = 15")
		m.write("config/main", fields{"connection_url": m.srv.URL(pooler.Addr), "password": "change-me-by-rotate-root"})
		return pooler
	},
}

func TestAbsenceIsConfirmedBehindAPooler(t *testing.T) {
	for name, connect := range poolers {
		t.Run(name, func(t *testing.T) {
			r, _ := newSynchronous(t)
			connect(t, r.mount)
			l := r.issue("app")
			must(t, l.destroyPatiently(t))
			must(t, l.destroy(t.Context()))

			r.srv.Exec(t, "ALTER ROLE leasehold NOCREATEROLE")
			for range 3 {
				must(t, l.destroy(t.Context()))
			}
		})
	}
}

func TestBulkDropBehindAPooler(t *testing.T) {
	for name, connect := range poolers {
		t.Run(name, func(t *testing.T) {
			m := newDocumentedMount(t)
			pooler := connect(t, m)
			m.role("app", fields{"creation_statements": createLogin})
			logins := m.issueMany(3)
			connected := logins[0]
			session := connected.sessionAt(t, pooler)
			m.disable(logins...)

			m.wantBulkDrop(t, 2, logins...)

			connected.wantLiving(true)
			for _, l := range logins {
				must(t, l.destroyPatiently(t))
				l.wantLiving(false)
			}
			awaitEnded(t, session)
		})
	}
}
