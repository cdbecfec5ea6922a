//go:build integration

package database_test

import (
	"crypto/rand"
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestAStaticRoleKeepsItsAccountAndReplacesItsPassword(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		first := s.create(nil)
		s.wantWorks(shown{username: s.a, password: firstPassword}, false)
		want := fields{"username": s.a, "password": first.password, "ttl": int64(3600), "rotation_period": int64(3600),
			"last_vault_rotation": s.Clock.Now().Std().UTC().Format(time.RFC3339Nano)}
		if !reflect.DeepEqual(first.data, want) {
			t.Errorf("got %v, want %v", first.data, want)
		}
		s.wantSame(s.after(59*time.Minute), first)
		second := s.after(time.Minute)
		s.wantWorks(first, false)

		s.write("rotate-role/app", nil)
		third := s.after(0)
		s.wantWorks(second, false)
		if a, b := second.data["last_vault_rotation"].(string), third.data["last_vault_rotation"].(string); a[:19] == b[:19] {
			t.Errorf("two rotations share a second: %s and %s", a, b)
		}
		_, err := s.do(backend.Delete, "static-roles/app", nil)
		must(t, err)
		s.wantWorks(third, true)
	})
}

func TestTheFormerAccountWorksUntilTheOverlapEnds(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		old := shown{username: s.a, password: firstPassword}
		current := s.create(s.pair())

		for range 2 {
			oldSession, session := s.open(old), s.open(current)
			wantError(t, s.try("rotate-role/app", nil), lease.Conflict, "skip_overlap")

			s.after(10*time.Minute - time.Second)
			s.wantWorks(old, true)
			if !oldSession() {
				t.Errorf("during the overlap of %s and %s, the former's session was ended", old.username, current.username)
			}
			if current.username == old.username {
				t.Errorf("during the overlap, the current account is the former one, %s", old.username)
			}

			s.wantSame(s.after(time.Second), current)
			s.wantWorks(old, false)
			if oldSession() {
				t.Errorf("after the overlap, the session of the former account %s is open", old.username)
			}
			if !session() {
				t.Errorf("after the overlap, the session of the current account %s was ended", current.username)
			}

			old, current = current, s.after(50*time.Minute)
		}
	})
}

func TestARotationWithoutOverlapEndsAllOldPasswords(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		original := shown{username: s.a, password: firstPassword}
		leaked := s.create(s.pair())
		originalSession, leakedSession := s.open(original), s.open(leaked)

		s.write("rotate-role/app", fields{"skip_overlap": true})
		s.wantWorks(s.creds(), true)
		s.wantWorks(original, false)
		s.wantWorks(leaked, false)
		if originalSession() {
			t.Error("the session of the original password is open")
		}
		if leakedSession() {
			t.Error("the session of the leaked password is open")
		}
	})
}

func TestAnOverlapWithOneAccountNeedsTwoPasswords(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		if s.kind == "postgres" || (s.kind == "mariadb" && !dbtest.IsMySQL()) {
			wantError(t, s.try("static-roles/app", s.role(fields{"overlap": "10m"})), lease.Invalid, "usernames")
			return
		}
		original := shown{username: s.a, password: firstPassword}
		s.create(fields{"overlap": "10m"})
		s.after(9 * time.Minute)
		s.wantWorks(original, true)
		s.after(time.Minute)
		s.wantWorks(original, false)
	})
}

func TestAPasswordThatCannotLogInIsNotShown(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(s.pair())
	current := s.after(10 * time.Minute)
	s.srv.Exec(t, "ALTER ROLE "+s.a+" VALID UNTIL '2001-01-01'")
	s.Clock.Advance(time.Hour)
	wantError(t, s.work(), lease.Upstream, "log in with the new password")
	s.wantSame(s.creds(), current)
	s.wantWorks(current, true)
	s.srv.Exec(t, "ALTER ROLE "+s.a+" VALID UNTIL 'infinity'")
	s.wantReplaced(s.after(0), current)
}

func TestWithoutOverlapAPasswordIsKeptThatCannotBeProved(t *testing.T) {
	s := newStatics(t, "postgres")
	s.srv.Exec(t, "ALTER ROLE "+s.a+" NOLOGIN")
	wantPart(t, s.write("static-roles/app", s.role(nil)), "could not be verified")
	s.srv.Exec(t, "ALTER ROLE "+s.a+" LOGIN")
	s.wantWorks(s.creds(), true)
}

