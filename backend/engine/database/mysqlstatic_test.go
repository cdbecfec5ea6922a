//go:build integration

package database_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// setAt returns one statement that sets the password for several hosts.
func setAt(hosts ...string) string {
	for i, host := range hosts {
		hosts[i] = "'{{name}}'@'" + host + "' IDENTIFIED BY '{{password}}'"
	}
	return "ALTER USER " + strings.Join(hosts, ", ")
}

// setUpTo is setAt with a last host that does not exist. MySQL would undo a single statement as a whole.
func setUpTo(host string) string {
	return dbtest.ByFlavour(setAt(host, "gone"), setAt(host)+"; "+setAt("gone"))
}

// hostsWith returns the hosts at which a user has a password. MySQL's hashes have a salt, so each is tried with another user.
func hostsWith(t *testing.T, srv *dbtest.Server, user, password string) []string {
	if !dbtest.IsMySQL() {
		return srv.Column(t, "SELECT Host FROM mysql.user WHERE User = ? AND authentication_string = PASSWORD(?) ORDER BY Host",
			user, password)
	}
	return slices.DeleteFunc(srv.Column(t, "SELECT Host FROM mysql.user WHERE User = ? ORDER BY Host", user), func(host string) bool {
		hash := srv.Column(t, "SELECT HEX(authentication_string) FROM mysql.user WHERE User = ? AND Host = ?", user, host)[0]
		srv.Exec(t, "CREATE USER copied IDENTIFIED WITH caching_sha2_password AS 0x"+hash, "GRANT SELECT ON test.* TO copied")
		defer srv.Exec(t, "DROP USER copied")
		session, err := srv.Login(t.Context(), "copied", password)
		if err == nil {
			session.Close()
		}
		return err != nil
	})
}

// wantHosts checks at which hosts a user has a password.
func (s *statics) wantHosts(c shown, want ...string) {
	s.t.Helper()
	got := hostsWith(s.t, s.srv, c.username, c.password)
	if !slices.Equal(got, want) {
		s.t.Errorf("the hosts with the password: got %q, want %q", got, want)
	}
}

func (s *statics) addHost(username, host string) {
	s.srv.Exec(s.t, "CREATE USER "+username+"@'"+host+"' IDENTIFIED BY '"+firstPassword+"'")
}

func TestAStatementThatFailsForOneHostLosesNoPassword(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(nil)
	s.write("static-roles/app", fields{"rotation_statements": setUpTo("%")})
	wantPart(t, s.write("rotate-role/app", nil), "error 1396")
	s.after(0)
}

func TestHalfAppliedStatementsLoseNoPasswordOfAUserThatCannotLogInFromHere(t *testing.T) {
	for _, statements := range []string{setAt("localhost") + "; SELECT nothing()", setUpTo("localhost")} {
		s := newStatics(t, "mariadb")
		s.srv.Exec(t, "RENAME USER "+s.a+" TO "+s.a+"@localhost")
		wantPart(t, s.write("static-roles/app", s.role(fields{"rotation_statements": statements})), "could not be verified")
		s.wantHosts(s.creds(), "localhost")
	}
}

func TestAPasswordThatOnlyAnotherHostHasGotIsTakenBack(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.addHost(s.a, "localhost")
	held := s.create(fields{"rotation_statements": setAt("localhost", "%")})
	s.write("static-roles/app", fields{"rotation_statements": setAt("localhost") + "; " + setAt("gone") + "; " + setAt("%")})
	wantError(t, s.try("rotate-role/app", nil), lease.Upstream, "error 1396")
	s.wantSame(s.after(0), held)
	s.wantHosts(held, "%", "localhost")
}

func TestABusyAccountDoesNotShowThatItsPasswordIsGone(t *testing.T) {
	for name, statements := range map[string]string{
		"the statements fail halfway":        setAt("localhost") + "; " + setAt("gone") + "; " + setAt("%"),
		"the statements change another host": setAt("localhost"),
	} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, "mariadb")
			s.addHost(s.a, "localhost")
			held := s.create(fields{"rotation_statements": setAt("localhost", "%")})
			s.write("static-roles/app", fields{"rotation_statements": statements})
			s.srv.Exec(t, "ALTER USER "+s.a+" WITH MAX_USER_CONNECTIONS 1")
			s.open(held)
			wantError(t, s.try("rotate-role/app", nil), lease.Upstream)
			s.wantSame(s.creds(), held)

			s.srv.Exec(t, "ALTER USER "+s.a+" WITH MAX_USER_CONNECTIONS 0")
			wantError(t, s.work(), lease.Upstream)
			s.wantSame(s.after(0), held)
			s.wantHosts(held, "%", "localhost")
		})
	}
}

