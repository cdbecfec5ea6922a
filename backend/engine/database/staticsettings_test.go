//go:build integration

package database_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lease"
)

// read returns the data of a response as a client gets it.
func (s *statics) read(path string) (data fields) {
	s.t.Helper()
	resp, err := s.do(backend.Read, path, nil)
	must(s.t, err)
	text, err := json.Marshal(resp.Data)
	must(s.t, err)
	decoder := json.NewDecoder(strings.NewReader(string(text)))
	decoder.UseNumber()
	must(s.t, decoder.Decode(&data))
	return data
}

func TestAReadOnlyAccountIsProvedAtThePrimary(t *testing.T) {
	s := newStatics(t, "postgres")
	s.srv.Exec(t, "ALTER ROLE "+usualAccount+" SET default_transaction_read_only = off") // as the URL demands
	defer s.srv.Exec(t, "ALTER ROLE "+usualAccount+" RESET ALL")
	s.write("config/main", fields{"connection_url": s.srv.URL(s.proxy.Addr) + "&target_session_attrs=read-write"})
	s.srv.Exec(t, "ALTER ROLE "+s.b+" SET default_transaction_read_only = on")
	s.wantWorks(s.create(s.pair()), true)
}

func TestClientsThatReadBeforeAChangeOfTheScheduleAreWarnedOf(t *testing.T) {
	const warning = "make them read now"
	s := newStatics(t, "mariadb")
	s.create(s.pair())
	s.after(10 * time.Minute)
	for _, period := range []string{"20m", "0"} {
		wantPart(t, s.write("static-roles/app", fields{"rotation_period": period}), warning)
		if got := s.write("static-roles/app", fields{"rotation_period": "1h"}); got != "" {
			t.Errorf("a longer period after %s: got the warning %q", period, got)
		}
	}
	s.write("static-roles/app", fields{"paused": true})
	wantPart(t, s.write("rotate-role/app", nil), warning)
	s.after(time.Hour)
	if got := s.write("rotate-role/app", nil); got != "" {
		t.Errorf("after all clients have read in the pause: got the warning %q", got)
	}
}

func TestANewPeriodCountsFromTheRealTimeOfTheLastRotation(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(nil)
	for range 3 { // each gets a second of its own in last_vault_rotation
		s.write("rotate-role/app", nil)
	}
	s.after(10 * time.Second)
	s.write("static-roles/app", fields{"rotation_period": "30s"})
	if ttl := s.after(0).data["ttl"]; ttl != int64(20) {
		t.Errorf("got a ttl of %v, want 20", ttl)
	}
}

func TestPausedDecidesInARoleThatIsReadAndWrittenBack(t *testing.T) {
	const long = "disable_automated_rotation"
	s := newStatics(t, "mariadb")
	s.create(nil)

	for i, step := range []struct {
		name          string
		value, warned bool
		writes        []bool // whether the role is paused after each write of the same body
	}{
		{"paused", true, true, []bool{true, true, true}},
		{"paused", false, false, []bool{false, false}},
		{long, true, false, []bool{true, true}},
		{long, false, true, []bool{true, true}},
		{"paused", false, false, []bool{false}},
	} {
		role := s.read("static-roles/app")
		role[step.name] = step.value
		for n, want := range step.writes {
			warnings := s.write("static-roles/app", role)
			got, warned := s.read("static-roles/app")[long], strings.Contains(warnings, "send only one of them")
			if got != want {
				t.Errorf("step %d, write %d with %s=%v: got paused=%v, want %v", i+1, n+1, step.name, step.value, got, want)
			}
			if warned != step.warned {
				t.Errorf("step %d, write %d with %s=%v: got the warnings %q, want a warning: %v",
					i+1, n+1, step.name, step.value, warnings, step.warned)
			}
		}
	}
}

func TestPausedDecidesWhateverItsOtherNameSays(t *testing.T) {
	const long = "disable_automated_rotation"
	s := newStatics(t, "mariadb")
	s.create(nil)
	for _, before := range []bool{true, false} {
		for _, paused := range []bool{true, false} {
			for _, other := range []any{true, false, "false", nil} {
				s.write("static-roles/app", fields{long: before})
				s.write("static-roles/app", fields{"paused": paused, long: other})
				if got := s.read("static-roles/app")[long]; got != paused {
					t.Errorf("paused=%v and %s=%v change the pause from %v to %v", paused, long, other, before, got)
				}
			}
		}
	}
}

func TestAConnectionCanSkipTheFirstRotationOfItsRoles(t *testing.T) {
	const skip = "skip_static_role_import_rotation"
	everyKind(t, func(t *testing.T, s *statics) {
		s.write("config/main", fields{skip: true})
		s.write("config/main", fields{"allowed_roles": "app,other"})
		if got := s.read("config/main")[skip]; got != true {
			t.Errorf("%s reads as %v", skip, got)
		}
		s.create(fields{"password": firstPassword})
		s.wantSame(s.after(0), shown{username: s.a, password: firstPassword})
		s.write("static-roles/other", s.role(fields{"username": s.b, "skip_import_rotation": false}))
		s.wantWorks(shown{username: s.b, password: firstPassword}, false)
	})
}

// PostgreSQL 15 does not ask for the ADMIN OPTION, so the test looks it up.
func TestTheDocumentedGrantsForStaticRolesAreEnough(t *testing.T) {
	s := newStatics(t, "postgres")
	own := "keeper_" + s.a
	s.srv.Exec(t, "CREATE ROLE "+own+" LOGIN PASSWORD '"+firstPassword+"'")
	s.write("config/main", fields{"username": own, "password": firstPassword})
	wantError(t, s.try("static-roles/app", s.role(nil)), lease.Upstream, "CREATEROLE", "ADMIN OPTION")

	s.srv.Exec(t, "ALTER ROLE "+own+" CREATEROLE")
	names := strings.NewReplacer("leasehold", own, "shop", "shop_"+s.a)
	for _, text := range documentedIn(t, "docs/engines/static-roles.md", "## Set it up", statement.PostgreSQL) {
		s.srv.Exec(t, names.Replace(text))
	}
	s.a, s.b = names.Replace("shop_a"), names.Replace("shop_b")
	for _, name := range []string{s.a, s.b} {
		if got := s.srv.Column(t, "SELECT pg_has_role($1, $2, 'MEMBER WITH ADMIN OPTION')::text", own, name); got[0] != "true" {
			t.Errorf("the connection's account lacks the ADMIN OPTION for %s", name)
		}
	}
	s.create(s.pair())
	s.after(time.Hour)
}
