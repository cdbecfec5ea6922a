//go:build integration

package database_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// wantRefusal runs all background work after a while. An error of a task raises the problem target_work_fails. At an SQL
// server, a role that is not paused raises database_differs instead.
func (s *statics) wantRefusal(after time.Duration, want bool) {
	s.t.Helper()
	const text = "the server refuses this password"

	s.Clock.Advance(after)
	must(s.t, s.work())
	_ = s.checkNodes() // it fails while a node is down
	must(s.t, s.runChecks())
	_, err := s.Router.Jobs()[2].Run(s.t.Context(), s.mount, func() error { return nil })
	if strings.Contains(s.differences(), `refused the password of static role "app"`) && err == nil {
		err = errors.New(`"app": ` + text)
	}

	warnings := s.creds().warnings
	if (err != nil) != want {
		s.t.Fatalf("got the problem %v, want a refusal: %v", err, want)
	}
	if strings.Contains(warnings, text) != want {
		s.t.Fatalf("got the warnings %q, want a refusal in them: %v", warnings, want)
	}
	if want {
		wantPart(s.t, fmt.Sprint(err), `"app": `+text)
	}
}

func TestARefusedPasswordOfAPausedRoleIsReportedAndNotRepaired(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		stored, byHand := s.create(fields{"paused": true}), shown{username: s.a, password: "set-by-its-owner"}
		for _, remedy := range []func(){
			func() {
				s.write("static-roles/app", fields{"password": stored.password})
				s.wantRefusal(0, true)
				s.setByHand(s.a, stored.password)
				s.wantRefusal(time.Minute, s.kind != "redis") // at a SQL server, a refused password is not tried again
				s.write("static-roles/app", fields{"password": stored.password})
			},
			func() { s.write("rotate-role/app", nil) },
			func() { s.write("static-roles/app", fields{"password": byHand.password}) },
		} {
			s.wantRefusal(time.Minute, false)

			s.setByHand(s.a, byHand.password)
			s.wantRefusal(time.Minute, true)
			s.wantRefusal(time.Second, true)
			s.wantWorks(byHand, true)
			s.wantWorks(s.creds(), false)

			remedy()
			s.wantRefusal(0, false)
		}
	})
}

func TestAResumedRoleWarnsUntilItsPasswordWorks(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		s.create(nil)
		stored, repaired := s.after(time.Minute), s.kind == "redis"
		s.write("static-roles/app", fields{"paused": true})
		s.setByHand(s.a, "set-by-its-owner")
		s.wantRefusal(0, true)
		s.write("static-roles/app", fields{"paused": false})
		s.wantRefusal(time.Minute, !repaired)
		s.wantWorks(stored, repaired)
		s.wantRefusal(time.Hour, false)
	})
}

func TestANodeThatIsDownNeitherRefusesAPausedRoleNorHidesARefusal(t *testing.T) {
	s := newStatics(t, "redis")
	s.create(fields{"paused": true})
	s.nodes[0].Kill()
	s.wantRefusal(time.Second, false)
	s.nodes[1].Restart()
	s.wantRefusal(time.Second, true)
	s.nodes[1].Kill()
	s.wantRefusal(time.Second, true)
}

func TestAPauseRaisesNoAlarmForAnAccountForOtherHosts(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.srv.Exec(t, "RENAME USER "+s.a+" TO "+s.a+"@'192.0.2.%'")
	s.create(fields{"paused": true, "skip_import_rotation": true, "password": firstPassword})
	s.wantRefusal(time.Minute, false)
	s.write("rotate-role/app", nil)
	s.wantRefusal(time.Minute, false)
	s.write("static-roles/app", fields{"paused": false})
	s.wantRefusal(time.Minute, false)
}