func TestHalfAppliedStatementsEndTheSessionsOfTheFormerAccount(t *testing.T) {
	for name, otherHost := range map[string]bool{"the account is closed": false, "a host keeps its password": true} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, "mariadb")
			if otherHost {
				s.addHost(s.a, "localhost")
			}
			role, former := s.pair(), shown{username: s.a, password: firstPassword}
			role["rotation_statements"] = setUpTo("%")
			session := s.open(former)
			s.create(role)

			s.Clock.Advance(10 * time.Minute)
			if err := s.work(); (err != nil) != otherHost {
				t.Errorf("the end of the overlap: got %v, want an error: %v", err, otherHost)
			}
			s.wantWorks(former, false)
			if session() {
				t.Error("the former account's session is open after the overlap")
			}
		})
	}
}

func TestTheSessionsOfAFormerAccountThatWasDroppedEndWithTheOverlap(t *testing.T) {
	s := newStatics(t, "mariadb")
	former := s.open(shown{username: s.a, password: firstPassword})
	current := s.open(s.create(s.pair()))
	s.srv.Exec(t, "DROP USER "+s.a)

	s.after(10 * time.Minute)
	if former() {
		t.Error("the former account's session is open after the overlap")
	}
	if !current() {
		t.Error("the current account's session was ended")
	}
}

func TestStatementsThatChangeNothingLeaveNoRole(t *testing.T) {
	s := newStatics(t, "mariadb")
	wantError(t, s.try("static-roles/app", s.role(fields{"rotation_statements": setAt("gone")})), lease.Upstream, "error 1396")
	if resp, err := s.do(backend.Read, "static-roles/app", nil); resp != nil || err != nil {
		t.Errorf("got %v and %v, want no role", resp, err)
	}
}

func TestAPendingPasswordIsKeptWhileNeitherCanBeProved(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(nil)
	s.loseAnswer("rotate-role/app", nil)
	s.srv.Exec(t, "ALTER ROLE "+s.a+" NOLOGIN")
	s.write("static-roles/app", fields{"rotation_statements": "SELECT nothing('{{password}}')"})
	wantError(t, s.work(), lease.Upstream)
	wantPart(t, s.creds().warnings, "not complete")
	s.srv.Exec(t, "ALTER ROLE "+s.a+" LOGIN")
	s.after(0)
}

func TestAHostThatKeepsItsPasswordIsNamed(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.srv.Exec(t, "CREATE USER "+s.a+"@localhost IDENTIFIED BY 'another'")
	kept := "the password of '" + s.a + "'@'localhost', so"
	wantPart(t, s.write("static-roles/app", s.role(fields{"skip_import_rotation": true})), kept)
	wantPart(t, s.write("rotate-role/app", fields{"skip_overlap": true}), kept)
	s.write("static-roles/app", fields{"rotation_statements": setAt("%")})
	wantPart(t, s.write("rotate-role/app", nil), kept)

	s.write("static-roles/app", fields{"rotation_statements": setAt("%", "localhost")})
	s.loseAnswer("rotate-role/app", nil) // the next attempt changes no hash
	if got := s.write("rotate-role/app", nil); got != "" {
		t.Errorf("with every host in the statements: got the warning %q", got)
	}
	s.wantHosts(s.creds(), "%", "localhost")
}

func TestAnAccountThatCannotSeeOtherHostsRotatesWithAWarning(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.srv.Exec(t, "GRANT CREATE USER ON *.* TO "+s.b)
	s.write("config/main", fields{"username": s.b, "password": firstPassword})
	wantPart(t, s.write("static-roles/app", s.role(fields{"skip_import_rotation": true})), "SELECT ON mysql.user")
	wantPart(t, s.write("rotate-role/app", nil), "SELECT ON mysql.user")
	s.after(0)

	s.srv.Exec(t, "GRANT SELECT ON mysql.user TO "+s.b)
	if got := s.write("rotate-role/app", nil); got != "" {
		t.Errorf("with the grant: got the warning %q", got)
	}
}