func TestRotationStatements(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		s := newStatics(t, kind)
		alter := map[string]string{"postgres": `ALTER ROLE "{{name}}" PASSWORD '{{password}}'`,
			"mariadb": `SET PASSWORD FOR '{{username}}'@'%' = ` + dbtest.ByFlavour("PASSWORD('{{password}}')", "'{{password}}'")}[kind]
		if kind == "mariadb" { // SET PASSWORD needs UPDATE ON mysql.*
			s.connectAs(s.b, nil)
		}
		s.create(fields{"rotation_statements": alter})
		current := s.after(time.Hour)
		s.write("static-roles/app", fields{"rotation_statements": "SELECT '{{password}}'"})
		wantError(t, s.try("rotate-role/app", nil), lease.Upstream, "the old one still works")
		s.wantSame(s.after(0), current)

		// Without transactions, the first statement stays in force.
		s.write("static-roles/app", fields{"rotation_statements": alter + "; SELECT no_such_function()"})
		if err := s.try("rotate-role/app", nil); (err == nil) != (kind == "mariadb") {
			t.Errorf("a second statement that fails: got %v", err)
		}
		s.after(0)
	})
}

func TestAPoolerWithItsOwnPasswordsLocksNobodyOut(t *testing.T) {
	s := newStatics(t, "postgres")
	pooler := dbtest.StartPgBouncer(t, s.srv, map[string]string{s.a: firstPassword, usualAccount: usualPassword})
	s.write("config/main", fields{"connection_url": s.srv.URL(pooler.Addr)})
	taken := s.create(fields{"skip_import_rotation": true, "password": firstPassword})
	wantError(t, s.try("rotate-role/app", nil), lease.Upstream, "pooler")
	s.wantSame(s.after(0), taken)
}

func TestAnAccountIsTakenOverPausedAndResumed(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		taken := s.create(fields{"skip_import_rotation": true, "password": firstPassword, "paused": true})
		switch got := s.after(48 * time.Hour); {
		case got.password != firstPassword:
			t.Error("a paused role has another password")
		case got.ttl == 0:
			t.Error("a paused role has the ttl 0, want more")
		}
		wantPart(t, s.write("static-roles/app", fields{"password": "mistyped"}), "could not be verified")
		s.setByHand(s.a, "rotated-elsewhere")
		if got := s.write("static-roles/app", fields{"password": "rotated-elsewhere", "paused": false}); got != "" {
			t.Errorf("got the warning %q", got)
		}
		fresh := s.creds()
		s.wantWorks(fresh, true)
		s.wantReplaced(fresh, taken)
		s.wantReplaced(s.after(0), fresh)
		wantError(t, s.try("static-roles/app", fields{"password": "another"}), lease.Invalid, "pause the role first")
	})
}

func TestARoleThatRotatesOnlyOnRequestIsReadAgainWithinItsOverlap(t *testing.T) {
	s := newStatics(t, "postgres")
	role := s.pair()
	role["rotation_period"], role["overlap"] = "0", "4m"
	first := s.create(role)
	later := s.after(1000 * time.Hour)
	s.wantSame(later, first)
	if later.ttl != 2*time.Minute {
		t.Errorf("ttl = %v, want 2m, half of the overlap", later.ttl)
	}
	if later.data["rotation_period"] != int64(120) {
		t.Errorf("rotation_period = %v, want 120, half of the overlap", later.data["rotation_period"])
	}
	s.write("rotate-role/app", nil)
	s.wantReplaced(s.after(2*time.Minute), first)
	s.wantWorks(first, true)
}

func TestAScheduledRotationThatMissesItsWindowWaits(t *testing.T) {
	s := newStatics(t, "postgres")
	first := s.create(fields{"rotation_period": nil, "rotation_schedule": "0 3 * * *", "rotation_window": "1h"})
	missed := s.after(first.ttl + 2*time.Hour)
	s.wantSame(missed, first)
	if missed.ttl.Round(time.Minute) != 22*time.Hour {
		t.Errorf("got the ttl %v, want the time until the next date", missed.ttl)
	}
	s.wantReplaced(s.after(missed.ttl+time.Second), first)
}

