package fsm_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

var (
	replayHistories = flag.Int("replay.histories", 300, "random histories that TestS18_ASnapshotChangesNoDecision runs")
	replaySeed      = flag.Uint64("replay.seed", 0, "run this one history of TestS18_ASnapshotChangesNoDecision and say what it does")
)

// historyLength is the number of entries of a history.
const historyLength = 250

// runHistory runs the history that a seed generates.
func runHistory(t *testing.T, seed uint64, seen outcomes) error {
	chance := rand.New(rand.NewPCG(seed, 3))
	fsm.ShrunkLimits(chance).Use()
	ofReplayed, ofRestored := fsm.ShrunkLocalLimits(chance), fsm.ShrunkLocalLimits(chance)
	replayed, restored := fsm.New(), fsm.New()
	h := newHistory(t, chance, replayed)
	restoreEvery := []int{4, 10, 30}[chance.IntN(3)]

	for index := uint64(1); index <= historyLength; index++ {
		ofReplayed.Use()
		cmds := h.next()
		e := entry(t, h.now, cmds...)
		want, err := replayed.Apply(index, e)
		if err != nil {
			return err
		}
		for i, cmd := range cmds {
			seen.note(cmd, want[i])
			if *replaySeed != 0 {
				t.Logf("%3d %s %T %v -> %d %v", index, since(h.now), cmd, cmd, want[i].Seq, want[i].Err)
			}
		}

		ofRestored.Use()
		got, err := restored.Apply(index, e)
		if err != nil {
			return err
		}
		for i, cmd := range cmds {
			if got, want := describeResult(got[i]), describeResult(want[i]); got != want {
				return fmt.Errorf("entry %d, %T{%v}:\nrestored: %s\nreplayed: %s", index, cmd, cmd, got, want)
			}
		}

		if got, want := comparedHash(restored), comparedHash(replayed); got != want {
			return fmt.Errorf("entry %d: the states that Compare froze differ", index)
		}
		if chance.IntN(restoreEvery) == 0 {
			if restored, err = restart(t, restored, replayed); err != nil {
				return fmt.Errorf("after entry %d: %w", index, err)
			}
		}
	}

	fsm.Limits{"drainLimit": 1 << 20}.Use() // what is due shows only once it is drained, and the nodes do that at their own pace
	for _, s := range []*fsm.State{replayed, restored} {
		if _, err := s.Apply(historyLength+1, entry(t, h.now)); err != nil {
			return err
		}
	}
	if got, want := describe(restored), describe(replayed); got != want {
		return fmt.Errorf("at the end, the restored state differs:\n%s", lineDiff(got, want))
	}
	return replayed.CheckInvariants()
}

// comparedHash returns the hash of the state that a Compare command froze, "" if none did. It also releases that state.
func comparedHash(s *fsm.State) string {
	select {
	case frozen := <-s.ToCompare():
		return frozen.Hash(nil)
	default:
		return ""
	}
}

// restart compares the states of two nodes, and returns a node that has started from their snapshot.
func restart(t *testing.T, restored, replayed *fsm.State) (*fsm.State, error) {
	snapshot := snapshotOf(t, replayed)
	if !bytes.Equal(snapshotOf(t, restored), snapshot) { // all that the hash is made of
		return nil, fmt.Errorf("the restored state differs:\n%s", lineDiff(describe(restored), describe(replayed)))
	}
	next := fsm.New()
	return next, next.Restore(bytes.NewReader(snapshot))
}

// describeResult returns all that a result says. Lists and maps that are empty equal those that are missing.
func describeResult(r fsm.Result) string {
	var details []any
	all := slices.Concat([]*lease.Lease{r.Lease}, r.Leases)
	for _, e := range r.Ended {
		all = append(all, e.Lease)
	}
	for _, l := range all {
		if l != nil {
			details = append(details, l.Path(), l.ExternalName(), string(l.Internal()), l.Labels())
		}
	}
	if r.Err != nil {
		details, r.Err = append(details, r.Err.Code, r.Err.Error(), r.Err.Details), nil
	}
	text, err := json.Marshal([]any{r, details})
	if err != nil {
		panic(err)
	}
	return empty.Replace(string(text))
}

