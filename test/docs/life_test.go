//go:build system && release

package docs

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/test/harness"
)

// TestTheLifeOfACluster runs the manual's procedures on one cluster in a random order, under load and behind one name. Some steps are
// interrupted, repeated or left out for a while, and "operator diagnose" must foresee what a restart or a recovery would then do. At the
// end all machines and the operator's files are lost, and the cluster is recovered. The seed decides the steps, not their timing.
//
// LEASEHOLD_LIVES=N runs N seeds from LEASEHOLD_SEED on, with longer lives.
func TestTheLifeOfACluster(t *testing.T) {
	t.Parallel()
	first, released := testseed.Get(t), harness.LastRelease(t).Build(t, t.TempDir())
	lives, err := strconv.Atoi(cmp.Or(os.Getenv("LEASEHOLD_LIVES"), "0"))
	if err != nil || lives > maxLives {
		t.Fatalf("LEASEHOLD_LIVES = %q, want a number up to %d", os.Getenv("LEASEHOLD_LIVES"), maxLives)
	}

	for i := range max(lives, 1) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			l := &life{site: newSite(t, firstLife+i, quickStop), rng: rand.New(rand.NewPCG(seed, 0)), offsite: newOffsite(t)}
			l.deploy(released)

			for _, p := range l.plan(lives > 0) {
				begin := time.Now()
				p.run(l)
				l.checkSettled()
				t.Logf("== %s: %.0f s", p.name, time.Since(begin).Seconds())
			}

			l.loseEverything(newSite(t, firstLife+maxLives+i, quickStop))
		})
	}
}

const (
	firstLife = 20 // the number of its site
	maxLives  = 100
	machines  = 7
	quickStop = "LEASEHOLD_DRAIN_TIME=1s"
)

// life is a cluster and its operator.
type life struct {
	*site
	*offsite
	rng      *rand.Rand
	members  []string
	source   string // the type of the nodes' seal block, besides the offline key
	upgraded bool   // the last release cannot diagnose
	load     *load
}

type procedure struct {
	name string
	run  func(*life)
}

var procedures = []procedure{
	{"replace a machine", (*life).replaceMachine},
	{"grow or shrink", (*life).resize},
	{"grow or shrink", (*life).resize},
	{"renew the certificates", (*life).renewCertificates},
	{"change the CA", (*life).changeCA},
	{"rotate the seal key", (*life).rotateSealKey},
	{"rotate the gossip key", (*life).rotateGossipKey},
	{"rotate the root token", (*life).rotateRootToken},
	{"change the key source", (*life).changeSource},
}

// plan returns every procedure, and for a long life some of them again. The upgrade comes early, so that most are diagnosed.
func (l *life) plan(long bool) []procedure {
	all := slices.Clone(procedures)
	if long {
		all = append(all, pick(l, procedures), pick(l, procedures), procedures[len(procedures)-1])
	}
	l.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return slices.Insert(all, l.rng.IntN(3), procedure{"upgrade", (*life).upgrade})
}

func pick[T any](l *life, from []T) T { return from[l.rng.IntN(len(from))] }

func (l *life) oneIn(n int) bool { return l.rng.IntN(n) == 0 }

// forgets decides whether the operator leaves a step out, until that has consequences.
func (l *life) forgets() bool { return l.oneIn(2) && l.upgraded }

// sh runs commands on the operator's machine.
func (l *life) sh(format string, args ...any) string {
	l.t.Helper()
	return strings.TrimSpace(l.must("life", "", fmt.Sprintf(format, args...)))
}

// block returns the commands of a block of the manual, for the present members.
func (l *life) block(page, text string, with ...string) string {
	l.t.Helper()
	commands := step{page: "operate/" + page, block: text}.find(l.t).commands()
	return l.localize(strings.ReplaceAll(commands, "in n1 n2 n3", "in "+strings.Join(l.members, " ")), with)
}

// do runs a block on a machine, with a random mishap. The manual lets a command refuse what is done already, so after a mishap errors
// are ignored, and checkSettled judges the result.
func (l *life) do(machine, script string) {
	l.t.Helper()
	title, _, _ := strings.Cut(script, "\n")
	switch l.rng.IntN(12) {
	case 0, 1:
		l.must("life", machine, script)
		l.t.Logf("repeated: %s\n%s", title, l.insist(machine, script))
	case 2, 3:
		out, _ := l.shell(machine, fmt.Sprintf("export INTERRUPT_AFTER=0.%03d\n%s", 10+l.rng.IntN(200), script))
		l.t.Logf("interrupted: %s\n%s\n%s", title, out, l.insist(machine, script))
	default:
		l.t.Logf("run: %s", title)
		l.must("life", machine, script)
	}
}

// insist runs all commands of a block, also after one has failed, and returns their errors.
func (l *life) insist(machine, script string) string {
	return l.must("life", machine, "set +eE; exec >/dev/null\n"+script+"\ntrue")
}

// pause is a moment between two steps, at which the operator may be called away and a machine may crash.
func (l *life) pause() {
	l.t.Helper()
	if crashes, node := l.oneIn(6), pick(l, l.members); l.upgraded {
		l.checkRecoveryForeseen()
		if crashes {
			l.t.Logf("%s crashes", node)
			l.sh("on %s die; on %[1]s systemctl start leasehold", node)
			l.awaitMembers()
		}
	}
}

// awaitMembers waits until the cluster has exactly the present members, and all serve.
func (l *life) awaitMembers() {
	l.t.Helper()
	l.sh("eventually voters %d; for n in %s; do on $n eventually responds; done", len(l.members), strings.Join(l.members, " "))
}

func (l *life) host(node string) string { return l.net + "." + node[1:] }
