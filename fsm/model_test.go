package fsm_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

func sortedNames[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// runList runs the list of commands that a seed generates.
func runList(t *testing.T, seed uint64, verbose bool) error {
	w := newWorld(t)
	m := newModel()
	m.now = w.now
	m.namespaces["n1"] = &mNamespace{path: "team/"}
	m.mounts[childMount] = &mMount{namespace: "n1", path: "db/"}
	if seed%2 == 0 {
		w.must(&command.PutNamespace{Id: "n1", Path: "team/"}) // as earlier versions created them
	} else {
		w.must(createNamespace("n1", "team/"))
		m.mounts["m-token-n1"] = &mMount{namespace: "n1", path: "auth/token/"}
	}
	w.must(mountCommand(childMount, "n1", "db/", "fake"), mountCommand(loginMount, "", "auth/up/", "login"))

	if m.waits = seed%8 > 1; m.waits {
		w.must(&command.SetFeatureLevel{Level: 2})
	}
	if m.oneJob = seed%8 > 3; m.oneJob {
		w.must(&command.SetFeatureLevel{Level: 3})
		m.creators = map[string]*mCreator{}
	}
	if m.shortLivedKeys = seed%8 > 5; m.shortLivedKeys {
		w.must(&command.SetFeatureLevel{Level: 4})
	}
	if m.found = seed%8 == 7; m.found {
		w.must(&command.SetFeatureLevel{Level: 5})
	}

	m.finds = func(id string, k *command.Criteria) (ok bool) {
		w.s.Read(func(v *fsm.View) { ok = finds(v, v.Lease(id), criteriaOf(k)) })
		return ok
	}
	m.revokedBy = func(hash string) (job uint64) {
		w.s.Read(func(v *fsm.View) {
			if t := v.Token(hash); t != nil {
				job = t.RevokedBy
			}
		})
		return job
	}

	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), m: m, tokens: []string{rootHash, rootHash}}
	steps := 30 + g.IntN(90)
	for step := range steps {
		w.advance(g.pause())
		cmd := g.next()
		if m.found && g.IntN(12) == 0 {
			w.do(g.quotaCommand())
		}

		full := w.quotaFull(cmd)
		r := w.one(cmd)
		if verbose {
			t.Logf("%3d %s %T %v -> %d %v", step, since(r.Now), cmd, cmd, r.Seq, r.Err)
		}
		if refused, err := followQuota(full, r); err != nil {
			return fmt.Errorf("step %d, %T{%v}: %w", step, cmd, cmd, err)
		} else if refused {
			w.now = max(w.now, r.Now)
			m.now = max(m.now, w.now)
			continue
		}

		if err := m.follow(w, g, cmd, r); err != nil {
			return fmt.Errorf("step %d, %T{%v}: %w", step, cmd, cmd, err)
		}
		w.now = max(w.now, r.Now)

		if g.IntN(150) == 0 {
			if err := m.rebase(w); err != nil {
				return fmt.Errorf("restore after step %d: %w", step, err)
			}
		}
		if g.IntN(40) == 0 {
			if err := checkCopies(w, g.Rand); err != nil {
				return fmt.Errorf("after step %d: %w", step, err)
			}
		}
	}

	return checkCopies(w, g.Rand)
}

// follow applies a command to the model and compares.
func (m *model) follow(w *world, g *generator, cmd fsm.Command, r fsm.Result) error {
	if err := m.apply(w.now, cmd, r); err != nil {
		return err
	}

	if r.Job != nil && !slices.Contains(g.opened, r.Job.ID) {
		g.opened = append(g.opened, r.Job.ID)
	}
	for job := range m.jobs { // if one command ended several token leases, each has its own job
		if !slices.Contains(g.opened, job) {
			g.opened = append(g.opened, job)
		}
	}
	slices.Sort(g.opened)
	for _, l := range r.Leases {
		g.claimed = append(g.claimed, claimed{l.ID, l.Ending.Claim})
	}

	var err error
	w.s.Read(func(v *fsm.View) {
		if err = m.sync(v); err != nil {
			return
		}
		if s, ok := cmd.(*command.Sweep); ok && r.Err == nil && r.Job.State != lease.JobSweeping {
			if err = m.swept(s.Job); err != nil {
				return
			}
		}
		if g.IntN(4) == 0 {
			if err = m.compare(v); err == nil {
				err = g.compareSearch(v, w.now)
			}
		}
	})
	return err
}

// checkCopies compares the state with copies that were built in other ways.
func checkCopies(w *world, chance *rand.Rand) error {
	if err := w.s.CheckInvariants(); err != nil {
		return err
	}

	want := describe(w.s)
	var buf bytes.Buffer
	if err := w.s.Snapshot().Write(&buf); err != nil {
		return err
	}
	restored := fsm.New()
	if err := restored.Restore(&buf); err != nil {
		return err
	}
	if err := restored.CheckInvariants(); err != nil {
		return fmt.Errorf("restored: %w", err)
	}
	if got := describe(restored); got != want {
		return fmt.Errorf("the restored state differs:\n%s", lineDiff(got, want))
	}

	packed := w.log
	if chance.IntN(2) == 0 {
		packed = repack(w.log, chance)
	}
	replayed := fsm.New()
	for i, e := range packed {
		if _, err := replayed.Apply(uint64(i+1), e); err != nil {
			return err
		}
	}
	if got := describe(replayed); got != want {
		return fmt.Errorf("replayed in %d entries instead of %d, the state differs:\n%s", len(packed), len(w.log), lineDiff(got, want))
	}

	if chance.IntN(2) == 0 {
		w.s = restored // continue with the restored state
	}
	return nil
}

