package httpapi

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/httpapi/ratelimit"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// exchangeInterval is how often a node exchanges its counts with the leader, for rules that apply to the whole cluster. The rate of
	// such a rule can be exceeded by the requests at other nodes that a node has not learnt of yet.
	exchangeInterval = 200 * time.Millisecond
	exchangePath     = "/internal/rate-limit-counts" // where the leader receives the counts, on its listener for peers
	maxExchange      = 4 << 20                       // the maximum size of a report or its response, in bytes
)

// exchange exchanges counts with the leader until ctx ends. Without rules that apply to the whole cluster there is no traffic.
func (l *rateLimiter) exchange(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	// Nothing happens before a request has been counted, so a node without rate limits is never woken.
	case <-l.counting:
	}

	tick := time.NewTicker(exchangeInterval)
	defer tick.Stop()
	for {
		if sleep.UntilTick(ctx, tick) != nil {
			return
		}

		// The leader sends nothing: it collects the counts of the others.
		leader := l.forward.node.LeaderID()
		if leader == "" || leader == l.forward.node.ID() {
			continue
		}

		if report := l.counts.Report(l.now()); len(report) > 0 {
			if err := l.send(ctx, leader, report); err != nil && ctx.Err() == nil {
				l.log.Debug("the counts of rate limits were not exchanged", "leader", leader, "err", err)
			}
		}
	}
}

// send sends a report to the leader, and learns the counts of all nodes from its response.
func (l *rateLimiter) send(ctx context.Context, leader string, report []ratelimit.Shared) error {
	ctx, cancel := context.WithTimeout(ctx, 10*exchangeInterval)
	defer cancel()

	body, err := json.Marshal(report)
	if err != nil {
		return err
	}

	// The host is the leader's ID, which dialPeer decodes.
	req, err := http.NewRequestWithContext(ctx, http.MethodPost,
		"http://"+hex.EncodeToString([]byte(leader))+exchangePath, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header[headerEntry] = []string{l.forward.node.ID()}

	resp, err := l.forward.transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", resp.StatusCode)
	}

	var sums []ratelimit.Shared
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxExchange)).Decode(&sums); err != nil {
		return errors.Join(errors.New("the response cannot be read"), err)
	}
	l.counts.Learn(sums, report, l.now())
	return nil
}

// serveExchange merges the counts that another node reports, and responds with the totals.
func (l *rateLimiter) serveExchange(w http.ResponseWriter, r *http.Request) {
	var report []ratelimit.Shared
	if err := json.NewDecoder(io.LimitReader(r.Body, maxExchange)).Decode(&report); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}

	// If the response is lost, the next report makes up for it, because reports contain whole counts.
	_ = json.NewEncoder(w).Encode(l.counts.Merge(r.Header.Get(headerEntry), report, l.now()))
}