func TestARotationDiscardsASecondPassword(t *testing.T) {
	for name, more := range map[string]func(*statics) fields{
		"the default statement": func(*statics) fields { return nil },
		"the role's statements": func(*statics) fields { return fields{"rotation_statements": setAt("%")} },
		"two accounts":          (*statics).pair,
	} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, "mysql8")
			for _, username := range []string{s.a, s.b} {
				s.alterUser(username, "IDENTIFIED BY 'primary' RETAIN CURRENT PASSWORD")
			}
			current := s.create(more(s))
			s.wantWorks(shown{username: current.username, password: firstPassword}, false)
			s.after(10 * time.Minute)
			s.wantWorks(shown{username: s.a, password: firstPassword}, false)
		})
	}
}

func TestAnAccountThatMayNotDiscardASecondPasswordRotatesWithAWarning(t *testing.T) {
	s := newStatics(t, "mysql8")
	own := "own_" + s.a
	procedure := s.srv.Database + ".set_" + s.a
	s.srv.Exec(t, "CREATE USER "+own+" IDENTIFIED BY 'own-secret'", "GRANT PROCESS, CONNECTION ADMIN ON *.* TO "+own,
		"GRANT SELECT ON mysql.user TO "+own, "GRANT EXECUTE ON "+s.srv.Database+".* TO "+own,
		"CREATE PROCEDURE "+procedure+"(u text, p text) BEGIN SET @q = CONCAT('ALTER USER ', u, ' IDENTIFIED BY ', QUOTE(p)); "+
			"PREPARE s FROM @q; EXECUTE s; END")
	s.alterUser(s.b, "IDENTIFIED BY 'primary' RETAIN CURRENT PASSWORD")
	defer s.srv.Exec(t, "DROP PROCEDURE "+procedure)
	s.write("config/main", fields{"username": own, "password": "own-secret"})
	role := s.pair()
	role["rotation_statements"] = "CALL " + procedure + "('{{name}}', '{{password}}')"
	session := s.open(shown{username: s.a, password: firstPassword})
	wantPart(t, s.write("static-roles/app", s.role(role)), "has a second password, it still works")
	first := s.after(10 * time.Minute)
	if session() {
		t.Error("the former account's session is open after the overlap")
	}
	s.wantReplaced(s.after(time.Hour), first)
}

func TestStatementsMayRetainAPasswordUnlessItHasLeaked(t *testing.T) {
	s := newStatics(t, "mysql8")
	first := s.create(fields{"rotation_statements": setAt("%") + " RETAIN CURRENT PASSWORD"})
	second := s.after(time.Hour)
	s.wantWorks(first, true)
	s.write("rotate-role/app", fields{"skip_overlap": true})
	s.after(0)
	s.wantWorks(second, false)
}

func TestTheShownPasswordGetsTheOverlapEvenIfItIsTheSecondOne(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.alterUser(s.a, "IDENTIFIED BY 'primary' RETAIN CURRENT PASSWORD")
	held := s.create(fields{"overlap": "10m", "skip_import_rotation": true, "password": firstPassword})
	s.write("rotate-role/app", nil)
	s.wantOverlap(held)
}

func TestALostResponseDoesNotPushOutAPasswordThatIsNotStored(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.proxy.Plant(dbtest.Fault{At: []string{"RETAIN"}, After: true})
	wantError(t, s.try("static-roles/app", s.role(fields{"overlap": "10m"})), lease.Upstream)
	s.proxy.Heal()
	s.wantOverlap(shown{username: s.a, password: firstPassword})
}

// connectAs makes an account the connection's own.
func (s *statics) connectAs(username string, more fields) {
	s.srv.Exec(s.t, "GRANT ALL ON *.* TO "+username)
	s.write("config/main", fields{"username": username, "password": firstPassword})
	s.write("config/main", more)
}

func TestRotateRootDiscardsASecondPassword(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.alterUser(s.a, "IDENTIFIED BY 'primary' RETAIN CURRENT PASSWORD")
	s.connectAs(s.a, nil)
	s.write("rotate-root/main", nil)
	s.wantWorks(shown{username: s.a, password: firstPassword}, false)
	s.write("reset/main", nil)
}