// repack distributes the commands of a log over other entries. Neighbours are combined if they have the same log time.
func repack(log [][]byte, chance *rand.Rand) [][]byte {
	var out [][]byte
	var framed [][]byte
	var at lease.Time
	flush := func() {
		if len(framed) > 0 {
			out = append(out, fsm.EncodeEntry(at, framed))
		}
		framed = nil
	}

	for _, e := range log {
		now, cmds := fsm.SplitEntry(e)
		for _, c := range cmds {
			if now > at || chance.IntN(4) == 0 {
				flush()
			}
			at = max(at, now)
			framed = append(framed, c)
		}
	}
	flush()
	return out
}

// describe returns everything that a reader can see, and the hash.
func describe(s *fsm.State) string {
	var b strings.Builder
	fmt.Fprintln(&b, hashOf(s))
	s.Read(func(v *fsm.View) {
		fmt.Fprintln(&b, v.Now(), v.Seq(), v.Epoch(), v.Counts(), v.TokenCount())
		describeLeases(&b, v)

		v.Tokens("", func(t *lease.Token) bool {
			shown, login := *t, lease.Login{}
			if shown.Login != nil {
				login, shown.Login = *shown.Login, nil
			}
			if !shown.Holder.IsZero() {
				fmt.Fprintf(&b, "holder %+v: ", shown.Holder.Value())
				shown.Holder = lease.SharedHolder{}
			}
			if id := shown.Identity; id != nil {
				meta, except := id.Meta()
				fmt.Fprintf(&b, "identity %q at %s with %v except %q: ", id.Name(), id.MountID(), meta, except)
				shown.Identity = nil
			}
			if groups := shown.Groups; groups != nil {
				fmt.Fprintf(&b, "groups %+v: ", *groups)
				shown.Groups = nil
			}
			fmt.Fprintf(&b, "token %+v of %+v alive %v owns %v:", shown, login, v.TokenAlive(t, v.Now()), v.OwnerCounts(t.Hash))
			v.OwnedBy(t.Hash, func(l *lease.Lease) bool {
				fmt.Fprintf(&b, " %s", l.ID)
				return true
			})
			v.Children(t.Hash, func(child string) bool {
				fmt.Fprintf(&b, " child %s", child)
				return true
			})
			fmt.Fprintln(&b)
			return true
		})

		v.Jobs(func(j *lease.Job) bool {
			shown, criteria := *j, lease.Criteria{}
			if shown.Selector.Criteria != nil {
				criteria, shown.Selector.Criteria = *shown.Selector.Criteria, nil
			}
			if orphans := shown.Selector.Orphans; orphans != nil {
				fmt.Fprintf(&b, "orphans %+v: ", *orphans)
				shown.Selector.Orphans = nil
			}
			fmt.Fprintf(&b, "job %+v %+v\n", shown, criteria)
			return true
		})
		for _, j := range v.OpenJobs(100) {
			fmt.Fprintln(&b, "open", j.ID)
		}
		for _, j := range v.SweepingJobs(100) {
			fmt.Fprintln(&b, "sweeping", j.ID)
		}

		fmt.Fprintln(&b, "next", v.NextDue() <= v.Now())
		for _, id := range v.DueMounts(v.Now()) {
			v.Due(id, v.Now(), func(l *lease.Lease) bool {
				fmt.Fprintf(&b, "due %s %s %s\n", id, since(l.Due()), l.ID)
				return true
			})
		}
	})
	return b.String()
}

func describeLeases(b *strings.Builder, v *fsm.View) {
	for _, space := range append(v.Namespaces(), v.Namespace("")) {
		ns := space.ID
		fmt.Fprintf(b, "namespace %+v policies %q\n", *space, v.Policies(ns))
		accessors, _ := v.Accessors(ns, "", 1000)
		fmt.Fprintf(b, "accessors %q\n", accessors)

		v.Ascend(ns, "", func(l *lease.Lease) bool {
			shown := *l
			shown.Source, shown.Ending, shown.Request = nil, nil, nil
			shown.With(lease.Details{})
			fmt.Fprintf(b, "details %q %v %q %q %q %q\n", l.Owner, l.TTL, l.Path(), l.ExternalName(), l.Internal(), l.Labels())
			var ending lease.Ending
			if l.Ending != nil {
				ending = *l.Ending
				ending.Requester = nil
			}
			fmt.Fprintf(b, "lease %+v from %+v ending %+v effectively %s of %+v\n",
				shown, *l.Source, ending, v.EffectiveStatus(l, v.Now()), v.Requester(l))
			return true
		})

		for _, m := range v.Mounts(ns) {
			shown := *m
			shown.Frozen, shown.Down = nil, nil
			fmt.Fprintf(b, "mount %+v frozen %+v down %+v %v\n", shown, m.Frozen, m.Down, v.MountCounts(m.ID))
			v.Entries(m.ID, "", func(key string) bool {
				value, there := v.Entry(m.ID, key)
				fmt.Fprintf(b, "entry %q %q %v\n", key, value, there)
				return true
			})
		}

		for _, prefix := range []string{"", "db/creds/ro", "locks/a"} {
			fmt.Fprintf(b, "count %q %d\n", prefix, v.CountPrefix(ns, prefix))
		}
	}

	v.Quotas(fsm.LeaseCount, func(q *fsm.Quota) bool {
		fmt.Fprintf(b, "quota %+v used %d\n", *q, v.QuotaUse(q, v.Now()))
		return true
	})
	v.Irrevocable(func(l *lease.Lease) bool {
		fmt.Fprintf(b, "irrevocable %s\n", l.ID)
		return true
	})
}
