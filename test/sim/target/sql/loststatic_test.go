package sql_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

const overlap = 2 * time.Minute

// replaceServer gives the test another server at the same address.
func (s *simulated) replaceServer(options sql.Options) {
	s.model.Close()
	options.Name, options.Flavour = node, s.flavour
	s.model = sql.New(s.env, options)
	s.t.Cleanup(s.model.Close)
}

// newWithOverlap returns a mount whose role static has an overlap, and has finished its first one.
func newWithOverlap(t *testing.T, s *simulated) *watched {
	s.replaceServer(sql.Options{Users: []sql.User{static, {Name: "b", Password: "b"}}})
	m := newWatched(t, s)
	m.write("static-roles/static", map[string]any{
		"db_name": "main", "usernames": static.Name + ",b", "rotation_period": "1000h", "overlap": overlap.String(),
	})
	m.pass(overlap + time.Second)
	return m
}

func (m *watched) loginsOf(user string, during func()) (n int) {
	for _, c := range m.callsDuring(during) {
		if c.What == "log in "+user {
			n++
		}
	}
	return n
}

func TestAPasswordThatAnAdministratorHasReplacedIsReportedAndStaysReplaced(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.createStatic()
		leaked := m.staticPassword()
		s.model.SetPassword(static.Name, "set-by-hand")

		m.restart()
		m.passWithoutWrites(aCheck)
		m.wantProblem(`refused the password of static role "static"`, "replay first, then run: leasehold write -f sql/rotate-role/static")
		if _, warns := m.staticCreds(); !warns {
			t.Error("static-creds does not warn")
		}
		must(t, m.Periodic.Failing())

		wantDifferences(t, m.reconcile(true), "refused_password "+static.Name)
		s.wantLogin(static.Name, leaked, false)

		m.write("rotate-role/static", nil)
		m.pass(time.Second)
		m.wantProblem()
		s.wantLogin(static.Name, m.staticPassword(), true)
	})
}

func TestAPasswordIsTriedOnceForEachStartAndNeverAfterARefusal(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.issue() // so that the connection stays watched
		m.createStatic()
		password := m.staticPassword()
		wantTries := func(want int) {
			t.Helper()
			got := m.loginsOf(static.Name, func() {
				m.restart()
				m.pass(aCheck)
				m.newLeader()
				m.pass(2 * time.Minute)
			})
			if got != want {
				t.Errorf("after a restart and an election, the password was tried %d times, want %d", got, want)
			}
		}

		wantTries(1)
		s.model.SetPassword(static.Name, "in-the-middle-of-a-replay")
		wantTries(1)
		s.model.SetPassword(static.Name, password)
		wantTries(0)
		m.wantProblem("rotate-role/static")

		wantDifferences(t, m.reconcile(false))
		m.wantProblem()
		if _, warns := m.staticCreds(); warns {
			t.Error("static-creds still warns")
		}
	})
}

func TestATryWithoutAResponseIsReportedAndRepeated(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.createStatic()
		s.model.SetPassword(static.Name, "set-by-hand")
		isTry := func(c target.Call) bool { return c.What == "log in "+static.Name }
		heal := s.env.Gate.Inject(target.Fault{Only: isTry, Outcome: target.Dropped})
		m.restart()
		m.pass(aCheck)
		m.wantProblem()
		if problem := fmt.Sprint(m.Periodic.Failing()); !strings.Contains(problem, "try the password") {
			t.Errorf("got the problem %q, want that the password cannot be tried", problem)
		}

		heal()
		m.newLeader()
		m.pass(aCheck)
		m.wantProblem("rotate-role/static")
	})
}

// The model numbers its runs, so a new one that has never restarted is the first run again.
func TestAFormerPrimaryThatTakesOverWithoutARestartIsChecked(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.issue()
		m.pass(aCheck)
		m.restart() // stands for the second server
		m.pass(untilQuiet)
		m.createStatic()

		s.replaceServer(sql.Options{Users: []sql.User{static}})
		m.passWithoutWrites(aCheck)
		m.wantProblem("rotate-role/static")
	})
}

