package sql_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/internal/dial/dialtest"
	"github.com/leasehold/leasehold/internal/simnet"
	"github.com/leasehold/leasehold/lessor/periodic"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

const (
	historySeeds   = 40
	historyEvents  = 40
	historyOverlap = 10 * time.Minute
	rolePath       = "static-roles/static"
)

type roleShape struct {
	name     string
	flavour  sql.Flavour
	accounts []string
	overlap  time.Duration
}

func TestStaticRolesSurviveRandomFailovers(t *testing.T) {
	for _, shape := range []roleShape{
		{"one password", sql.Postgres, []string{"a"}, 0},
		{"one password", sql.MySQL, []string{"a"}, 0},
		{"two accounts", sql.Postgres, []string{"a", "b"}, historyOverlap},
		{"two accounts", sql.MySQL, []string{"a", "b"}, historyOverlap},
		{"two passwords", sql.MySQL, []string{"a"}, historyOverlap},
	} {
		for seed := range uint64(historySeeds) {
			t.Run(fmt.Sprintf("%s/%s/%d", shape.flavour, shape.name, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { newHistory(t, shape, seed).run() })
			})
		}
	}
}

func TestTheCurrentPasswordWorksWhileTheFormerIsPutBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, roleShape{"two passwords", sql.MySQL, []string{"a"}, historyOverlap}, 0)
		h.story = []string{"lose a rotation, and rotate before the repair"}
		rotate := func() {
			h.handle(backend.Write, "rotate-role/static", nil)
			h.read()
		}
		h.wait(historyOverlap)
		h.wait(time.Minute)
		rotate()
		h.wait(historyOverlap)
		h.s.model.FailOverLosing(historyOverlap + time.Second)
		h.newLeader()
		rotate()
		former, current := h.shown[len(h.shown)-2], h.shown[len(h.shown)-1]
		if h.works(former) {
			t.Fatal("the former password was not lost")
		}
		before := len(h.s.env.Ledger.Changes())
		h.refusalsLeft = 1
		h.settle()
		for _, c := range h.s.env.Ledger.Changes()[before:] {
			if c.Name == current.Name && !slices.Contains(c.Secrets, target.Hash(current.Password)) {
				t.Errorf("a change took the current password away: %+v", c)
			}
		}
	})
}

// history is a static role to which random things happen. It runs the tasks and the role's timer in turn, to tell their changes apart.
type history struct {
	repaired
	roleShape
	random        *rand.Rand
	story         []string
	forOtherHosts []string

	shown []sql.User // by static-creds, in order, after the accounts' first passwords
	// movedAt is len(shown) when the tasks last saw a new address, foreignAt at the last change to somebody else's server, and
	// handSetAt when a password was last set by hand.
	movedAt, foreignAt, handSetAt int
	warnedInPauseAt               int    // likewise
	seenHost                      string // by the tasks
	overlapEnds                   time.Time
	paused, frozen, shownInPause  bool
	unnoticed                     bool // a password was set by hand, and the server has not changed since
	refusalsLeft                  int  // that the tasks may still cause
}

func newHistory(t *testing.T, shape roleShape, seed uint64) *history {
	env := target.NewEnv(simnet.New(1))
	h := &history{roleShape: shape, random: rand.New(rand.NewPCG(seed, 0))}
	h.s = &simulated{t: t, flavour: shape.flavour, env: env, dialer: dialtest.Simulated(env.Net, "leasehold")}
	if shape.overlap == 0 && seed%2 == 0 { // an overlap begins only after a login
		h.forOtherHosts = shape.accounts
	}
	h.s.model, h.shown = h.newServer(), h.newUsers()
	t.Cleanup(func() { h.s.model.Close() })
	h.repaired = newRepaired(t, h.s)
	role := map[string]any{"db_name": "main", "rotation_period": "1000h", "overlap": shape.overlap.String()}
	if len(h.accounts) == 1 {
		role["username"] = h.accounts[0]
	} else {
		role["usernames"] = strings.Join(h.accounts, ",")
	}
	h.handle(backend.Write, rolePath, role)
	h.seenHost, h.handSetAt = h.host(), len(h.shown)
	h.read()
	return h
}

func (h *history) uniqueName() string { return fmt.Sprint("step", len(h.story)) }

