package sim

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

const (
	saveSnapshot = "save a snapshot"
	undoChanges  = "undo some changes"
)

var backupOperations = []operation{
	{name: saveSnapshot, times: 4, share: 50, run: (*actor).save},
	{name: "restore", times: 3, share: 70, needs: saveSnapshot, run: (*actor).restoreAndRelease},
	{name: "restore after revocations", times: 1, share: 25, run: onMount((*actor).restoreAfterRevocations)},
	{name: "try a copy", times: 1, share: 30, run: (*actor).tryCopy},
	{name: undoChanges, times: 1, share: 25, run: onMount((*actor).undoChanges)},
}

type savedSnapshot struct {
	judge.Call
	data []byte
}

func (a *actor) save() {
	var data bytes.Buffer
	r := a.call(asRoot(""), "save a snapshot", func(ctx context.Context, c *api.Client) error { return c.Snapshot(ctx, &data) })
	if r.ok() {
		a.record(func(*judge.History) { a.snapshots = append(a.snapshots, savedSnapshot{r.Call, data.Bytes()}) })
	}
}

// anySnapshot returns a snapshot, and gives the nodes the seal keys that it may need. The caller must be alone.
func (a *actor) anySnapshot() (savedSnapshot, bool) {
	a.mu.Lock()
	list, retired := a.snapshots, a.retired
	a.retired = nil
	a.mu.Unlock()
	if len(retired) > 0 {
		a.setSealKeys(append(a.sealKeys(), retired...))
	}
	if len(list) == 0 {
		return savedSnapshot{}, false
	}
	s := pick(a.rng, list)
	return s, a.site == nil || a.prepareFor(s.data, a.currentHosts(), a.up())
}

func (a *actor) sendSnapshot(as caller, s savedSnapshot, o api.RestoreOptions) reply {
	what := fmt.Sprintf("restore the snapshot of %.3f s %+v", s.Got.Seconds(), o)
	return a.call(as, what, func(ctx context.Context, c *api.Client) error {
		_, err := c.Restore(ctx, bytes.NewReader(s.data), o)
		return err
	})
}

// undoChanges makes sure that a restore loses something at a target.
func (a *actor) undoChanges(m *mount) {
	a.save()
	a.changeTargetOften(m)
	a.wait(0, 20*time.Second)
	a.restoreAndRelease()
}

// restoreAfterRevocations makes sure that there is a revocation, a renewal, a new token and a new credential for a restore to get wrong.
func (a *actor) restoreAfterRevocations(m *mount) {
	leaked, _ := a.privateToken(m, 0)
	renewed := a.issue(m, shortRole)
	a.save()

	if leaked != nil {
		a.revokeUnused(leaked)
	}
	newer, _ := a.privateToken(m, 0)
	a.issue(m, longRole)
	if renewed != nil {
		a.wait(0, 4*time.Second)
		a.renew(m, renewed)
	}

	a.restoreAndRelease()
	for _, t := range []*token{leaked, newer} {
		if t != nil {
			a.issueAs(t, m, shortRole)
		}
	}
}

// revokeUnused revokes a token that has no children and no leases.
func (a *actor) revokeUnused(t *token) {
	r := a.call(t.mount.root(), "revoke the token "+t.name, func(ctx context.Context, c *api.Client) error {
		return c.RevokeToken(ctx, t.secret)
	})
	a.set(r.partial(), judge.TokenKey(t.name), "")
}

func (a *actor) restoreAndRelease() {
	restored := false
	a.alone(func() {
		s, ok := a.anySnapshot()
		if !ok {
			return
		}
		o := api.RestoreOptions{Force: a.chance(4), Rewind: a.chance(3)}
		r := a.sendSnapshot(asRoot(""), s, o)
		if restored = r.Outcome != judge.Refused; restored {
			a.restored(judge.Restore{Call: r.Call, Snapshot: s.Call, KeepsLeases: !o.Rewind})
		}
	})

	if restored {
		a.wait(0, 10*time.Second)
		a.release()
		a.wait(0, 5*time.Second)
		for _, m := range a.mounts {
			if a.chance(2) && a.rewound() {
				a.alone(func() { a.repair(m) })
			}
		}
	}
}

