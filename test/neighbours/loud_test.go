//go:build manual

package neighbours

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// loudRate is the loud team's rate limit, in requests a second at each node.
	loudRate = 200
	// loadTime is how long a load lasts. It is the TTL of the kept leases, so that each of them has to be renewed under the load.
	loadTime = keptTTL
	// longestLoad is how long it goes on if it has not reached its limit by then.
	longestLoad = time.Minute
	// rampTime is the time over which the callers of a load begin. Thousands of them then stay within the rate limit.
	rampTime = 8 * time.Second
	// refusalPause is how long a caller waits after a failure. Refusals cost CPU time, which is common, and not what is measured here.
	refusalPause = time.Second
	// mostRefusals makes that pause longer for a large crowd, so that there are about so many refusals a second at most. With more, this
	// process falls behind by seconds, and delays or fails the quiet team's calls itself.
	mostRefusals = 2500
)

// These are the outcomes of the loud team's calls that are not named by their status.
const (
	succeeded   = "success"
	rateLimited = "rate limit"
	noResponse  = "no response"
)

// loudTeam makes the load of a scenario, with the token of its administrator.
type loudTeam struct {
	*cluster
	admin *admin
	quiet *quietTeam

	transport *http.Transport
	ctx       context.Context // ends with the load
	cancel    context.CancelFunc
	callers   sync.WaitGroup
	crowdSize atomic.Int64 // the number of callers

	waiting  gauge    // the calls that have no response yet
	outcomes *tally   // of calls, and of the items of batches
	reached  []string // describes the load, for the table

	isPair bool           // two loads run together; see runTogether
	setUp  sync.WaitGroup // holds the callers of a pair back until both loads are set up
}

func newLoudTeam(c *cluster, quiet *quietTeam) *loudTeam {
	l := &loudTeam{cluster: c, admin: c.addTeam("loud"), quiet: quiet, outcomes: newTally()}
	c.operator.write("sys/quotas/rate-limit/loud", fields{"path": "loud/", "rate": loudRate, "group_by": "none", "inheritable": true})

	l.transport = &http.Transport{MaxIdleConnsPerHost: 1 << 14}
	l.ctx, l.cancel = context.WithCancel(c.b.Context())
	c.b.Cleanup(l.stop)
	return l
}

func (l *loudTeam) stop() {
	l.cancel()
	l.callers.Wait()
	l.transport.CloseIdleConnections()
}

// liftRateLimit is for the scenarios that cannot reach their limit at loudRate.
func (l *loudTeam) liftRateLimit() {
	if _, err := l.operator.api.Delete(l.ctx, "sys/quotas/rate-limit/loud", nil); err != nil {
		l.b.Fatal(err)
	}
	l.reached = append(l.reached, "no rate limit")
}

// raiseQuotas is for the scenarios that need tens of thousands of leases.
func (l *loudTeam) raiseQuotas() { l.limitTeam("loud", 60_000, 64<<20) }

// crowd starts callers, which are spread over the nodes, and repeat an action until the load ends. Each action gets a new number.
func (l *loudTeam) crowd(callers int, nodes []string, action func(node string, n int)) {
	l.crowdSize.Add(int64(callers))

	var actions atomic.Int64
	for i := range callers {
		l.callers.Go(func() {
			l.setUp.Wait()
			sleep.For(l.ctx, rampTime*time.Duration(i)/time.Duration(callers))
			for l.ctx.Err() == nil {
				action(nodes[i%len(nodes)], int(actions.Add(1)))
			}
		})
	}
}

// pause returns how long a caller waits after a failure.
func (l *loudTeam) pause() time.Duration {
	return max(refusalPause, time.Duration(l.crowdSize.Load())*time.Second/mostRefusals)
}

// request is a call of the loud team.
type request struct {
	path   string      // within the team's namespace
	body   []byte      // nil makes it a GET
	header http.Header // replaces the headers that it names

	unfinished bool // the end of the body is never sent
	unread     bool // the body of a successful response is never read
}

// reply has the parts of a response that the loud team reads.
type reply struct {
	Errors []string
	Auth   struct {
		Token string `json:"client_token"`
	}
	Data struct {
		Results []struct {
			Status int
			Errors []string
		}
	}
}