func (h *history) newUsers() (users []sql.User) {
	for _, name := range slices.Backward(h.accounts) {
		users = append(users, sql.User{Name: name, Password: h.uniqueName()})
	}
	return users
}

func (h *history) newServer() *sql.Model {
	return sql.New(h.s.env, sql.Options{Name: h.uniqueName(), Flavour: h.flavour, Users: h.newUsers(), ForOtherHosts: h.forOtherHosts})
}

func (h *history) run() {
	events := []struct {
		name string
		do   func()
	}{
		{"rotate", h.rotate},
		{"wait for an overlap", func() { h.wait(historyOverlap) }},
		{"paused", func() { h.setPaused(h.random.IntN(2) == 0) }},
		{"frozen", func() { h.setFrozen(h.random.IntN(2) == 0) }},
		{"resume and thaw", h.resumeAndThaw},
		{"fail over", h.failOver},
		{"restart", h.restart},
		{"move to", h.move},
		{"set by hand", h.setByHand},
		{"new leader", h.newLeader},
	}
	for range historyEvents {
		event := events[h.random.IntN(len(events))]
		h.story = append(h.story, event.name)
		h.refusalsLeft = 3 // each valid password by the repair, and one by the check of paused roles
		event.do()
		if h.random.IntN(2) == 0 {
			h.settle()
		}
	}
	h.story = append(h.story, "resume and thaw")
	h.resumeAndThaw()
	h.settle()
}

func (h *history) tell(detail any) { h.story[len(h.story)-1] += fmt.Sprint(" ", detail) }

func (h *history) fail(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s, after: %s", fmt.Sprintf(format, args...), strings.Join(h.story, ", "))
}

func (h *history) rotate() {
	req := h.Request(h.mount.mount, backend.Write, "rotate-role/static")
	skip := h.random.IntN(3) == 0
	req.Params = map[string]any{"skip_overlap": skip}
	if _, err := h.Router.Handle(h.t.Context(), req); err != nil { // in a freeze or an overlap
		h.tell("in vain")
		return
	}
	h.read()
	if skip {
		h.tell("without overlap")
		h.overlapEnds = time.Now()
	}
}

func (h *history) setPaused(paused bool) {
	h.tell(paused)
	h.paused = paused
	h.handle(backend.Write, rolePath, map[string]any{"paused": paused})
}

func (h *history) setFrozen(frozen bool) {
	h.tell(frozen)
	if frozen {
		must(h.t, h.Mounts.Freeze(h.t.Context(), "", "sql/", "a test", 0))
	} else if h.frozen {
		must(h.t, h.Mounts.Thaw(h.t.Context(), "", "sql/"))
	}
	h.frozen = frozen
}

func (h *history) resumeAndThaw() {
	h.setPaused(false)
	h.setFrozen(false)
}

func (h *history) failOver() {
	lost := time.Second << h.random.IntN(13)
	h.tell(fmt.Sprint("losing ", lost))
	h.s.model.FailOverLosing(lost)
	h.unnoticed = false
}

func (h *history) restart() {
	h.s.model.Stop(h.host(), false)
	h.s.model.Start(h.host())
	h.unnoticed = false
}

func (h *history) move() {
	former := h.s.model
	defer former.Close()
	h.unnoticed = false
	if h.random.IntN(3) == 0 {
		h.tell("a foreign server")
		h.s.model, h.foreignAt = h.newServer(), len(h.shown)
	} else {
		h.tell("a replica")
		h.s.model = former.Replica(h.uniqueName())
		h.failOver()
	}
	h.handle(backend.Write, "config/main", h.s.model.Connection())
}

func (h *history) setByHand() {
	name := h.accounts[h.random.IntN(len(h.accounts))]
	h.tell(name)
	h.s.model.SetPassword(name, h.uniqueName())
	h.handSetAt, h.unnoticed = len(h.shown), true
}

func (h *history) newLeader() {
	engine := database.New(database.Options{Dialer: h.s.dialer, Dialects: sql.Dialects()})
	h.t.Cleanup(func() { engine.Close() })
	h.Backends = backend.NewRegistry(engine)
	h.Core = h.NewCore(nil)
}

func (h *history) host() string { return h.s.model.Nodes()[0] }

func (h *history) works(u sql.User) bool { return h.s.model.LogIn(h.host(), u.Name, u.Password) }