// rewound reports whether a restore may have taken the leases back. Without that, the operator neither reconciles nor repairs.
func (w *world) rewound() (rewound bool) {
	w.record(func(h *judge.History) { rewound = len(h.Rewinds()) > 0 })
	return rewound
}

// restored records a restore, and does what the manual asks for during the hold.
func (a *actor) restored(r judge.Restore) {
	a.record(func(h *judge.History) {
		h.Restores = append(h.Restores, r)
		for _, m := range a.mounts {
			m.orphans = m.orphans || len(h.Rewinds()) > 0
		}
	})
	for _, m := range a.mounts {
		if a.accountChanged(m, r.Snapshot.Sent) {
			a.suspect(m)
		}
	}
	for _, m := range a.mounts {
		if a.locate(m) != nil {
			a.provideConnection(m)
		}
	}
}

// accountChanged reports whether a snapshot from a time may lack a mount's present password, or a connection.
func (w *world) accountChanged(m *mount, since judge.Time) bool {
	w.mu.Lock()
	suspected := slices.ContainsFunc(w.facts.Troubles, func(t judge.Trouble) bool { return t.Mount == m.Name && t.Until > since })
	w.mu.Unlock()
	return suspected || slices.ContainsFunc(w.env.Ledger.Changes(), func(c target.Change) bool {
		return slices.Contains(m.Nodes, c.Node) && m.IsOwn(c.Name) && c.At.Sub(w.start) >= since
	})
}

// release ends the hold, and reports whether there is none any more.
func (a *actor) release() bool {
	status, r := a.read(asRoot(""), "sys/storage/raft/hold")
	if status == nil {
		return false
	}
	if status.Data["held"] != true {
		a.set(r.Call, judge.HoldKey, "")
		return true
	}
	if a.chance(3) {
		a.event(a.write(asRoot(""), "sys/storage/raft/hold/extend", nil).Call, judge.Extend, "", "")
	}
	r = a.call(asRoot(""), "release the hold", func(ctx context.Context, c *api.Client) error {
		return c.Release(ctx, api.ReleaseOptions{})
	})
	a.set(r.Call, judge.HoldKey, "")
	return r.ok()
}

// repair has the users of restored leases put back at Redis.
func (a *actor) repair(m *mount) bool {
	if !m.repairs {
		return true
	}
	r := a.writeAt(m, "repair/main", nil)
	spare := a.writeAt(m, "repair/spare", nil)
	r.Got, r.Settled = spare.Got, max(r.Settled, spare.Settled)
	if r.Outcome != spare.Outcome {
		r.Outcome = judge.Unknown
	}
	a.event(r.Call, judge.Repair, m.Name, "")
	return r.ok()
}

// tryCopy restores a snapshot into a second cluster while the first one runs, as a drill or as a copy that stays held. There it does
// what an operator might do by mistake.
func (a *actor) tryCopy() {
	a.save()
	a.wait(0, 10*time.Second)

	var s savedSnapshot
	var other *sim
	a.alone(func() {
		var ok bool
		if s, ok = a.anySnapshot(); ok {
			other = a.secondCluster()
		}
		if ok && a.site != nil && !a.prepareFor(s.data, other.hosts, nil) {
			other = nil
		}
	})
	if other == nil {
		return
	}
	defer other.closeNodes()

	if err := other.revive(true); err != nil {
		a.recordError(err)
		return
	}

	drill, ip := a.chance(2), a.net.Host(other.hosts[0].id).IP().String()
	a.record(func(h *judge.History) {
		h.Copies = append(h.Copies, ip)
		if drill {
			h.Drills = append(h.Drills, ip)
		}
	})

	a.name, a.nodes, a.flaky = "at the copy", []string{apiOf(other.hosts[0].id)}, false
	if !await(leadLimit, 200*time.Millisecond, func() bool { return other.leader() != nil }) {
		a.recordError(fmt.Errorf("a copy has no leader after %v", leadLimit))
		return
	}
	if as, ok := a.initialize(); ok && a.sendSnapshot(as, s, api.RestoreOptions{Force: true, Drill: drill}).ok() {
		a.misuse(drill)
	}
}