var empty = strings.NewReplacer("[]", "null", "{}", "null")

// outcomes tells how far the histories got: a command that is always refused, or a limit that is never reached, proves nothing.
type outcomes struct {
	accepted map[reflect.Type]int
	refusals map[string]bool
}

func (o outcomes) note(cmd fsm.Command, r fsm.Result) {
	if r.Err == nil {
		o.accepted[reflect.TypeOf(cmd)]++
	} else {
		o.refusals[r.Err.Message] = true
	}
}

func (o outcomes) check(t *testing.T) {
	for _, number := range fsm.CommandNumbers() {
		if cmd := fsm.NewCommand(number); o.accepted[reflect.TypeOf(cmd)] < 5 {
			t.Errorf("%T was accepted %d times: it needs a row in historyCommands that can succeed", cmd, o.accepted[reflect.TypeOf(cmd)])
		}
	}
	all := strings.Join(slices.Collect(maps.Keys(o.refusals)), "\n")
	for _, refusal := range []string{"would have to be scanned", "this would revoke more than", "search revocations are still marking",
		"cannot be retried at once", "too many Idempotency-Keys", "quotas: delete some first", "lease count quota exceeded",
		"too many waiters: this name", "too many waiters: the cluster", "lock is held",
		"join tokens are unused", "audit devices are enabled", "the audit device's settings have"} {
		if !strings.Contains(all, refusal) {
			t.Errorf("no command was refused with %q", refusal)
		}
	}
}

// unshrunk has the numbers of the package that the histories leave as they are, by the reason.
var unshrunk = map[string]string{
	"only reads use it": "searchBudget searchStep quicker quotaSamples usesAtOnce manyLeases maxNesting issueStep " +
		"expiryStep maxPauseScan",
	"only the text of a response uses it":      "maxRecentWarnings",
	"it is the value of one that is shrunk":    "MaxSweep MaxRetry Max KeptLeaderships DefaultHistoryBytes",
	"it bounds one number in a command":        "MaxHistoryBytes MaxJobRate",
	"it is a duration, and histories cross it": "idempotencyKept JoinTokenMaxTTL",
	"it is about the bytes of a snapshot":      "maxRecordLength",
	"it only estimates memory":                 "recordBytes directoryBytes waiterBytes",
	"it is no limit":                           "RateLimit maxStepSize",
}

// TestEveryLimitIsShrunk: a new limit is shrunk in exportlimits_test.go, or has a reason in unshrunk.
func TestEveryLimitIsShrunk(t *testing.T) {
	chance := rand.New(rand.NewPCG(0, 0))
	known := slices.Concat(sortedNames(fsm.ShrunkLimits(chance)), sortedNames(fsm.ShrunkLocalLimits(chance)),
		strings.Fields(strings.Join(slices.Collect(maps.Values(unshrunk)), " ")))
	limit := regexp.MustCompile(`^(max|Max|keep|Kept|kept|many|batch)|(Max|Limit|Budget|Step|Factor|Length|Bytes|Size|Kept|AtOnce)$`)
	files, _ := filepath.Glob("*.go")
	tables, _ := filepath.Glob("table/*/*.go")
	files = append(files, tables...)

	found := 0
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok && limit.MatchString(spec.Names[0].Name) {
				found++
				if !slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, spec.Names[0].Name) }) {
					t.Errorf("%s: %s is neither shrunk in exportlimits_test.go nor listed in unshrunk", name, spec.Names[0].Name)
				}
			}
			_, inFunction := n.(*ast.FuncDecl)
			return !inFunction
		})
	}

	if found < 30 {
		t.Errorf("%d limits were found: the test does not understand the source", found)
	}
}
