package client

import (
	"context"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// hedgesPerWindow is how many requests the renewal of a lock may send in its time. A balancer without health checks may pass each of
// them to the node that hangs.
const hedgesPerWindow = 12

// hedgeWindow returns the time that a renewal has, or 0 if the call is not hedged. With several addresses, watch finds a node that
// hangs. With one, a health check may reach another node than the call did, so only a second request can tell.
func (c *Client) hedgeWindow(ctx context.Context) time.Duration {
	end, limited := ctx.Deadline()
	if len(c.nodes.bases) > 1 || c.limitedUses.Load() || !limited {
		return 0
	}
	return min(c.lockWindow, time.Until(end))
}

func hedgeInterval(window time.Duration) time.Duration {
	return max(window/hedgesPerWindow, shortestSilence)
}

// hedged makes an attempt. While a renewal has no response, it is sent again over new connections. The earlier requests stay open,
// since their node may only be slow. The result is that of the first request, or an earlier final one of another.
func (c *Client) hedged(ctx context.Context, window time.Duration, r request, base *url.URL, body []byte) (*response, error) {
	if window <= 0 {
		return c.numbered(ctx, r, base, body)
	}
	var (
		requests sync.WaitGroup
		settle   sync.Once
		result   *response
		failure  error
	)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	send := func(n int) {
		sent := time.Now()
		a, err := c.numbered(ctx, r, base, body)
		if err == nil { // a slow response is remembered for a few quick ones
			c.nodes.latency.Store(max(int64(time.Since(sent)), c.nodes.latency.Load()/4*3))
		}
		if n == 0 || err == nil || finalRefusal(err) {
			settle.Do(func() { result, failure = a, err })
			cancel()
		}
	}
	interval := hedgeInterval(window)
	wait := max(interval, min(2*time.Duration(c.nodes.latency.Load()), window/2)) // spares a cluster that is known to be slow
	for n := 0; ; n++ {
		used := c.connections.current()
		requests.Go(func() { send(n) })
		if sleep.For(ctx, wait) != nil {
			requests.Wait()
			if n > 0 {
				failure = markUncertain(failure)
			}
			return result, failure
		}
		c.connections.leave(used)
		wait = interval
	}
}

// handshakeSilence is how long a request waits for a connection before another one is opened.
const handshakeSilence = 1500 * time.Millisecond

// watchHandshake sends health checks while an attempt has no connection, as when a TCP balancer has passed its TLS handshake to a frozen
// node. Each check opens another one, and net/http gives the first that works to the requests that wait. The caller must call stop.
func (c *Client) watchHandshake(ctx context.Context, base *url.URL) (attempt context.Context, stop func()) {
	var waits atomic.Bool
	probing, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(handshakeSilence, func() {
		if !waits.Load() || !c.nodes.redialing.CompareAndSwap(false, true) {
			return
		}
		defer c.nodes.redialing.Store(false)
		for waits.Load() && probing.Err() == nil {
			check, cancel := context.WithTimeout(probing, handshakeSilence) // its handshake goes on
			_ = c.checkHealth(check, base)
			<-check.Done()
			cancel()
		}
	})
	trace := &httptrace.ClientTrace{
		GetConn: func(string) { waits.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { waits.Store(false) },
	}
	return httptrace.WithClientTrace(ctx, trace), func() {
		timer.Stop()
		cancel()
	}
}
