//go:build system

package credentials

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/test/harness"
)

const (
	plainClients = 24
	keyedClients = 8 // in addition, at targets: they send an Idempotency-Key of their own

	// intentDeadline leaves a slow target time for two attempts, since each may take half of it.
	intentDeadline = 16 * time.Second
	freezeLength   = 3 * time.Second
)

// TestUnnoticedFailover kills, freezes and stalls the leader while clients that never retry call the nodes that stay alive. Nothing
// may take effect twice, each response must be true, and only a 504 may leave something that no client holds. (S24, S25)
//
// Whether an election ends within forward_hold depends on the machine. So the nodes wait much longer, and then no call may fail.
// With LEASEHOLD_FAULTS, the number of faults of each kind, they wait as long as by default, and calls that time out are counted.
func TestUnnoticedFailover(t *testing.T) {
	t.Run("leases and tokens", func(t *testing.T) {
		r := startFaultRun(t)
		r.play(r.mixedClients())
		r.auditLeases("jobs", "locks")
		r.auditTokens()
		r.auditSecretIDs()
	})

	t.Run("PostgreSQL", func(t *testing.T) {
		r := startFaultRun(t)
		e := r.engine("database", dbtest.StartPostgres(t), nil)
		e.connect(map[string]any{"max_open_connections": 12})
		// Without the pause, hardly any fault would interrupt a transaction.
		e.roleFields["creation_statements"] = append([]string{"SELECT pg_sleep(0.1)"}, statements...)
		r.play(r.loginClients(e, time.Second))
		r.auditLogins(e)
	})

	t.Run("slow webhook", func(t *testing.T) {
		r := startFaultRun(t)
		e := r.slowWebhook("hooks", 1500*time.Millisecond)
		r.play(r.loginClients(e, 200*time.Millisecond))
		r.auditLogins(e)
	})
}

// faultRun is a series of faults of the leader under load.
type faultRun struct {
	*cluster
	*outcomes
	entries   entries
	seed      uint64
	faults    int       // how many faults of each kind strike, at least
	lastFault time.Time // when it was healed
}

// leaderFaults return when the node runs again.
var leaderFaults = []struct {
	name     string
	survives bool // clients go on calling the leader
	strike   func(r *faultRun, node int, chance *rand.Rand)
}{
	{name: "kill", strike: func(r *faultRun, node int, _ *rand.Rand) {
		r.strike(node)
		r.awaitSuccessor(node)
		r.script("start", strconv.Itoa(node))
	}},
	{name: "freeze", strike: func(r *faultRun, node int, _ *rand.Rand) {
		r.signal(node, syscall.SIGSTOP)
		defer r.signal(node, syscall.SIGCONT)
		time.Sleep(freezeLength)
		r.awaitSuccessor(node)
	}},
	{name: "stall", survives: true, strike: func(r *faultRun, node int, chance *rand.Rand) {
		r.signal(node, syscall.SIGSTOP)
		defer r.signal(node, syscall.SIGCONT)
		time.Sleep(time.Duration(350+chance.IntN(150)) * time.Millisecond)
	}},
}

func startFaultRun(t *testing.T) *faultRun {
	settings := []string{"LEASEHOLD_INTENT_DEADLINE=" + intentDeadline.String()}
	patient := os.Getenv("LEASEHOLD_FAULTS") == ""
	if patient {
		settings = append(settings, "LEASEHOLD_FORWARD_HOLD=30s")
	}
	r := &faultRun{
		cluster: startWith(t, settings...), outcomes: newOutcomes(patient), seed: testseed.Get(t), faults: envInt(t, "LEASEHOLD_FAULTS", 1),
	}
	t.Cleanup(func() { t.Log(r.report()) })
	return r
}

// play strikes the leader while each client repeats its work.
func (r *faultRun) play(clients []func()) {
	r.awaitHealthy()

	stop := make(chan struct{})
	var running sync.WaitGroup
	defer running.Wait()
	defer close(stop)
	for _, work := range clients {
		running.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					work()
				}
			}
		})
	}

	chance := rand.New(rand.NewPCG(r.seed, 0))
	// Whether a fault interrupts a call is a matter of chance, so the faults go on until one has.
	for n := 0; n < r.faults || r.continuedCalls() == 0; n++ {
		if n == r.faults+10 {
			r.t.Fatalf("no call was continued in %d faults of each kind", n)
		}
		for _, fault := range leaderFaults {
			// A node that was just started leaves a silent leader to raft's time-outs, so both ways to an election occur.
			time.Sleep(time.Second + time.Duration(chance.IntN(3000))*time.Millisecond)

			leader := r.chooseLeader(fault.survives)
			before := r.continued()
			r.beginFault(fault.name)
			fault.strike(r, leader, chance)
			r.lastFault = time.Now()
			time.Sleep(500 * time.Millisecond) // for a thawed leader to learn that it was deposed
			r.awaitHealthy()
			r.entries.avoid(0)

			continued := 0
			for i, after := range r.continued() {
				continued += max(after-before[i], 0) // a node that was killed counts from 0 again
			}
			r.endFault(r.leader() != leader, continued)
		}
	}
}

// chooseLeader returns the leader. Unless it is going to survive, no client calls it any more.
func (r *faultRun) chooseLeader(survives bool) (leader int) {
	harness.Eventually(r.t, "the leader has no clients", func() bool {
		if leader = r.leader(); survives {
			return true
		}
		r.entries.avoid(leader)
		return r.entries.idle(leader) && r.leader() == leader
	})
	return leader
}

func (r *faultRun) health(node int) int { return r.send(node, "GET", "sys/health", "").status }

func (r *faultRun) awaitSuccessor(node int) {
	harness.Eventually(r.t, "another node leads", func() bool { return r.health(node%3+1) == 200 || r.health((node+1)%3+1) == 200 })
}

// awaitHealthy waits until each node can serve a read, for which it must have caught up with a leader.
func (r *faultRun) awaitHealthy() {
	for node := 1; node <= len(r.Nodes); node++ {
		harness.Eventually(r.t, fmt.Sprintf("node %d serves", node), func() bool {
			return r.send(node, "GET", "auth/token/lookup-self", "").status == 200
		})
	}
}

var continuedMetric = regexp.MustCompile(`(?m)^leasehold_interrupted_calls_total\{result="continued"\} (\d+)`)

// continued returns how many calls each node has continued since it was started.
func (r *faultRun) continued() (counts [3]int) {
	for i := range counts {
		m := continuedMetric.FindStringSubmatch(r.must(i+1, "GET", "sys/metrics?format=prometheus", "").body)
		if m == nil {
			r.t.Fatalf("node %d does not count continued calls", i+1)
		}
		counts[i], _ = strconv.Atoi(m[1]) // it has only digits
	}
	return counts
}

// entries keeps clients away from the node that is about to be struck.
type entries struct {
	mu      sync.Mutex // guards the fields below
	avoided int        // 0: none
	calls   [4]int     // in progress, by node
}

// enter returns the node for a call of a client, and a function to call after its response.
func (e *entries) enter(client int) (node int, leave func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if node = client%3 + 1; node == e.avoided {
		node = (node+client/3%2)%3 + 1
	}
	e.calls[node]++
	return node, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.calls[node]--
	}
}

func (e *entries) avoid(node int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.avoided = node
}

func (e *entries) idle(node int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.calls[node] == 0
}