func (w *world) secondCluster() *sim {
	w.mu.Lock()
	w.copies++
	id := fmt.Sprint("copy", w.copies)
	w.mu.Unlock()
	other := &sim{opts: w.opts, start: w.start, net: w.net, target: w.target, keys: w.sealKeys(), rng: rand.New(rand.NewPCG(w.seed, 8))}
	other.site = w.site
	other.hist.Results = make(map[uint64][]result)
	other.hosts = []*host{{id: id, disk: newDisk(rand.New(rand.NewPCG(w.seed, 9)))}}
	return other
}

// initialize initializes a new cluster, and returns its root token.
func (a *actor) initialize() (as caller, ok bool) {
	r := a.call(caller{}, "initialize", func(ctx context.Context, c *api.Client) error {
		initialized, err := c.Init(ctx)
		if err == nil {
			as.token = initialized.RootToken
		}
		return err
	})
	time.Sleep(time.Second) // for its feature level
	return as, r.ok()
}

// misuse makes calls at a copy that would change the targets.
func (a *actor) misuse(drill bool) {
	if drill && a.chance(2) {
		a.delete(asRoot(""), "sys/storage/raft/hold")
	}
	for range 6 {
		m := a.anyMount()
		paths := []string{"sys/leases/revoke-prefix/" + homePath, "sys/leases/revoke-force/" + homePath, "sys/leases/reconcile",
			homePath + "/" + m.model.RotatePath(), homePath + "/rotate-role/one", homePath + "/rotate-role/two"}
		if drill {
			paths = append(paths, homePath+"/check/main", homePath+"/repair/main")
			a.read(m.root(), homePath+"/creds/"+shortRole)
		}
		var fields map[string]any
		path := pick(a.rng, paths)
		if path == "sys/leases/reconcile" {
			fields = map[string]any{"mount": homePath, "fix": true}
		}
		a.write(m.root(), path, fields)
		a.wait(0, 3*time.Second)
	}
}

// clusterLost destroys all nodes with their disks. The operator starts new ones, and restores a snapshot there.
var clusterLost = fault{"all disks lost", false, func(_ context.Context, n *nemesis) (stop func()) {
	w := n.s.world
	a := w.actor("rebuild", n.rng.Uint64())
	a.alone(func() {
		wrongClock := slices.ContainsFunc(w.hosts, func(h *host) bool { return h.wall.Load() != 0 })
		if a.site != nil {
			if !w.fragile && !wrongClock && w.whole() && a.recoverSite() {
				stop = func() {}
			}
		} else if s, ok := a.anySnapshot(); ok && !w.fragile && !wrongClock && w.whole() {
			a.rebuild(s)
			stop = func() {}
		}
	})
	if stop != nil {
		w.steps.Go(func() {
			a.wait(0, 10*time.Second)
			a.release()
		})
	}
	return stop
}}

// loseDisks returns when it was.
func (a *actor) loseDisks() (lost judge.Time) {
	lost = a.since()
	for _, l := range a.up() {
		a.crash(l, true, 0)
	}
	for i, h := range a.hosts {
		h.disk, h.new = newDisk(rand.New(rand.NewPCG(a.seed, 400+uint64(i)))), false
	}
	a.sim.mu.Lock()
	clear(a.hist.Results)
	a.sim.mu.Unlock()
	return lost
}

func (a *actor) rebuild(s savedSnapshot) {
	lost := a.loseDisks()
	var as caller
	var r reply
	if a.persist("initialize new nodes", func() (ok bool) { as, ok = a.initialize(); return ok }) &&
		a.persist("restore", func() bool { r = a.sendSnapshot(as, s, api.RestoreOptions{Force: true}); return r.ok() }) {
		r.Sent = lost
		a.restored(judge.Restore{Call: r.Call, Snapshot: s.Call, Foreign: true})
	}
}
