package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

// world is a simulated cluster with its targets, its clients and its operator.
type world struct {
	*sim
	plan      plan
	env       target.Env
	mounts    []*mount
	transport *http.Transport // the transport that all clients share
	audit     *collector
	struck    string     // the one mount that the newest fault affects, or ""; only for the goroutine of the run
	struckAt  string     // likewise the one node of its target, if that fails without making calls wait
	aimedAt   string     // likewise the mount whose target it is aimed at, even if it affects the cluster
	begin     judge.Time // when the plan begins

	steps      sync.WaitGroup // operations that have begun
	background sync.WaitGroup // what lasts until the end
	ending     context.Context
	// operator is held for the changes that one person would not make at the same time, such as a restore and a move of a mount.
	operator chan struct{}
	// sealKey is held while the seal key is replaced, and while a disk is set back: its old image would need the key that was removed.
	sealKey chan struct{}

	mu        sync.Mutex // guards the fields below, and those that mounts mark
	facts     judge.History
	findings  []judge.Violation // that need no judge
	lines     []line
	routes    map[string]bool // that have succeeded, as "METHOD path"
	counts    map[string]int  // for the summary
	tokens    []*token
	snapshots []savedSnapshot
	retired   seal.StaticKeys // which older snapshots need
	copies    int

	mismatches []judge.Mismatch // the results that exercises did not expect
	ownTargets []*ownTarget     // the targets that exercises have started for themselves
}

func newWorld(p plan) (*world, error) {
	s, err := newSim(p.Seed, options{nodes: 3, rareSnapshots: p.Seed%3 == 0 || p.Failover, slowTimers: p.SlowTimers})
	if err != nil {
		return nil, err
	}
	w := &world{sim: s, plan: p, env: target.NewEnv(s.net), operator: make(chan struct{}, 1), routes: make(map[string]bool)}
	w.sealKey, w.counts = make(chan struct{}, 1), make(map[string]int)
	w.facts.Start, w.facts.IntentDeadline, s.world = s.start, intentDeadline, w
	w.transport = &http.Transport{DialContext: s.net.Host("clients").DialContext, MaxIdleConnsPerHost: 8}
	rng := rand.New(rand.NewPCG(p.Seed, 5))
	for i := range p.Kinds {
		m, err := w.newMount(i, rng)
		if err != nil {
			return nil, err
		}
		w.mounts = append(w.mounts, m)
		w.facts.Mounts = append(w.facts.Mounts, m.Mount)
	}
	return w, nil
}

// run carries out the plan, heals everything, and records what is left. When it returns, all its goroutines have ended.
func (w *world) run() {
	var end context.CancelFunc
	w.ending, end = context.WithCancel(context.Background())
	defer w.close()
	defer end()

	if w.plan.Offsite {
		w.recordError(w.openSite())
	}
	if err := w.bootstrap(); err != nil {
		w.recordError(err)
		return
	}
	if !w.setUp() {
		return
	}

	w.begin = w.since()
	w.background.Go(w.watchLeader)
	if w.plan.Failover {
		w.runFailover()
		return
	}

	w.background.Go(w.watchStates)
	w.startReaders()
	if w.plan.Contenders {
		w.actor("steady contender", w.plan.Seed).contendFor(func() time.Duration { return busyTime })
	}

	w.startOperations()
	w.causeFaults()
	w.finish()
}

func (w *world) setUp() bool {
	a := w.actor("set-up", w.plan.Seed)
	if w.plan.Audit && !a.persist("enable the audit device", a.enableAudit) {
		return false
	}
	return !slices.ContainsFunc(w.mounts, func(m *mount) bool { return !a.persist("set up "+m.Name, func() bool { return a.provide(m) }) })
}

func (w *world) startOperations() {
	all := operations()
	for _, st := range w.plan.Steps {
		if i := slices.IndexFunc(all, func(o operation) bool { return o.name == st.Name }); i >= 0 {
			w.steps.Go(func() {
				time.Sleep(st.At)
				a := w.actor(st.Name, st.Seed)
				a.flaky = w.plan.Flaky && a.rng.IntN(2) == 0
				all[i].run(a)
			})
		}
	}
}

// sleep reports whether the run goes on after a time.
func (w *world) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-w.ending.Done():
		return false
	}
}

// record changes the history under its lock.
func (w *world) record(change func(h *judge.History)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.facts)
}

func (w *world) count(what string) { w.record(func(*judge.History) { w.counts[what]++ }) }

func (w *world) set(c judge.Call, key, value string) {
	w.record(func(h *judge.History) {
		h.Settings = append(h.Settings, judge.Setting{Call: c, Key: key, Value: value})
	})
}

func (w *world) event(c judge.Call, action judge.Action, mount, role string) {
	w.record(func(h *judge.History) {
		h.Events = append(h.Events, judge.Event{Call: c, Action: action, Mount: mount, Role: role})
	})
}

// trouble begins a time of faults at a mount, or at all for "". The function that it returns ends it, after a time to recover.
func (w *world) trouble(mount string) (end func(recovery time.Duration)) {
	return w.troubleAt(mount, "")
}

// troubleAt is trouble for one host of a mount's target, or all for "".
func (w *world) troubleAt(mount, host string) (end func(recovery time.Duration)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := len(w.facts.Troubles)
	w.facts.Troubles = append(w.facts.Troubles,
		judge.Trouble{Mount: mount, Host: host, From: w.since(), Until: judge.Never, Ended: judge.Never})
	return func(recovery time.Duration) {
		w.record(func(h *judge.History) {
			t := &h.Troubles[i]
			t.Ended, t.Until, t.Retried = w.since(), w.since()+recovery, recovery == recoveryTime
		})
	}
}

// find reports a broken promise that is plain without the judge.
func (w *world) find(rule judge.Rule, accounts []string, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.findings = append(w.findings, judge.Violation{Rule: rule, At: w.since(), Text: fmt.Sprintf(format, args...), Accounts: accounts})
}

func (w *world) close() {
	w.env.Gate.Heal()
	w.steps.Wait()
	w.background.Wait()
	w.transport.CloseIdleConnections()
	w.net.Host("clients").Kill()
	w.sim.close()
	for _, m := range w.mounts {
		m.model.Close()
	}
	for _, t := range w.ownTargets {
		t.model.Close()
	}
	w.audit.close(w)
	w.site.close()
	time.Sleep(time.Minute) // libraries end some goroutines by timers
}

// verdict judges the run.
func (w *world) verdict() judge.Verdict {
	h := &w.facts
	h.Changes, h.Outages, h.Calls = w.env.Ledger.Changes(), w.env.Ledger.Outages(), w.env.Gate.Calls()
	v := judge.Check(h)
	v.Violations = append(v.Violations, w.findings...)
	for _, m := range w.mismatches {
		if m.Counts(h) {
			v.Violations = append(v.Violations, m.Violation)
		}
	}
	cluster := indexedHistory{history: &w.hist}
	for _, broken := range slices.Concat(cluster.auditResults(), cluster.auditStuck()) {
		v.Violations = append(v.Violations, judge.Violation{Rule: judge.Healed, At: h.End, Text: broken.String()})
	}
	for _, text := range w.hist.After.Trouble {
		v.Violations = append(v.Violations, judge.Violation{Rule: judge.Healed, At: h.End, Text: text})
	}
	return v
}
