package httpapi

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/pace"
)

// longRead is a read of one namespace, whose work takes virtual time.
type longRead struct {
	isSearch bool // otherwise it is a list
	work     time.Duration
}

// run returns how long the read has taken, with its wait for a turn.
func (r longRead) run(t *testing.T, budget *responseBudget) time.Duration {
	const step = 100 * time.Microsecond

	c := &call{ctx: t.Context()}
	c.route, c.op, c.slots.owner.Kind = new(tableRow), route.OpList, fair.Calls
	c.route.Pauses = r.isSearch

	begun := time.Now()
	_, err := budget.build(c, func(c *call) (response, error) {
		for range r.work / step {
			time.Sleep(step)
			pace.Rest(c.ctx)
		}
		return response{}, nil
	})
	if err != nil {
		t.Error(err)
	}
	return time.Since(begun)
}

func TestSearchesPauseWhileTheyTakeAllCPUsOfASmallNode(t *testing.T) {
	// Each node here has two turns.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))

	const work = 10 * paceWork
	short, search, longer := longRead{true, paceWork / 2}, longRead{true, work}, longRead{true, 10 * work}

	for _, c := range []struct {
		name  string
		cpus  int64
		reads []longRead    // in the order of their arrival
		want  time.Duration // for the first
	}{
		{"one beside an idle CPU", 2, []longRead{search}, work},
		{"one on the only CPU", 1, []longRead{search}, 10 * busyCycle},
		{"one on each CPU", 2, []longRead{search, longer}, 10 * busyCycle},
		{"a crowd", 2, []longRead{search, longer, longer}, 10 * crowdCycle},
		{"a short one in a crowd", 2, []longRead{short, longer, longer}, short.work},
		{"a crowd on a large node", 4, []longRead{search, longer, longer}, work},
		{"a list waits for their turns", 2, []longRead{search, longer, {}}, work},
	} {
		synctest.Test(t, func(t *testing.T) {
			budget := newResponseBudget(0, nil)
			budget.long.cpus = c.cpus

			var all sync.WaitGroup
			took := make([]time.Duration, len(c.reads))
			for i, read := range c.reads {
				all.Go(func() { took[i] = read.run(t, budget) })
				synctest.Wait()
			}
			all.Wait()

			if took[0] != c.want {
				t.Errorf("%s: %v of work took %v, want %v", c.name, c.reads[0].work, took[0], c.want)
			}
		})
	}
}

// slowClient takes a second for each write.
type slowClient struct{ *httptest.ResponseRecorder }

func (slowClient) Write(p []byte) (int, error) {
	time.Sleep(time.Second)
	return len(p), nil
}

func TestAnExportPausesAndTakesNoCPUWhileItsClientIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads, c := newLongReads(1), &call{ctx: t.Context()}
		c.w = slowClient{httptest.NewRecorder()}

		var export sync.WaitGroup
		defer export.Wait()
		export.Go(func() {
			reads.pacedStream(c, func(w http.ResponseWriter) error {
				time.Sleep(paceWork)
				pace.Rest(c.ctx)
				if got := time.Since(reads.epoch); got != busyCycle {
					t.Errorf("the export goes on at %v, want %v", got, busyCycle)
				}

				_, err := w.Write([]byte("a line"))
				return err
			})
		})

		time.Sleep(time.Second / 2)
		if got := reads.running.Load(); got != 0 {
			t.Errorf("%d reads count as running while the client is slow, want none", got)
		}
	})
}

// Go polls the network only while none of them can run.
func TestSearchesEndTheirPausesTogether(t *testing.T) {
	for _, begins := range []time.Duration{0, time.Millisecond, 5 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			reads := newLongReads(1)
			reads.running.Store(2)
			reads.waiting.Store(1)

			time.Sleep(begins)
			begun := time.Now()
			time.Sleep(paceWork)
			reads.rest(begun)

			if got := time.Since(reads.epoch); got != crowdCycle {
				t.Errorf("a search that began at %v goes on at %v, want %v", begins, got, crowdCycle)
			}
		})
	}
}

// An export keeps its part of the budget while it sleeps.
func TestAListThatWaitsForBudgetDoesNotWaitForPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work, step = 10 * paceWork, 100 * time.Microsecond
		budget := newResponseBudget(0, nil)
		budget.long.cpus = 1

		export, list := &call{ctx: t.Context()}, &call{ctx: t.Context()}
		export.w, export.slots.owner.Kind = httptest.NewRecorder(), fair.Calls
		list.route, list.op, list.slots.owner.Kind = new(tableRow), route.OpList, fair.Calls
		if export.slots.response = budget.bytes.TryAcquire(export.owner(), budget.bytes.Size()); export.slots.response == nil {
			t.Fatal("the export has got no budget")
		}

		go func() {
			defer budget.release(export)
			budget.long.pacedStream(export, func(http.ResponseWriter) error {
				for range work / step {
					time.Sleep(step)
					pace.Rest(export.ctx)
				}
				return nil
			})
		}()

		begun := time.Now()
		_, err := budget.read(list, func(*call) (response, error) { return response{Response: route.Response{Held: 1 << 20}}, nil })
		if took := time.Since(begun); err != nil || took > work {
			t.Errorf("the list took %v and got %v, want at most the export's %v of work", took, err, work)
		}
	})
}
