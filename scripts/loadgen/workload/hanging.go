package workload

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
)

const hangingDetails = `Runs a target that never responds, and requests credentials from it through a follower at a fixed
rate. Meanwhile other leases are renewed and looked up through the same follower. The nodes must run
on this machine.`

func defineHanging(flags *flag.FlagSet, t *target) command.Run {
	rate := command.Count(flags, "rate", 100, "credential requests per second")
	clients := lightClientsFlag(flags)
	duration := command.Length(flags, "duration", time.Minute, "length of the measurement")

	return t.inMount(func(ctx context.Context) error {
		// The leader's address is the first, so the second is that of a follower.
		if len(t.addresses) < 2 {
			return errors.New("no follower is known: pass its address with -node")
		}
		follower := t.addresses[1]

		released := make(chan struct{})
		release := sync.OnceFunc(func() { close(released) })
		server := httptest.NewServer(hangUntil(released))
		defer server.Close()
		defer release()

		at := t.mount + "-hanging"
		err := t.setUp(ctx,
			write{"sys/mounts/" + at, mount{Type: "webhook", Description: description}},
			write{at + "/config", api.Fields{"allowed_hosts": server.Listener.Addr().String()}},
			write{at + "/roles/any", api.Fields{"issue_url": server.URL, "revoke_url": server.URL, "secret": "known to everybody"}})
		if err != nil {
			return err
		}

		var responses func() map[int]int
		err = t.useBeside(ctx, follower, *clients, func() error {
			responses = t.requestAtRate(ctx, follower, at+"/creds/any", *rate, *duration)
			return nil
		})
		release()
		if err == nil {
			fmt.Printf("%d credentials per second were requested from a hanging target; responses by status: %v\n", *rate, responses())
		}

		// Nothing was created at that target, so there is nothing to destroy.
		return errors.Join(err, t.removeOwn(ctx, "sys/mounts/"+at))
	})
}

// hangUntil returns a webhook that lets requests to issue hang until released is closed. It responds to them then, and to all others at
// once, with 410.
func hangUntil(released <-chan struct{}) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Action string }
		if json.NewDecoder(r.Body).Decode(&call) == nil && call.Action == "issue" {
			select {
			case <-released:
			case <-r.Context().Done():
			}
		}
		w.WriteHeader(http.StatusGone)
	}
}

// requestAtRate begins so many requests for credentials each second, for length. wait waits for their responses, and returns their number
// by status; 0 means no response.
func (t *target) requestAtRate(ctx context.Context, address, path string, rate int, length time.Duration) (wait func() map[int]int) {
	var (
		requests  sync.WaitGroup
		mu        sync.Mutex // guards responses
		responses = map[int]int{}
	)

	// Each request has its own goroutine and connection, so that the rate does not depend on the responses.
	tick := time.NewTicker(time.Second / time.Duration(rate))
	defer tick.Stop()
	for end := time.Now().Add(length); ctx.Err() == nil && time.Now().Before(end); sleep.UntilTick(ctx, tick) {
		requests.Go(func() {
			c := t.clientWithin(address, 2*time.Minute)
			defer c.Close()
			_, err := c.Issue(ctx, path, api.LongTTL)

			mu.Lock()
			defer mu.Unlock()
			responses[api.Status(err)]++
		})
	}

	return func() map[int]int {
		requests.Wait()
		return responses
	}
}
