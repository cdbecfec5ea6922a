package sim

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// healLimit is how long a step of the operator may keep failing when there are no more faults. For five minutes, AWS is not believed
// that a new user does not exist.
const healLimit = 8 * time.Minute

// probeLimit is how long an idle mount may stay down after healing: a probe that still hangs, the pause, and the next one.
const probeLimit = 75 * time.Second

const healer = "after healing"

// finish heals all faults, does what is left to an operator, and checks invariant 6.
func (w *world) finish() {
	defer w.record(func(h *judge.History) { h.End = w.since() })
	a := w.actor(healer, w.plan.Seed+1)
	if !a.healFaults() {
		return
	}

	w.awaitSteps()
	if !a.persist("release the hold", a.release) {
		return
	}
	for _, m := range w.mounts {
		if !a.persist("put "+m.Name+" in order", func() bool { return a.putInOrder(m) }) {
			return
		}
	}

	w.awaitHealed(time.Minute, time.Second, func() bool { return w.calmFrom() != judge.Never })
	w.pass(w.calmFrom() + 2*readInterval + 5*time.Second)
	// The judge lets a rotation wait for two overlaps. Until then, one by hand would hide that it is stuck.
	w.awaitHealed(2*longestOverlap*time.Second+4*readInterval+5*time.Second, time.Second, func() bool { return !w.rotationDue() })

	for _, m := range w.mounts {
		a.expectUp(m)
		a.useOwnAccount(m)
		a.empty(m)
		a.useSlots(m)
	}

	w.audit.check(w)
	a.checkSite()
}

func (a *actor) healFaults() bool {
	a.tell("all faults are healed")
	a.net.Heal()
	a.env.Gate.Heal()
	for _, h := range a.hosts {
		h.disk.heal()
	}
	for _, m := range a.mounts {
		for _, host := range m.model.Hosts() {
			m.model.Start(host)
		}
	}

	if a.whole() {
		return true
	}
	defer a.trouble("")(recoveryTime)
	if !a.awaitHealed(leadLimit+levelLimit, 100*time.Millisecond, a.whole) {
		a.find(judge.Healed, nil, "the cluster is not whole: %s", a.lacking())
		return false
	}
	return true
}

func (w *world) awaitSteps() {
	done := make(chan struct{})
	go func() {
		w.steps.Wait()
		close(done)
	}()
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
			w.tend(true)
		}
	}
}

// pass lets time pass until t.
func (w *world) pass(t judge.Time) {
	w.awaitHealed(t-w.since(), time.Second, func() bool { return false })
}

// calmFrom returns when Leasehold must have recovered from the last fault, and no attempt of a call is on its way any more.
func (w *world) calmFrom() judge.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.since()
	for _, trouble := range w.facts.Troubles {
		t = max(t, trouble.Until)
	}
	if w.plan.Flaky {
		t = max(t, w.since()+longestDelay)
	}
	if slices.ContainsFunc(w.facts.Restores, func(r judge.Restore) bool { return r.Foreign }) {
		t = max(t, w.since()+2*time.Minute) // for two scheduled comparisons
	}
	return t
}

// rotationDue reports whether the last read of any static role had a ttl of 0.
func (w *world) rotationDue() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	due := make(map[[2]string]bool)
	for _, s := range w.facts.Showings {
		due[[2]string{s.Mount, s.Role}] = s.TTL == 0
	}
	return slices.Contains(slices.Collect(maps.Values(due)), true)
}

// persist repeats a step of the operator until it succeeds. If it never does, that breaks invariant 6, and the operator tries no other:
// a process that replays has no memory for that.
func (a *actor) persist(what string, try func() bool) bool {
	if a.stuck {
		return false
	}
	for pause, until := time.Second/2, a.since()+healLimit; a.since() < until; pause = min(2*pause, 20*time.Second) {
		a.tend(true)
		if try() {
			return true
		}
		time.Sleep(pause)
	}
	a.find(judge.Healed, staticAccounts, "the operator cannot %s", what)
	a.stuck = true
	return false
}

func (a *actor) putInOrder(m *mount) bool {
	if list := a.locate(m); list != nil && list[a.pathOf(m)+"/"] != nil {
		// The connection comes first: the deletion of its namespace cannot end without it, and provide waits for that.
		if !a.thaw(m) || !a.provideConnection(m) {
			return false
		}
	}
	return a.provide(m) && (!a.rewound() || a.repair(m))
}

// expectUp checks that a mount is no longer reported down, before the operator's own calls reach its target.
func (a *actor) expectUp(m *mount) {
	var down any
	if !a.awaitHealed(probeLimit, 5*time.Second, func() bool {
		list := a.locate(m)
		if list == nil { // a flaky client's deletion may have arrived after putInOrder
			a.provideNamespace(m)
		}
		shown, _ := list[a.pathOf(m)+"/"].(map[string]any)
		down = shown["target_down"]
		return list != nil && down == nil
	}) {
		a.find(judge.Healed, nil, "%s is still reported down: %v", m.Name, down)
	}
}

