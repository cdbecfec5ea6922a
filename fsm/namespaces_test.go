package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// naiveNamespaceAt computes the result of NamespaceAt by looking at every namespace.
func naiveNamespaceAt(all []*fsm.Namespace, base *fsm.Namespace, path string) (*fsm.Namespace, string) {
	best, rest := base, path
	for _, ns := range all {
		rel, ok := strings.CutPrefix(ns.Path, base.Path)
		if !ok || rel == "" || len(ns.Path) <= len(best.Path) {
			continue
		}
		if after, ok := strings.CutPrefix(path, rel); ok {
			best, rest = ns, after
		} else if path+"/" == rel {
			best, rest = ns, ""
		}
	}
	return best, rest
}

// TestNamespaceAtAgainstEveryNamespace: random sets of namespaces, looked up from each of them and from the root.
func TestNamespaceAtAgainstEveryNamespace(t *testing.T) {
	segments := []string{"a", "a-b", "a0", "b", "team", ""}
	for seed := range uint64(40) {
		chance := rand.New(rand.NewPCG(seed, 4))
		path := func(most int) string {
			var parts []string
			for range chance.IntN(most + 1) {
				parts = append(parts, segments[chance.IntN(len(segments))])
			}
			return strings.Join(parts, "/")
		}

		w := newWorld(t)
		for i := range 12 {
			p := path(4)
			if i%2 == 0 {
				w.one(createNamespace(fmt.Sprintf("n%d", i), p+"/"))
			} else if lease.CheckPath(p) == nil {
				w.one(&command.PutNamespace{Id: fmt.Sprintf("n%d", i), Path: p + "/"})
			}
		}

		w.s.Read(func(v *fsm.View) {
			all := v.Namespaces()
			for _, base := range append(slices.Clone(all), v.Namespace("")) {
				for range 60 {
					p := path(6)
					got, rest := v.NamespaceAt(base, p)
					want, wantRest := naiveNamespaceAt(all, base, p)
					if got != want {
						t.Errorf("seed %d: %q from %q is in %q, want %q", seed, p, base.Path, got.Path, want.Path)
					}
					if rest != wantRest {
						t.Errorf("seed %d: of %q from %q, %q is left, want %q", seed, p, base.Path, rest, wantRest)
					}
				}

				var below []string
				for _, ns := range v.NamespacesBelow(base.ID) {
					below = append(below, ns.Path)
				}
				var want []string
				for _, ns := range all {
					if ns != base && strings.HasPrefix(ns.Path, base.Path) {
						want = append(want, ns.Path)
					}
				}
				slices.Sort(want)
				if !slices.Equal(below, want) {
					t.Errorf("seed %d: below %q: %q, want %q", seed, base.Path, below, want)
				}
			}

			ns, rest := v.NamespaceAt(nil, "x/y")
			if ns.ID != "" {
				t.Errorf("from nowhere: got %+v, want the root namespace", ns)
			}
			if rest != "x/y" {
				t.Errorf("from nowhere: %q is left, want x/y", rest)
			}
			if list := v.NamespacesBelow("none"); list != nil {
				t.Errorf("below what is not there: %v", list)
			}
		})
		w.check()
	}
}

// TestNamespaceAtCostsNothingWithoutNamespaces: a cluster without namespaces has no extra cost.
func TestNamespaceAtCostsNothingWithoutNamespaces(t *testing.T) {
	w := newWorld(t)
	w.s.Read(func(v *fsm.View) {
		if n := testing.AllocsPerRun(100, func() { v.NamespaceAt(nil, "sys/leases/lookup/x") }); n > 0 {
			t.Errorf("%v allocations, want none", n)
		}
	})
}

// TestPolicyVersionOfANamespaceMadeAgain: a cache that compares versions never mistakes old policies for new ones, even if a
// namespace was removed and its ID used again, before or after a restart.
func TestPolicyVersionOfANamespaceMadeAgain(t *testing.T) {
	w := newWorld(t)
	version := func(ns string) (n uint64) {
		w.s.Read(func(v *fsm.View) { n = v.PolicyVersion(ns) })
		return n
	}

	for range 2 {
		w.must(createNamespace("n1", "team/"), createNamespace("n2", "other/"))
		w.must(&command.PutPolicy{Namespace: "n1", Name: "p", Text: "old"})
		w.s = restoredCopy(t, w.s)
		before, other := version("n1"), version("n2")
		w.must(&command.Tick{})
		if version("n1") != before {
			t.Errorf("the version of n1 changed from %d to %d, and no policy did", before, version("n1"))
		}
		if version("n2") != other {
			t.Errorf("the version of n2 changed from %d to %d, and no policy did", other, version("n2"))
		}

		w.sweep(w.must(&command.CloseNamespace{Id: "n1"})[0].Job.ID, 10)
		w.must(createNamespace("n1", "team/"))
		if after := version("n1"); after == before {
			t.Errorf("version %d stands for the policies of the namespace that went and for those of the new one", after)
		}

		between := version("n1")
		w.must(&command.PutPolicy{Namespace: "n1", Name: "p", Text: "new"})
		if version("n1") == between {
			t.Errorf("a policy was written and the version is still %d", between)
		}
		if version("n2") == version("n1") {
			t.Errorf("a policy was written in n1, and n2 has its version %d as well", version("n2"))
		}

		between = version("n1")
		w.must(&command.DeletePolicy{Namespace: "n1", Name: "p"})
		if version("n1") == between {
			t.Error("a policy was deleted and the version is the same")
		}

		for _, id := range []string{"n1", "n2"} {
			w.sweep(w.must(&command.CloseNamespace{Id: id})[0].Job.ID, 10)
		}
	}
	w.check()
}