func TestBehindALoadBalancerAPasswordIsTriedOnceAtEachServer(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.issue()
		m.createStatic()
		users := []sql.User{{Name: static.Name, Password: m.staticPassword()}}

		tries := m.loginsOf(static.Name, func() {
			for _, stay := range []time.Duration{aCheck, untilQuiet, aCheck} {
				m.restart() // stands for the second server
				m.pass(stay)
				s.replaceServer(sql.Options{Users: users})
				m.pass(aCheck)
			}
		})
		if tries != 1 {
			t.Errorf("the password was tried %d times, want once at the second server", tries)
		}
		m.wantProblem()
	})
}

func TestAccountsThatAreDisabledOrForOtherHostsAreNoProblem(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		s.replaceServer(sql.Options{Users: []sql.User{static, {Name: "remote", Password: "b"}}, ForOtherHosts: []string{"remote"}})
		m := newWatched(t, s)
		m.write("static-roles/remote", map[string]any{"db_name": "main", "username": "remote", "rotation_period": "1000h"})
		m.createStatic()
		s.model.Disable(static.Name)

		tries := m.loginsOf("remote", func() {
			m.restart()
			m.passWithoutWrites(aCheck)
			wantDifferences(t, m.reconcile(true))
		})
		m.wantProblem()
		if tries > 0 {
			t.Errorf("the account that never logged in from here was tried %d times", tries)
		}
	})
}

func TestTheCheckAfterARotationSetsThePasswordAgainOnlyAtTheSameServer(t *testing.T) {
	for name, change := range map[string]func(*watched){
		"the same server":             nil,
		"a restart that a check sees": (*watched).restart,
		"a restart in a freeze": func(m *watched) {
			m.freeze()
			m.pass(90 * time.Second)
			m.restart()
			m.thaw()
		},
		"a restart after a switchover and back": func(m *watched) {
			users := []sql.User{{Name: static.Name, Password: "set-by-hand"}}
			m.restart() // stands for the second server
			m.pass(aCheck)
			m.s.replaceServer(sql.Options{Users: users})
			m.pass(time.Minute)
			m.write("rotate-role/static", nil)
			m.s.model.SetPassword(static.Name, "set-by-hand")
			m.restart()
			m.restart() // the model's second run is known
		},
		"an outage": func(m *watched) {
			m.s.model.Stop(node, false)
			m.pass(90 * time.Second)
			m.s.model.Start(node)
		},
	} {

		t.Run(name, func(t *testing.T) {
			eachFlavour(t, func(t *testing.T, s *simulated) {
				m := newWatched(t, s)
				m.createStatic()
				m.write("rotate-role/static", nil)
				s.model.SetPassword(static.Name, "set-by-hand")

				if change == nil {
					m.pass(70 * time.Second)
					s.wantLogin(static.Name, m.staticPassword(), true)
					m.wantProblem()
					return
				}

				change(m)
				m.pass(2 * time.Minute)
				s.wantLogin(static.Name, "set-by-hand", true)
				m.wantProblem("rotate-role/static")
				must(t, m.Periodic.Failing())
			})
		})
	}
}

func TestTheCheckAfterARotationChangesNoForeignAccount(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour, Users: []sql.User{static}})
		defer other.Close()
		m := newWatched(t, s)
		m.createStatic()
		m.write("rotate-role/static", nil)
		m.write("config/main", other.Connection())
		m.passWithoutWrites(90 * time.Second)
		m.wantProblem("rotate-role/static")
	})
}

func TestAnOverlapThatEndedShortlyBeforeAChangeIsReportedUntilTheNextRotation(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWithOverlap(t, s)
		s.model.FailOverLosing(30 * time.Second)
		m.passWithoutWrites(untilQuiet)
		m.wantProblem("so the former password may work", "leasehold write -f sql/rotate-role/static")
		wantDifferences(t, m.reconcile(true), "recent_overlap "+static.Name)
		s.wantLogin(static.Name, static.Password, true)

		m.write("rotate-role/static", nil)
		m.pass(time.Second)
		m.wantProblem()
		s.wantLogin(static.Name, static.Password, false)
	})
}

func TestAnOverlapThatEndedLongBeforeOrAfterAChangeIsNoProblem(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWithOverlap(t, s)
		m.write("static-roles/static", map[string]any{"overlap": "20m"})
		m.pass(untilQuiet)
		m.restart()
		m.newLeader()
		m.pass(aCheck)
		m.wantProblem()

		// No check sees this restart until the end of the overlap wakes the connection.
		m.write("rotate-role/static", nil)
		m.pass(15 * time.Minute)
		m.restart()
		m.pass(6 * time.Minute)
		m.wantProblem()
	})
}