// read notes a new password.
func (h *history) read() (warns bool) {
	resp, err := h.Router.Handle(h.t.Context(), h.Request(h.mount.mount, backend.Read, "static-creds/static"))
	must(h.t, err)
	if u := (sql.User{Name: resp.Data["username"].(string), Password: resp.Data["password"].(string)}); !slices.Contains(h.shown, u) {
		h.shown, h.overlapEnds, h.shownInPause = append(h.shown, u), time.Now().Add(h.overlap), h.paused
	}
	if h.paused && len(resp.Warnings) > 0 {
		h.warnedInPauseAt = len(h.shown)
	}
	return len(resp.Warnings) > 0
}

// wait lets time pass, and then does what is due for the role.
func (h *history) wait(d time.Duration) {
	h.Clock.Advance(d)
	time.Sleep(d)
	for _, r := range h.Router.Rotators() {
		if paths, _ := r.Paths(h.mount.mount); !h.frozen && slices.Contains(paths, rolePath) {
			attempt := periodic.Attempt{Mount: h.mount.mount, Path: rolePath, Number: 1, Allowed: func() error { return nil }}
			for range 2 { // the end of an overlap, and the check after a rotation
				_ = r.Run(h.t.Context(), attempt)
			}
		}
	}
	h.read()
}

// runTasks checks what must hold in every round.
func (h *history) runTasks() (failure error) {
	current := h.shown[len(h.shown)-1]
	if h.works(current) { // the role's timer has set it before any task could see the new address
		h.foreignAt = 0
	}
	if h.seenHost != h.host() {
		h.seenHost, h.movedAt = h.host(), len(h.shown)
	}
	foreign := h.foreignAt == len(h.shown)
	spared := slices.DeleteFunc(slices.Clone(h.shown), func(u sql.User) bool { return !h.works(u) })
	if !h.works(current) { // setting it again replaces the passwords of its account
		spared = slices.DeleteFunc(spared, func(u sql.User) bool { return u.Name == current.Name })
	}
	if former := h.shown[len(h.shown)-2]; time.Now().Before(h.overlapEnds) && !h.works(former) {
		spared = slices.DeleteFunc(spared, func(u sql.User) bool { return u.Name == former.Name })
	}
	changes, refusals := len(h.s.env.Ledger.Changes()), h.s.model.RefusedLogins()
	for _, job := range h.Router.Jobs() {
		_, err := job.Run(h.t.Context(), h.mount.mount, func() error { return nil })
		failure = errors.Join(failure, err)
	}
	h.refusalsLeft -= h.s.model.RefusedLogins() - refusals
	switch changed := len(h.s.env.Ledger.Changes()) > changes; {
	case changed && h.paused:
		h.fail("an account of a paused role was changed")
	case changed && foreign:
		h.fail("an account of a foreign server was changed")
	case h.frozen && slices.ContainsFunc(spared, func(u sql.User) bool { return !h.works(u) }):
		h.fail("a password was ended in a freeze")
	case h.refusalsLeft < 0:
		h.fail("too many logins were refused")
	}
	return failure
}

// settle checks that exactly the valid passwords work, unless the operator is told otherwise.
func (h *history) settle() {
	h.tell("and settle")
	var failure error
	for range 4 {
		h.wait(11 * time.Second)
		failure = h.runTasks()
	}
	warns, current := h.read(), len(h.shown)-1
	switch {
	case h.paused, h.unnoticed:
		return
	case warns && failure != nil && (h.movedAt == len(h.shown) || h.warnedInPauseAt == len(h.shown)):
		return
	case warns, failure != nil:
		h.fail("static-creds warns: %v, and the tasks return %v", warns, failure)
	}
	// Clients may hold another password than the one that was shown last, if somebody else may have set the account's.
	formerIsOwed := max(h.movedAt, h.handSetAt) < current && !h.shownInPause
	inOverlap := time.Now().Before(h.overlapEnds)
	for i, u := range h.shown {
		valid := i == current || (i == current-1 && inOverlap)
		switch works := h.works(u); {
		case i != current && inOverlap && !formerIsOwed:
		case valid && !works:
			h.fail("the valid password %d of %d is refused", i, current)
		case !valid && works && !h.frozen:
			h.fail("the retired password %d of %d works", i, current)
		}
	}
}
