package workload

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const failoverDetails = `Repeatedly kills, stops or pauses the leader of the local cluster, measures how long writes through
the survivors go unacknowledged, then brings the node back and waits until all are healthy. One
writer per survivor issues leases continuously. At the end, every acknowledged lease is looked up.
The writers never retry, and their failed calls are counted.`

// undo maps each verb of the script that makes a node fail to the verb that brings it back.
var undo = map[string]string{"kill": "start", "stop": "start", "pause": "resume"}

const (
	writeTimeout = 5 * time.Second
	writePause   = 2 * time.Millisecond

	minWatch     = 2500 * time.Millisecond // the shortest watch after the script has returned; no gap is expected to begin later
	maxWatch     = time.Minute             // how much longer the writes may take to go on
	gapThreshold = 200 * time.Millisecond  // writes that were acknowledged more recently count as uninterrupted
)

func defineFailover(flags *flag.FlagSet, t *target) command.Run {
	l := defineLocal(flags, t)
	runs := command.Count(flags, "runs", 20, "how often")
	how := flags.String("how", "kill", "kill (SIGKILL), stop (SIGTERM) or pause (SIGSTOP)")

	return func(ctx context.Context) error {
		if undo[*how] == "" {
			return fmt.Errorf("-how is %q: use kill, stop or pause", *how)
		}
		return l.inMount(func(ctx context.Context) error { return l.failovers(ctx, *runs, *how) })(ctx)
	}
}

// failovers makes the leader fail several times, prints how long writes were interrupted, and checks that no acknowledged lease was lost.
func (l *local) failovers(ctx context.Context, runs int, how string) error {
	var gaps measure.Sample
	var acknowledged []string
	failed := 0
	for run := range runs {
		w, err := l.failover(ctx, how)
		if err != nil {
			return fmt.Errorf("run %d: %w", run+1, err)
		}
		fmt.Printf("run %2d: %s\n", run+1, measure.Round(w.gap))
		gaps.Record(w.gap, nil)
		acknowledged = append(acknowledged, w.ids...)
		failed += w.failed
	}

	// The node that was struck last may be the one that is asked.
	if _, err := l.awaitSettled(ctx); err != nil {
		return err
	}
	lost, err := l.countLost(ctx, acknowledged)
	if err != nil {
		return err
	}

	fmt.Printf(
		"%s of the leader to next acknowledged write, %d runs: median %s, p90 %s, max %s; %d acknowledged leases looked up, %d lost\n",
		how, runs, gaps.At(0.5), gaps.At(0.9), gaps.At(1), len(acknowledged), lost)
	fmt.Printf("%d of %d calls failed, without retries\n", failed, failed+len(acknowledged))
	if lost > 0 {
		return fmt.Errorf("%d acknowledged leases are lost", lost)
	}
	return nil
}

// writes are the issues during a failover.
type writes struct {
	failed int // the number of calls that have failed

	mu   sync.Mutex    // guards the fields below while the writers run
	ids  []string      // the leases that were acknowledged
	last time.Time     // when the latest was, or when the watch began
	gap  time.Duration // the longest time without an acknowledgement since then
}

// failover has the script make the leader fail with the verb how, and brings the node back afterwards.
func (l *local) failover(ctx context.Context, how string) (*writes, error) {
	leader, err := l.awaitSettled(ctx)
	if err != nil {
		return nil, err
	}

	var survivors pool
	for _, address := range slices.Delete(slices.Clone(l.members), leader, leader+1) {
		survivors = append(survivors, l.clientWithin(address, writeTimeout))
	}
	defer survivors.close()

	w := new(writes)
	stop := measure.Load{Clients: len(survivors), Pause: writePause}.Start(ctx, func(ctx context.Context, client, _ int) error {
		id, err := survivors[client].Issue(ctx, l.mount+"/failover", api.LongTTL)
		if err == nil {
			w.acknowledge(id)
		}
		return err
	})
	defer stop()

	// The writers get a moment to start before the leader fails.
	measure.Sleep(ctx, 300*time.Millisecond)
	w.beginWatch()
	if err := l.runScript(ctx, how, leader); err != nil {
		return nil, err
	}

	measure.Sleep(ctx, minWatch)
	if err := measure.Retry(ctx, maxWatch, 10*time.Millisecond, w.checkFlowing); err != nil {
		return nil, err
	}

	w.failed = stop().Failed
	return w, l.runScript(ctx, undo[how], leader)
}

func (w *writes) beginWatch() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last, w.gap = time.Now(), 0
}

func (w *writes) acknowledge(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.ids = append(w.ids, id)
	w.gap = max(w.gap, now.Sub(w.last))
	w.last = now
}

// checkFlowing returns an error unless writes are being acknowledged.
func (w *writes) checkFlowing(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if silence := time.Since(w.last); silence >= gapThreshold {
		return fmt.Errorf("no write was acknowledged for %s", silence)
	}
	return nil
}

// countLost looks up each lease, and returns the number of those that the cluster calls invalid.
func (t *target) countLost(ctx context.Context, ids []string) (lost int, err error) {
	c := t.control()
	defer c.Close()

	for _, id := range ids {
		switch err := c.LookUp(ctx, id); {
		case api.Status(err) == http.StatusBadRequest && strings.Contains(err.Error(), "invalid lease"):
			lost++
		case err != nil:
			return 0, err
		}
	}
	return lost, nil
}
