//go:build integration

package database_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// connectPowerless makes the account b, which cannot manage users, the connection's own, and returns its password.
func (s *statics) connectPowerless() shown {
	s.write("config/main", fields{"username": s.b, "password": firstPassword})
	return shown{username: s.b, password: firstPassword}
}

func TestRotateRootRefusesAnAccountThatIsSomebodyElses(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		s := newStatics(t, kind)
		shared := s.connectPowerless()
		s.write("roles/reader", fields{"db_name": "main", "creation_statements": creation[kind]})
		s.write("static-roles/app", s.role(fields{"skip_import_rotation": true, "password": firstPassword}))

		wantError(t, s.try("rotate-root/main", nil), lease.Invalid, "cannot manage users", "grant it CREATE")
		s.wantWorks(shared, true)

		s.write("config/main", fields{"rotation_period": "1h"})
		s.Clock.Advance(2 * time.Hour)
		refusals := 0
		for _, rotator := range s.engine.Spec().Rotators {
			if paths, _ := rotator.Paths(s.round().Store); len(paths) > 0 && paths[0] == "config/main" {
				wantError(t, rotator.Run(t.Context(), s.round(), "config/main"), lease.Invalid, "cannot manage users")
				refusals++
			}
		}
		if refusals != 1 {
			t.Errorf("got %d scheduled rotations, want one", refusals)
		}
		s.wantWorks(shared, true)
	})
}

func TestRotateRootAcceptsAnAccountThatWorksWithoutCreaterole(t *testing.T) {
	for name, setUp := range map[string]func(s *statics){
		"it has rotated a static role": func(s *statics) {
			s.srv.Exec(s.t, "CREATE FUNCTION set_"+s.a+"(p text) RETURNS void SECURITY DEFINER LANGUAGE plpgsql AS "+
				"$$BEGIN EXECUTE format('ALTER ROLE "+s.a+" PASSWORD %L', p); END$$")
			s.t.Cleanup(func() { s.srv.Exec(s.t, "DROP FUNCTION set_"+s.a) })
			s.create(fields{"rotation_statements": "SELECT set_" + s.a + "('{{password}}')"})
		},
		"a role creates logins through a function": func(s *statics) {
			s.write("roles/reader", fields{"db_name": "main", "creation_statements": "SELECT make_login('{{name}}', '{{password}}')"})
		},
		"it can take a role that has the right": func(s *statics) {
			s.srv.Exec(s.t, "CREATE ROLE admin_"+s.b+" CREATEROLE ROLE "+s.b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, "postgres")
			own := s.connectPowerless()
			setUp(s)

			s.write("rotate-root/main", nil)
			s.wantWorks(own, false)
		})
	}
}