var commandOfProblem = regexp.MustCompile(`run: leasehold write (?:-f )?sql/(\S+)( skip_overlap=true)?`)

// Whatever a server loses of a static role, an operator who runs what the problems name ends up with the right passwords.
func TestTheCommandsOfProblemsPutStaticRolesRight(t *testing.T) {
	for _, shape := range []struct {
		name    string
		flavour sql.Flavour
		fields  map[string]any
	}{
		{"one password", sql.Postgres, map[string]any{"username": "a"}},
		{"one password", sql.MySQL, map[string]any{"username": "a"}},
		{"two accounts", sql.Postgres, map[string]any{"usernames": "a,b", "overlap": overlap.String()}},
		{"two accounts", sql.MySQL, map[string]any{"usernames": "a,b", "overlap": overlap.String()}},
		{"two passwords", sql.MySQL, map[string]any{"username": "a", "overlap": overlap.String()}},
	} {

		for seed := range uint64(testsize.Pick(3, 40)) {
			t.Run(fmt.Sprintf("%s/%s/%d", shape.flavour, shape.name, seed), func(t *testing.T) {
				withFlavour(t, shape.flavour, func(t *testing.T, s *simulated) {
					s.replaceServer(sql.Options{Users: []sql.User{{Name: "a", Password: "a"}, {Name: "b", Password: "b"}}})
					h := &history{watched: newWatched(t, s), random: rand.New(rand.NewPCG(seed, 0))}
					h.write("static-roles/static", with(map[string]any{"db_name": "main", "rotation_period": "1000h"}, shape.fields))

					for range 4 {
						h.runEpisode()
					}
				})
			})
		}
	}
}

// history is a static role to which random things happen.
type history struct {
	*watched
	random *rand.Rand
	story  []string
	shown  []sql.User // by static-creds, in order
}

func (h *history) tell(format string, args ...any) {
	h.story = append(h.story, fmt.Sprintf(format, args...))
}

func (h *history) read() (warns bool) {
	u, warns := h.staticCreds()
	if !slices.Contains(h.shown, u) {
		h.shown = append(h.shown, u)
	}
	return warns
}

func (h *history) rotate(skipOverlap bool) {
	h.read()
	h.write("rotate-role/static", map[string]any{"skip_overlap": skipOverlap})
	h.read()
}

// runEpisode rotates, loses some of that, follows the problems, and checks the passwords once no overlap runs.
func (h *history) runEpisode() {
	h.pass(overlap + aCheck)
	begun := time.Now()
	skipOverlap := h.random.IntN(3) == 0
	h.rotate(skipOverlap)
	wait := time.Duration(1+h.random.IntN(240)) * time.Second
	h.pass(wait)
	lost := time.Duration(h.random.Int64N(int64(time.Since(begun) + time.Minute)))
	h.tell("rotate (skip_overlap=%v), wait %s, lose %s", skipOverlap, wait, lost)

	frozen := h.random.IntN(3) == 0
	if frozen {
		h.tell("in a freeze")
		h.freeze()
	}
	h.s.model.FailOverLosing(lost)
	if h.random.IntN(3) == 0 {
		h.tell("new leader")
		h.newLeader()
	}
	if frozen {
		h.passInSilence(time.Minute)
		h.thaw()
	}

	h.pass(70 * time.Second)
	if command := commandOfProblem.FindStringSubmatch(h.problems()); command != nil {
		h.tell("%s", command[0])
		h.rotate(command[2] != "")
	}
	h.pass(overlap + aCheck)

	if warns := h.read(); warns {
		h.t.Fatalf("static-creds warns after: %s", strings.Join(h.story, ", "))
	}
	if h.problems() != "" {
		h.t.Fatalf("got the problem %q, want none, after: %s", h.problems(), strings.Join(h.story, ", "))
	}
	for i, u := range h.shown {
		if got, want := h.s.model.LogIn(node, u.Name, u.Password), i == len(h.shown)-1; got != want {
			h.t.Fatalf("password %d of %d works: %v, after: %s", i+1, len(h.shown), got, strings.Join(h.story, ", "))
		}
	}
}