// useOwnAccount proves that Leasehold can still do everything at a target.
func (a *actor) useOwnAccount(m *mount) {
	a.persist("put "+m.Name+" in order", func() bool { return a.provide(m) })
	t := a.tokensOf(m)
	for _, role := range []string{shortRole, longRole} {
		a.persist("get a credential of "+role+" at "+m.Name, func() bool { return a.issueAs(t[len(t)-1], m, role) != nil })
	}

	for _, s := range m.Statics {
		if !m.lostChanges {
			a.expectPassword(m, s)
		}
		if a.persist("rotate "+s.Name+" at "+m.Name, func() bool { return a.rotate(m, s, true) }) {
			a.expectOneNewPassword(m, []string{s.FirstHash}, func(name string) bool { return slices.Contains(s.Accounts, name) })
			a.expectPassword(m, s)
		}
	}

	if m.model.RotatePath() == "" || !a.expectRootRotation(m) { // this may only complete one that was interrupted
		return
	}

	var before []string
	for _, account := range a.env.Ledger.Accounts(m.Nodes[0]) {
		before = append(before, account.Secrets...)
	}
	if a.expectRootRotation(m) {
		a.expectOneNewPassword(m, before, m.IsOwn)
	}
}

// expectPassword reads a static role until it gets a password without a warning. The judge checks that it works.
func (a *actor) expectPassword(m *mount, s judge.Static) {
	a.persist("read "+s.Name+" at "+m.Name+" without a warning", func() bool {
		_, err := a.readStatic(m, s, "")
		if err != nil {
			a.tellCall(m.root(), "read "+a.pathOf(m)+"/static-creds/"+s.Name, reply{judge.Call{Sent: a.since()}, err})
		}
		// A paused role gets neither its first password, nor a new one after a restore.
		if errors.Is(err, errWarned) || (err != nil && strings.Contains(err.Error(), "it is paused")) {
			a.setPaused(m, s, "")
		}
		if errors.Is(err, errWarned) && strings.Contains(err.Error(), "the server refuses") { // as the warning asks
			a.rotate(m, s, true)
		}
		return err == nil
	})
}

// expectRootRotation reports whether rotate-root has succeeded.
func (a *actor) expectRootRotation(m *mount) bool {
	return a.persist("rotate the root at "+m.Name, func() bool { return a.rotateRoot(m).ok() })
}

// expectOneNewPassword checks accounts after a rotation that leaves no older password, also none that was never shown.
func (a *actor) expectOneNewPassword(m *mount, old []string, picked func(name string) bool) {
	for _, node := range m.Nodes {
		for _, account := range a.env.Ledger.Accounts(node) {
			if picked(account.Name) && (len(account.Secrets) != 1 || slices.Contains(old, account.Secrets[0])) {
				a.find(judge.Healed, []string{account.Name}, "%s has the passwords %.6s at %s after a rotation", account.Name, account.Secrets, node)
			}
		}
	}
}

// useSlots proves that no lock and no slot of max_holders is blocked for good.
func (a *actor) useSlots(m *mount) {
	a.persist("take a lock", func() bool { return a.write(m.root(), locksPath+"/job", nil).ok() })
	if !m.holders {
		return
	}
	tokens := a.tokensOf(m)
	a.persist("get a credential of "+soloRole+" at "+m.Name, func() bool {
		return (!m.orphans || a.reconcile(m)) && a.issueAs(tokens[len(tokens)-1], m, soloRole) != nil
	})
}

// empty revokes all leases of a mount. Then its target must have no leased account left.
func (a *actor) empty(m *mount) {
	if !a.persist("revoke all at "+m.Name, func() bool { return a.revokePrefix(m, a.pathOf(m), api.RevokeOptions{How: api.Waiting}) }) {
		return
	}
	var left []string
	a.awaitHealed(2*time.Minute, 5*time.Second, func() bool {
		if left = a.leasedAccounts(m); len(left) > 0 && m.orphans {
			a.reconcile(m)
		}
		return len(left) == 0
	})
	if len(left) > 0 {
		a.find(judge.Healed, left, "%s has accounts without a lease: %v", m.Name, left)
	}
}

// leasedAccounts returns the accounts at a mount's target that Leasehold has yet to remove.
func (w *world) leasedAccounts(m *mount) (names []string) {
	isSQL := m.model.MountType() == "database" && !m.Repairs
	rewound := w.accountsBeforeRewind()
	for _, node := range m.Nodes {
		for _, account := range w.env.Ledger.Accounts(node) {
			// A rewind loses the record that a disabled SQL user is still to be dropped. A comparison then takes it for one that is kept.
			isKept := isSQL && rewound[account.Name] && len(account.Secrets) == 0 && account.Sessions == 0
			if m.isLeased(account) && !isKept {
				names = append(names, account.Name)
			}
		}
	}
	return names
}

// accountsBeforeRewind returns the names of the accounts that were created before the last rewind had settled.
func (w *world) accountsBeforeRewind() map[string]bool {
	var last time.Time
	w.record(func(h *judge.History) {
		for _, r := range h.Rewinds() {
			if settled := h.Start.Add(r.Settled); settled.After(last) {
				last = settled
			}
		}
	})

	names := map[string]bool{}
	for _, c := range w.env.Ledger.Changes() {
		if !c.At.After(last) {
			names[c.Name] = true
		}
	}
	return names
}
