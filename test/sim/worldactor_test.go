package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

const (
	clientTimeout = 15 * time.Second
	// lingering is how long an attempt whose outcome is unknown may still take effect.
	lingering = 35 * time.Second
	// longestDelay limits the delays of a flaky client's messages.
	longestDelay = 12 * time.Second
)

// actor is the client or the operator of one step. It uses the real Go client.
type actor struct {
	*world
	name  string
	rng   *rand.Rand
	flaky bool     // its requests and responses are delayed and lost
	quiet bool     // its calls stay out of the story
	plain bool     // it calls one node, once, and without a key
	stuck bool     // it has given up a step that it must persist in
	nodes []string // the addresses that it calls; nil: those of the cluster
	key   *ownKey  // replaces the keys of the Go client

	exercises bool // its calls matter only to its own story
}

func (w *world) actor(name string, seed uint64) *actor {
	return &actor{world: w, name: name, rng: rand.New(rand.NewPCG(seed, 6))}
}

// caller says as whom and where a call is made.
type caller struct{ token, namespace string }

func asRoot(namespace string) caller { return caller{rootToken, namespace} }

// client returns a Go client that begins at a random node, and the wire below it.
func (a *actor) client(as caller) (*api.Client, *wire) {
	config, line := a.clientConfig(as)
	return mustClient(config), line
}

func (a *actor) clientConfig(as caller) (api.Config, *wire) {
	nodes := a.nodes
	if nodes == nil {
		a.sim.mu.Lock()
		for _, h := range a.hosts {
			nodes = append(nodes, apiOf(h.id))
		}
		a.sim.mu.Unlock()
		a.rng.Shuffle(len(nodes), func(i, k int) { nodes[i], nodes[k] = nodes[k], nodes[i] })
	}
	line := &wire{world: a.world, flaky: a.flaky, key: a.key, rng: rand.New(rand.NewPCG(a.rng.Uint64(), 7))}
	config := api.Config{
		Address: strings.Join(nodes, ","), Token: as.token, Namespace: as.namespace, Timeout: clientTimeout, Transport: line,
	}
	if a.plain {
		config.Address, config.MaxRetries, line.keyless = nodes[0], api.NoRetries, true
	}
	return config, line
}

func mustClient(config api.Config) *api.Client {
	c, err := api.New(config)
	if err != nil {
		panic(err)
	}
	return c
}

// reply is what is known of a call.
type reply struct {
	judge.Call
	err error
}

func (r reply) ok() bool { return r.Outcome == judge.OK }

func (r reply) status() int {
	if refusal, is := errors.AsType[*api.Error](r.err); is {
		return refusal.StatusCode
	}
	return 0
}

// partial returns the call of an operation that may have done a part of its work although it was refused.
func (r reply) partial() judge.Call {
	if r.Outcome == judge.Refused && r.status() != http.StatusForbidden && r.status() != http.StatusNotFound {
		r.Outcome = judge.Unknown
	}
	return r.Call
}

// call makes one call of the Go client, and adds it to the story.
func (a *actor) call(as caller, what string, do func(ctx context.Context, c *api.Client) error) reply {
	c, line := a.client(as)
	ctx, cancel := context.WithTimeout(a.ending, clientTimeout)
	defer cancel()

	r := reply{Call: judge.Call{Sent: a.since()}}
	r.err = do(ctx, c)
	r.Got = a.since()
	r.Settled = r.Got

	doubtful := line.doubtful.Load()
	if doubtful {
		r.Settled += lingering
	}
	switch {
	case r.err == nil:
	case r.status()/100 == 4 && !doubtful:
		r.Outcome = judge.Refused
	default:
		r.Outcome = judge.Unknown
	}

	if !a.quiet {
		a.tellCall(as, what, r)
	}
	return r
}

func (a *actor) write(as caller, path string, fields map[string]any) (r reply) {
	return a.call(as, "write "+path+describeFields(fields), func(ctx context.Context, c *api.Client) error {
		_, err := c.Write(ctx, path, fields)
		return err
	})
}

func (a *actor) delete(as caller, path string) reply {
	return a.call(as, "delete "+path, func(ctx context.Context, c *api.Client) error {
		_, err := c.Delete(ctx, path, nil)
		return err
	})
}

// read returns nil for what does not exist. Reads stay out of the story.
func (a *actor) read(as caller, path string) (secret *api.Secret, r reply) {
	quiet := *a
	quiet.quiet = true
	r = quiet.call(as, "", func(ctx context.Context, c *api.Client) (err error) {
		secret, err = c.Read(ctx, path, nil)
		return err
	})
	if r.status() == http.StatusNotFound {
		secret, r.Outcome = nil, judge.OK
	}
	return secret, r
}

// alone runs a change of the operator while no other one of that kind is made.
func (a *actor) alone(change func()) {
	a.operator <- struct{}{}
	defer func() { <-a.operator }()
	change()
}

func (a *actor) chance(n int) bool { return a.rng.IntN(n) == 0 }

func (a *actor) wait(least, most time.Duration) { time.Sleep(between(a.rng, least, most)) }

// wire carries the requests of one client, and notes whether any attempt had an unknown outcome.
type wire struct {
	*world
	flaky    bool
	keyless  bool
	key      *ownKey
	doubtful atomic.Bool

	rngMu sync.Mutex // guards rng
	rng   *rand.Rand
}

var errBroken = errors.New("the connection broke")

// RoundTrip implements http.RoundTripper.
func (w *wire) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.key != nil && r.Header.Get("Idempotency-Key") != "" {
		r = w.key.attach(r)
	}
	if w.keyless {
		r = r.Clone(r.Context())
		maps.DeleteFunc(r.Header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Idempotency-Key") })
	}
	response, err := w.carry(r)
	switch {
	case err != nil || response.StatusCode >= 500:
		w.doubtful.Store(true)
	case response.StatusCode < 300:
		w.record(func(*judge.History) { w.routes[r.Method+" "+strings.TrimPrefix(r.URL.Path, "/v1")] = true })
	}
	return response, err
}

// carry sends a request. On a flaky wire it may arrive late, also after its caller has given up, or its response may be lost.
func (w *wire) carry(r *http.Request) (*http.Response, error) {
	w.rngMu.Lock()
	fate, delay := w.rng.IntN(5), between(w.rng, 0, pick(w.rng, []time.Duration{longestDelay / 4, longestDelay}))
	w.rngMu.Unlock()
	if !w.flaky || fate > 1 || strings.Contains(r.URL.Path, "/sys/storage/") {
		return w.transport.RoundTrip(r)
	}

	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body) // it is in memory
		r.Body.Close()
	}
	late := r.Clone(w.ending)
	late.Body = io.NopCloser(bytes.NewReader(body))

	w.background.Go(func() {
		if fate == 0 && !w.sleep(delay) {
			return
		}
		if response, err := w.transport.RoundTrip(late); err == nil {
			response.Body.Close()
		}
	})

	select {
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-time.After(delay / 3):
		return nil, fmt.Errorf("%s: %w", r.URL.Host, errBroken)
	}
}