func TestStaticRolesRefuseWhatCannotWork(t *testing.T) {
	s := newStatics(t, "postgres")
	s.write("roles/dynamic", fields{"db_name": "main", "creation_statements": creation["postgres"]})
	for want, more := range map[string]fields{
		"database name is a required field":                       {"db_name": nil},
		"username is a required field to create a static account": {"username": nil},
		"rotation_period is required to create static accounts":   {"rotation_period": nil},
		"rotation_period must be 5 seconds or more":               {"rotation_period": "4"},
		"mutually exclusive":                                      {"rotation_schedule": "* * * * *"},
		"does not exist":                                          {"username": "nobody'; --"},
		"mark of this cluster":                                    {"username": "v-" + backend.Mark(s.round().Cluster) + "-x"},
		"two different accounts":                                  {"usernames": s.a + "," + s.a},
		"overlap is required":                                     {"usernames": s.a + "," + s.b},
		"overlap must be 5 seconds":                               {"usernames": s.a + "," + s.b, "overlap": "2s"},
		"overlap must be shorter":                                 {"usernames": s.a + "," + s.b, "overlap": "1h"},
		"{{password}} is missing":                                 {"rotation_statements": "SELECT 1"},
		"credential_type":                                         {"credential_type": "rsa_private_key"},
	} {
		wantError(t, s.try("static-roles/app", s.role(more)), lease.Invalid, want)
	}
	faulty := s.role(fields{"rotation_statements": "SELECT nothing('{{password}}')"})
	wantError(t, s.try("static-roles/app", faulty), lease.Upstream, "42883")
	_, err := s.do(backend.Read, "static-creds/app", nil)
	wantError(t, err, lease.Invalid, "unknown role: app")
	wantError(t, s.try("rotate-role/app", nil), lease.Invalid, "no static role found for role name")
	wantError(t, s.try("static-roles/dynamic", s.role(nil)), lease.Invalid, "Role and Static Role names must be unique")
	s.wantWorks(shown{username: s.a, password: firstPassword}, true)

	s.create(nil)
	wantError(t, s.try("roles/app", fields{"db_name": "main"}), lease.Invalid, "Role and Static Role names must be unique")
	wantError(t, s.try("static-roles/app", fields{"username": s.b}), lease.Invalid, "cannot update static account username")
	_, err = s.do(backend.Delete, "config/main", nil)
	wantError(t, err, lease.Conflict, `static role "app"`)
	wantError(t, s.try("config/main", fields{"plugin_name": plugins["mariadb"], "connection_url": "tcp(" + s.proxy.Addr + ")/",
		"verify_connection": false}), lease.Conflict, `static role "app"`)

	s.write("config/main", fields{"allowed_roles": "other"})
	_, err = s.do(backend.Read, "static-creds/app", nil)
	wantError(t, err, lease.Internal, `"app" is not an allowed role`)
	wantError(t, s.try("rotate-role/app", nil), lease.Internal, `"app" is not an allowed role`)
}

func TestAnInventoryHasNoStaticAccounts(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		s.create(s.pair())
		round := s.round()
		req := &backend.InventoryRequest{Mount: s.mount, Store: round.Store, Mark: backend.Mark(round.Cluster)}
		must(t, s.engine.Spec().Inventory(t.Context(), req, func(item backend.Item) error {
			if item.ExternalName == s.a || item.ExternalName == s.b {
				t.Errorf("%s would count as an orphan", item.ExternalName)
			}
			return nil
		}))
	})
}

// quoting is a password policy whose passwords would end a text in SQL.
type quoting struct{}

func (quoting) PasswordPolicy(string, string) (backend.PasswordPolicy, error) { return quoting{}, nil }
func (quoting) Alphabet() string                                              { return `'"; -ABCDEFGHIJKLMNOPQRSTUVWXYZ234567` }
func (quoting) Draw(io.Reader) (string, error)                                { return `'"; -- ` + rand.Text(), nil }

func TestAStaticRoleDrawsFromItsPasswordPolicy(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		first := s.create(nil)
		wantPart(t, s.write("static-roles/app", fields{"credential_config": fields{"password_policy": "odd"}}), "does not exist")
		s.Clock.Advance(time.Hour)
		wantError(t, s.work(), lease.Invalid, "does not exist")
		s.wantWorks(first, true)
		round := s.round()
		round.Passwords = quoting{}
		must(t, s.workAs(s.engine, round))
		wantPart(t, s.after(0).password, `'"; -- `)
	})
}
