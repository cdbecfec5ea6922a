package sim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// stateInterval is the time between two checks of the state, besides those of exercises.
const stateInterval = 9 * time.Second

func (w *world) watchStates() {
	for w.sleep(stateInterval) && w.since() < w.begin+2*busyTime {
		if l := w.leader(); l != nil {
			w.checkState(l)
		}
	}
}

// checkState compares a node's state with what its snapshot restores, and with the nodes that are at the same entry. (S18)
func (w *world) checkState(l *life) {
	seq, want := describeState(l.state)
	snapshot, restored := l.state.Snapshot(), fsm.New()
	defer snapshot.Release()
	var data bytes.Buffer
	w.recordError(snapshot.Write(&data))
	w.recordError(restored.Restore(&data))

	compare := func(name string, other *fsm.State) {
		otherSeq, got := describeState(other)
		if otherSeq != seq {
			return
		}
		w.count("comparisons of states")
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				w.find(judge.Specified, nil, "%s has\n%s\nand %s has\n%s", l.id, want[i], name, got[i])
				return
			}
		}
	}

	compare("its snapshot", restored)
	for _, other := range w.up() {
		if other != l && other.state.Applied() == snapshot.Index() {
			compare(other.id, other.state)
		}
	}
}

// withoutEmpty makes nil and empty values equal.
var withoutEmpty = strings.NewReplacer("[]", "null", "{}", "null")

// describeState returns a state's position in the log, and its objects and counts as they are in memory. A hash would not do: it lacks
// whatever a snapshot forgets, and the indexes that are rebuilt from one.
func describeState(state *fsm.State) (position string, lines []string) {
	add := func(values ...any) bool {
		text, err := json.Marshal(values)
		lines = append(lines, fmt.Sprint(withoutEmpty.Replace(string(text)), err))
		return true
	}

	state.Read(func(v *fsm.View) {
		position = fmt.Sprint(v.Seq(), int64(v.Now()))
		namespaces := []string{""}
		for _, n := range v.Namespaces() {
			namespaces = append(namespaces, n.ID)
			add(n)
		}

		for _, id := range slices.Compact(namespaces) {
			add(id, v.Policies(id))
			v.Ascend(id, "", func(l *lease.Lease) bool {
				return add(l, l.ExternalName(), v.EffectiveStatus(l, v.Now()), v.MayBeCreating(l))
			})
			v.EachLock(id, "", "", func(path string) bool { return add(path, v.Lock(id, path, v.Now(), 0)) })
		}

		v.Tokens("", func(t *lease.Token) bool { return add(t) })
		v.Jobs(func(j *lease.Job) bool { return add(j) })
		v.EachMount(func(m *lease.Mount) {
			add(m, fmt.Sprint(v.MountCounts(m.ID)), v.AwaitsReconcile(m.ID), v.MayHideHolders(m.ID))
		})
		v.Quotas(fsm.LeaseCount, func(q *fsm.Quota) bool { return add(q, v.QuotaUse(q, v.Now())) })
		add(v.RestoreHold(), v.Epoch(), v.FeatureLevel(), v.Lineage(), answers(v))
	})
	return position, lines
}
