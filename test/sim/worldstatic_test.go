package sim

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// readInterval is how often a reader asks for a static password. Each response is a promise, so frequent ones make the rules tight.
const readInterval = 1500 * time.Millisecond

// shortestOverlap and longestOverlap limit a role's overlap, in seconds.
const shortestOverlap, longestOverlap = 5, 10

var errWarned = errors.New("it has a warning")

var staticOperations = []operation{
	{name: "rotate a static role", times: 6, share: 60, run: onStatic(func(a *actor, m *mount, s judge.Static) { a.rotate(m, s, false) })},
	{name: "rotate after a leak", times: 2, share: 20, run: onStatic(func(a *actor, m *mount, s judge.Static) { a.rotate(m, s, true) })},
	{name: "change a schedule", times: 3, share: 25, run: onStatic((*actor).reschedule)},
	{name: "pause or resume", times: 4, share: 15, run: onStatic((*actor).pauseStatic)},
	{name: "delete a static role", times: 2, share: 8, run: onStatic((*actor).deleteStatic)},
}

func onStatic(do func(*actor, *mount, judge.Static)) func(*actor) {
	return func(a *actor) {
		if m := a.anyMount(); len(m.Statics) > 0 {
			do(a, m, pick(a.rng, m.Statics))
		}
	}
}

func (w *world) startReaders() {
	for i, m := range w.mounts {
		for k, s := range m.Statics {
			a := w.actor("reader", w.plan.Seed+uint64(10*i+k))
			w.background.Go(func() {
				for last := ""; ; {
					last, _ = a.readStatic(m, s, last)
					if !w.sleep(readInterval) {
						return
					}
				}
			})
		}
	}
}

// readStatic reads a role's password, and logs in with it unless that is the last one. It returns the newest that it knows,
// and an error unless it has got one without a warning.
func (a *actor) readStatic(m *mount, s judge.Static, last string) (string, error) {
	secret, r := a.read(m.root(), a.pathOf(m)+"/static-creds/"+s.Name)
	if secret == nil || !r.ok() {
		return last, cmp.Or(r.err, errors.New("it does not exist"))
	}

	user, password := m.model.Credential(secret.Data)
	ttl, _ := strconv.Atoi(fmt.Sprint(secret.Data["ttl"]))
	shown := judge.Showing{
		Call: r.Call, Mount: m.Name, Role: s.Name, User: user, Hash: m.model.Secret(user, password),
		TTL: time.Duration(ttl) * time.Second, Warned: len(secret.Warnings) > 0,
	}
	a.record(func(h *judge.History) { h.Showings = append(h.Showings, shown) })

	now := shown.Hash + strings.Join(secret.Warnings, " ")
	if now != last {
		a.tellAbout(m, user, "%s shows %s with %.6s and a ttl of %d s %q", s.Name, user, shown.Hash, ttl, secret.Warnings)
		a.logIn(m, user, password)
	}
	if shown.Warned {
		return now, fmt.Errorf("%w: %q", errWarned, secret.Warnings)
	}
	return now, nil
}

// schedule returns a random period and overlap for a role.
func (a *actor) schedule(m *mount, s judge.Static) (fields map[string]any, overlap int) {
	if len(s.Accounts) == 2 || (m.twoPasswords && !a.chance(4)) {
		overlap = shortestOverlap + a.rng.IntN(longestOverlap-shortestOverlap+1)
	}
	return map[string]any{"rotation_period": pick(a.rng, []int{0, 15, 25, 3600, 3600, 3600}), "overlap": overlap}, overlap
}

func (a *actor) createStatic(m *mount, s judge.Static) bool {
	fields, overlap := a.schedule(m, s)
	fields["db_name"] = "main"
	if len(s.Accounts) == 1 {
		fields["username"] = s.Accounts[0]
	} else {
		fields["usernames"] = strings.Join(s.Accounts, ",")
	}
	if _, isSQL := m.model.(sqlModel); isSQL && (overlap == 0 || len(s.Accounts) == 2) && a.chance(3) {
		maps.Copy(fields, sql.StaticRole())
	}

	takeOver := a.begin == 0 && a.chance(6)
	if takeOver {
		fields["skip_import_rotation"], fields["password"] = true, firstPassword
	}

	r := a.writeAt(m, "static-roles/"+s.Name, fields)
	if takeOver {
		a.event(r.Call, judge.TakeOver, m.Name, s.Name)
	}
	a.event(r.partial(), judge.Create, m.Name, s.Name)
	a.set(r.partial(), judge.DeletedKey(m.Name, s.Name), "")
	a.set(r.partial(), judge.OverlapKey(m.Name, s.Name), strconv.Itoa(overlap))
	a.set(r.partial(), judge.PeriodKey(m.Name, s.Name), fmt.Sprint(fields["rotation_period"]))
	a.set(r.partial(), judge.PausedKey(m.Name, s.Name), "")
	return r.ok()
}

func (a *actor) rotate(m *mount, s judge.Static, skipOverlap bool) bool {
	r := a.writeAt(m, "rotate-role/"+s.Name, map[string]any{"skip_overlap": skipOverlap})
	a.event(r.partial(), judge.Rotate, m.Name, s.Name)
	if skipOverlap {
		a.event(r.partial(), judge.SkipOverlap, m.Name, s.Name)
	}
	return r.ok()
}

func (a *actor) reschedule(m *mount, s judge.Static) {
	fields, overlap := a.schedule(m, s)
	r := a.writeAt(m, "static-roles/"+s.Name, fields)
	a.event(r.Call, judge.Rewrite, m.Name, s.Name)
	a.set(r.Call, judge.PeriodKey(m.Name, s.Name), fmt.Sprint(fields["rotation_period"]))
	a.set(r.Call, judge.OverlapKey(m.Name, s.Name), strconv.Itoa(overlap))
}

func (a *actor) pauseStatic(m *mount, s judge.Static) {
	a.setPaused(m, s, pick(a.rng, []string{"", judge.On}))
}

func (a *actor) setPaused(m *mount, s judge.Static, paused string) {
	r := a.writeAt(m, "static-roles/"+s.Name, map[string]any{"paused": paused == judge.On})
	a.event(r.Call, judge.Rewrite, m.Name, s.Name)
	a.set(r.Call, judge.PausedKey(m.Name, s.Name), paused)
}

func (a *actor) deleteStatic(m *mount, s judge.Static) {
	r := a.delete(m.root(), a.pathOf(m)+"/static-roles/"+s.Name)
	a.event(r.Call, judge.Delete, m.Name, s.Name)
	a.set(r.Call, judge.DeletedKey(m.Name, s.Name), judge.On)
}
