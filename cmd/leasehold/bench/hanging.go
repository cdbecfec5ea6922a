package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/sleep"
)

// hanging measures a cluster while a target accepts calls and does not respond.
type hanging struct {
	*target
	rate     int // requests for credentials per second
	clients  int // the number of clients that renew and look up other leases
	duration time.Duration
}

func hangingCommand(t *target) *cobra.Command {
	h := hanging{target: t}
	cmd := &cobra.Command{
		Use:   "hanging-target",
		Short: "Renew and look up leases while a target hangs",
		Long: `Runs a target that never responds, and requests credentials from it through a follower at a fixed
rate. Meanwhile other leases are renewed and looked up through the same follower. The nodes must run
on this machine.`,
		Example: "  leasehold bench hanging-target -rate=100 -duration=60s",
		Args:    kit.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return h.measure(c) },
	}

	f := cmd.Flags()
	f.IntVar(&h.rate, "rate", 100, "credential requests per second")
	f.IntVar(&h.clients, "clients", 8, "clients that renew and look up other leases, each 50 times per second")
	f.DurationVar(&h.duration, "duration", time.Minute, "length of the measurement")
	return cmd
}

// measure runs the measurement and prints its results.
func (h *hanging) measure(cmd *cobra.Command) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	if err := h.leaderFirst(ctx); err != nil {
		return err
	}
	if len(h.addresses) < 2 {
		return kit.Usagef("No follower is known: pass its address with -node.")
	}

	// The leader's address is the first now, so the second is that of a follower.
	follower := *h.target
	follower.addresses = h.addresses[1:2]

	if err := h.enable(); err != nil {
		return err
	}
	defer h.disable()
	others, _, err := fill(ctx, follower, h.mount+"/others", 100, 4, 3600)
	if err != nil {
		return err
	}

	release, err := h.serve()
	if err != nil {
		return err
	}

	// The requests for credentials pile up in the background, while the calls that are measured go through the same follower.
	ctx, cancel := context.WithTimeout(ctx, h.duration)
	defer cancel()
	responses := make(chan map[int]int, 1)
	go func() { responses <- h.requestCredentials(ctx, follower.addresses[0], release) }()
	renewed, looked := h.renewAndLookUp(ctx, follower.addresses[0], others)

	fmt.Fprintf(out, "%d credentials per second were requested from a hanging target; responses by status: %v\n", h.rate, <-responses)
	renewed.print(out, "renew")
	looked.print(out, "look up")
	return h.remove()
}

// hangingMount returns the path of the mount with the hanging target.
func (h *hanging) hangingMount() string { return h.mount + "-hanging" }

// serve starts the target, and enables a webhook mount for it. The target lets requests to issue hang until release is called. It responds
// to them then, and to all others at once, with 410.
func (h *hanging) serve() (release func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	// The server is never stopped: it runs until the process ends.
	released := make(chan struct{})
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			Action string `json:"action"`
		}
		if json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&call) == nil && call.Action == "issue" {
			select {
			case <-released:
			case <-r.Context().Done():
			}
		}
		w.WriteHeader(http.StatusGone)
	}))

	c, err := h.control()
	if err != nil {
		return nil, err
	}
	defer c.close()

	host := listener.Addr().String()
	url := "http://" + host
	for _, q := range []struct {
		path string
		body map[string]string
	}{
		{"sys/mounts/" + h.hangingMount(), map[string]string{"type": "webhook", "description": description}},
		{h.hangingMount() + "/config", map[string]string{"allowed_hosts": host}},
		{h.hangingMount() + "/roles/any", map[string]string{"issue_url": url, "revoke_url": url, "secret": "known to everybody"}},
	} {
		body, err := json.Marshal(q.body)
		if err != nil {
			return nil, err
		}
		status, response, err := c.do("POST", "/v1/"+q.path, body)
		if err := want(status, response, err, 200, 204); err != nil {
			return nil, fmt.Errorf("%s: %w", q.path, err)
		}
	}

	return sync.OnceFunc(func() { close(released) }), nil
}

// requestCredentials requests credentials until ctx ends, and then makes the target respond to the waiting calls. It
// returns the number of responses by status; 0 means no response.
func (h *hanging) requestCredentials(ctx context.Context, address string, release func()) map[int]int {
	var (
		wg        sync.WaitGroup
		mu        sync.Mutex // guards responses
		responses = map[int]int{}
	)

	// Each request has its own goroutine and connection, so that the rate does not depend on the responses.
	tick := time.NewTicker(time.Second / time.Duration(max(h.rate, 1)))
	defer tick.Stop()
	for ctx.Err() == nil {
		wg.Go(func() {
			// The error is not needed: without a response, the status is 0.
			status := 0
			if c, err := newConn(address, h.header, 2*time.Minute); err == nil {
				status, _, _ = c.do("POST", "/v1/"+h.hangingMount()+"/creds/any", []byte(`{"ttl":"1h"}`))
				c.close()
			}

			mu.Lock()
			defer mu.Unlock()
			responses[status]++
		})
		sleep.UntilTick(ctx, tick)
	}

	release()
	wg.Wait()
	return responses
}

// renewAndLookUp has h.clients clients renew and look up the leases in turn, with pauses of 20 ms, until ctx ends. It returns a sample for
// each of the two operations.
func (h *hanging) renewAndLookUp(ctx context.Context, address string, ids []string) (renewed, looked *sample) {
	type call struct {
		renewal bool
		took    time.Duration
		err     error
	}

	calls := make(chan call)
	var wg sync.WaitGroup
	begin := time.Now()
	for w := range h.clients {
		wg.Go(func() {
			c, err := newConn(address, h.header, h.timeout)
			for n := w; ctx.Err() == nil && err == nil; n++ {
				r, renewal := byID("lookup", ids[n%len(ids)], ""), n%2 == 0
				if renewal {
					r = byID("renew", ids[n%len(ids)], `,"increment":3600`)
				}
				sent := time.Now()
				status, body, failed := c.do(r.method, r.path, r.body)
				calls <- call{renewal, time.Since(sent), want(status, body, failed, 200)}
				time.Sleep(20 * time.Millisecond)
			}
			if err == nil {
				c.close()
			}
		})
	}

	go func() {
		wg.Wait()
		close(calls)
	}()

	// Only this goroutine writes to the samples, so they need no lock.
	renewed, looked = new(sample), new(sample)
	for c := range calls {
		s := looked
		if c.renewal {
			s = renewed
		}
		if c.err == nil {
			s.each = append(s.each, c.took)
		} else {
			s.failed++
			s.first = cmp.Or(s.first, c.err.Error())
		}
	}

	for _, s := range []*sample{renewed, looked} {
		s.took = time.Since(begin)
		slices.Sort(s.each)
	}
	return renewed, looked
}

// remove disables the mount of the hanging target. Nothing was created at that target, so there is nothing to destroy.
func (h *hanging) remove() error { return h.removeOwn("sys/mounts/" + h.hangingMount()) }
