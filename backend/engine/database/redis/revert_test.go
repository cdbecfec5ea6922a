//go:build integration

package redis_test

import (
	"regexp"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

func account(t *testing.T, password string) *login {
	return &login{t: t, name: dbtest.RedisUser, password: password}
}

func TestARestartDoesNotBringBackTheFirstPassword(t *testing.T) {
	t.Parallel()
	nodes := []*dbtest.Redis{dbtest.StartRedis(t), dbtest.StartRedisWithACLFile(t)}
	m := newMount(t, listed(nodes...))
	first := account(t, dbtest.RedisPassword)
	m.write("rotate-root/main", nil)
	m.write("config/main", params{"password": first.password, "verify_connection": false}) // as Terraform does

	for range 2 {
		for _, n := range nodes {
			n.Restart()
		}
		first.wantAt(true, nodes...) // nothing was saved without persistence
		m.round()
		first.wantAt(false, nodes...)
		m.issue().wantAt(true, nodes...)
	}

	nodes[1].Do("ACL", "LOAD")
	m.round()
	first.wantAt(false, nodes...)
}

func TestARestartIsNoticedWithoutINFO(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t, `rename-command INFO ""`)
	m := newMount(t, listed(srv))
	m.write("rotate-root/main", nil)
	m.round()

	srv.Restart()
	m.round()
	account(t, dbtest.RedisPassword).wantAt(false, srv)
}

func TestAnOlderRotatedPasswordIsReplacedToo(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	m.write("rotate-root/main", nil)
	srv.Do("CONFIG", "REWRITE")
	m.write("rotate-root/main", nil)
	want := srv.Do("ACL", "GETUSER", dbtest.RedisUser)

	srv.Restart()
	m.round()
	if got := srv.Do("ACL", "GETUSER", dbtest.RedisUser); hashesIn(got) != hashesIn(want) {
		t.Errorf("got the account %s, want the password of %s", got, want)
	}
}

// hashesIn returns the passwords in a reply to ACL GETUSER.
func hashesIn(user string) string { return regexp.MustCompile(`passwords \[.*?\]`).FindString(user) }

func TestAPasswordThatAnAdministratorSetsStays(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	m.write("rotate-root/main", nil)
	srv.Restart()

	// The pool logs in with the first password, and still has its connection when the administrator replaces that.
	m.issue()
	byHand := account(t, "set-by-hand")
	srv.Do("ACL", "SETUSER", byHand.name, "resetpass", ">"+byHand.password)
	m.round()
	byHand.wantAt(true, srv)

	m.write("config/main", params{"password": byHand.password, "verify_connection": false})
	m.round()
	byHand.wantAt(true, srv)

	// The next rotation retires it.
	srv.Do("CONFIG", "REWRITE")
	m.write("rotate-root/main", nil)
	srv.Restart()
	m.round()
	byHand.wantAt(false, srv)
}

func TestRoundsDoNotUndoARotation(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	m := newMount(t, listed(nodes...))

	done := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 20 && err == nil; i++ {
			_, err = m.try("rotate-root/main", nil)
		}
		done <- err
	}()

	// A round may fail while its pool has outdated passwords.
	for len(done) == 0 {
		_ = m.tryRound(t.Context(), always)
	}
	must(t, <-done)
	m.issue().wantAt(true, nodes...)
}

func TestASessionOfTheFormerPasswordIsEnded(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	srv.Do("ACL", "SETUSER", dbtest.RedisUser, "+client|kill")
	srv.Do("CONFIG", "REWRITE")
	m := newMount(t, listed(srv))
	m.write("rotate-root/main", nil)

	srv.Restart()
	session := srv.Client(dbtest.RedisUser, dbtest.RedisPassword)
	defer session.Close()
	if err := session.Do(t.Context(), "ACL", "WHOAMI").Err(); err != nil {
		t.Fatal(err)
	}

	m.round()
	if err := session.Do(t.Context(), "ACL", "WHOAMI").Err(); err == nil {
		t.Error("the session still works")
	}
	m.issue().wantAt(true, srv)
}