func TestRotateRootNamesAHostThatKeepsItsPassword(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.addHost(s.a, "localhost")
	s.connectAs(s.a, nil)
	kept := "'" + s.a + "'@'localhost', so an old one may still work there: name every host in root_rotation_statements"
	wantPart(t, s.write("rotate-root/main", nil), kept)
	s.write("config/main", fields{"root_rotation_statements": setAt("%")})
	wantPart(t, s.write("rotate-root/main", nil), kept)
	s.write("config/main", fields{"root_rotation_statements": setAt("%", "localhost")})
	if got := s.write("rotate-root/main", nil); strings.Contains(got, "localhost") {
		t.Errorf("with every host in the statements: got the warning %q", got)
	}
}

func TestRotateRootTakesBackAStatementThatFailsForOneHost(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.connectAs(s.a, fields{"root_rotation_statements": setUpTo("%")})
	wantError(t, s.try("rotate-root/main", nil), lease.Upstream, "error 1396")
	s.wantWorks(shown{username: s.a, password: firstPassword}, true)
}

// restoredWithHistory returns a role whose restored password is the account's second one, a minute into the overlap of the lost one.
// MySQL refuses to make it the primary one again.
func restoredWithHistory(t *testing.T) (*statics, shown) {
	s := newStatics(t, "mysql8")
	if dbtest.IsMySQL() {
		s.alterUser(s.a, "PASSWORD HISTORY 10")
	}
	s.write("config/main", fields{"connection_url": s.srv.URL(dbtest.StartMySQL8WithHistory(t, s.srv.Addr))})
	s.create(fields{"overlap": "10m"})
	s.after(10 * time.Minute)
	restore := s.snapshot()
	s.write("rotate-role/app", nil)
	restore()
	s.after(0)
	return s, s.after(time.Minute)
}

func TestAPausedRoleKeepsARestoredPasswordThatMySQLRefusesToReuse(t *testing.T) {
	s, restored := restoredWithHistory(t)
	s.write("static-roles/app", fields{"paused": true})
	s.Clock.Advance(10 * time.Minute)
	wantPart(t, fmt.Sprint(s.work()), "resume the role")
	s.wantWorks(restored, true)
	s.write("static-roles/app", fields{"paused": false})
	s.after(0)
}

func TestClientsReadAgainWhenPasswordHistoryCostsTheRestoredPassword(t *testing.T) {
	s, restored := restoredWithHistory(t)
	if restored.ttl > 9*time.Minute {
		t.Errorf("got a ttl of %v, want clients to read again when the overlap ends, in 9m", restored.ttl)
	}
	s.after(9 * time.Minute)
	s.wantWorks(restored, false)
	s.wantWorks(s.creds(), true)
}

func TestSkipOverlapWorksOnAPausedRoleWithARestoredPassword(t *testing.T) {
	s, restored := restoredWithHistory(t)
	s.write("static-roles/app", fields{"paused": true})
	s.write("rotate-role/app", fields{"skip_overlap": true})
	s.wantWorks(restored, false)
	s.after(time.Hour)
}

func TestStatementsThatAddAHostAndThenFailDoNotLoseThePassword(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(nil)
	const addHost = "CREATE USER IF NOT EXISTS '{{name}}'@'127.0.0.1' IDENTIFIED BY '{{password}}'; GRANT typo TO '{{name}}'@'127.0.0.1'; "
	s.write("static-roles/app", fields{"rotation_statements": addHost + setAt("%", "127.0.0.1")})
	wantPart(t, s.write("rotate-role/app", nil), "there was an error")
	s.wantWorks(s.creds(), true)
}

// mysql.user shows no hash for this account, as for "ed25519 USING … OR unix_socket".
func TestAHostWithSeveralAuthenticationMethodsIsNamed(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.srv.Exec(t, "CREATE USER "+s.a+"@localhost"+dbtest.ByFlavour(" IDENTIFIED VIA unix_socket USING 'secret' OR unix_socket", ""))
	wantPart(t, s.write("static-roles/app", s.role(nil)), "'"+s.a+"'@'localhost'")
}

func TestRootRotationStatementsDiscardASecondPassword(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.alterUser(s.a, "IDENTIFIED BY 'primary' RETAIN CURRENT PASSWORD")
	s.connectAs(s.a, fields{"root_rotation_statements": setAt("%")})
	s.write("rotate-root/main", nil)
	s.wantWorks(shown{username: s.a, password: firstPassword}, false)
	s.write("reset/main", nil)
}