// send makes a call, counts its outcome, and pauses unless all of it has succeeded.
func (l *loudTeam) send(node string, r request) (answer reply) {
	leave := l.waiting.enter()
	resp, err := l.transport.RoundTrip(l.build(node, r))
	leave()
	if err != nil {
		if l.ctx.Err() == nil {
			l.outcomes.add(noResponse, err.Error())
		}
		sleep.For(l.ctx, l.pause())
		return answer
	}
	defer resp.Body.Close()

	if r.unread && resp.StatusCode == http.StatusOK {
		l.outcomes.add(succeeded, "")
		<-l.ctx.Done()
		return answer
	}

	// Large responses to reads are not decoded, to leave the processors to the nodes.
	if r.body != nil || resp.StatusCode != http.StatusOK {
		json.NewDecoder(resp.Body).Decode(&answer)
	}
	io.Copy(io.Discard, resp.Body)

	ok := l.count("", resp.StatusCode, answer.Errors)
	for _, item := range answer.Data.Results {
		ok = l.count("item: ", item.Status, item.Errors) && ok
	}
	if !ok {
		sleep.For(l.ctx, l.pause())
	}
	return answer
}

func (l *loudTeam) build(node string, r request) *http.Request {
	method, body := http.MethodGet, io.Reader(nil)
	if r.body != nil {
		method, body = http.MethodPost, bytes.NewReader(r.body)
	}
	if r.unfinished {
		body = io.MultiReader(body, stalledReader{l.ctx})
	}

	req, err := http.NewRequestWithContext(l.ctx, method, node+"/v1/loud/"+r.path, body)
	if err != nil {
		panic(err)
	}
	req.Header.Set("X-Vault-Token", l.admin.token)
	maps.Copy(req.Header, r.header)
	return req
}

// count counts the outcome of a call or an item, and reports whether it has succeeded.
func (l *loudTeam) count(prefix string, status int, errors []string) bool {
	message := strings.Join(errors, "; ")
	outcome := strconv.Itoa(status)
	switch {
	case status < http.StatusMultipleChoices:
		outcome = succeeded
	case strings.Contains(message, "rate limit quota exceeded"):
		outcome = rateLimited
	}

	l.outcomes.add(prefix+outcome, message)
	return outcome == succeeded
}

// stalledReader blocks until its context ends.
type stalledReader struct{ ctx context.Context }

func (r stalledReader) Read([]byte) (int, error) {
	<-r.ctx.Done()
	return 0, r.ctx.Err()
}

// evidence is a number that shows that a load has reached its limit.
type evidence struct {
	what  string
	count func() int
	least int
}

// calls is the evidence of so many calls with an outcome.
func (l *loudTeam) calls(what, outcome string, least int) evidence {
	return evidence{what, func() int { return l.outcomes.count(outcome) }, least}
}

// refusedForSpace is the evidence that one of the team's limits is full, or else a node's memory.
func (l *loudTeam) refusedForSpace() evidence {
	return evidence{"get 429 or 503", func() int { return l.outcomes.count("429") + l.outcomes.count("503") }, 1}
}

// sustain lets the load run for loadTime, and longer if the evidence is not there yet.
func (l *loudTeam) sustain(all ...evidence) {
	if l.isPair {
		return
	}

	time.Sleep(loadTime)
	l.await(all...)
}

// runTogether starts the loads of two scenarios, and lets them run for loadTime. They share the node's memory, so neither has to get as far
// as it would alone.
func (l *loudTeam) runTogether(first, second scenario) {
	l.isPair = true
	func() {
		// A set-up that fails ends this goroutine, and the callers must end too.
		l.setUp.Add(1)
		defer l.setUp.Done()

		first.run(l)
		second.run(l)
	}()

	time.Sleep(loadTime)
	l.await(evidence{"calls wait", l.waiting.peak, 24})
}

// await waits for the evidence, and notes it for the table. The scenario fails without it.
func (l *loudTeam) await(all ...evidence) {
	deadline := time.Now().Add(longestLoad - loadTime)
	for _, e := range all {
		count := e.count()
		for count < e.least && time.Now().Before(deadline) {
			time.Sleep(100 * time.Millisecond)
			count = e.count()
		}

		note := fmt.Sprintf("%d %s", count, e.what)
		if count < e.least {
			l.b.Errorf("the load has not reached its limit: got %s, want at least %d", note, e.least)
			note += " (**too few**)"
		}
		l.reached = append(l.reached, note)
	}
}
