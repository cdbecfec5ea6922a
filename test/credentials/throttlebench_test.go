//go:build integration

package credentials

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

const (
	// throttledRevocations is how many revocations each line of BenchmarkBehindThrottledCleanUps measures.
	throttledRevocations = 5
	// throttledPatience is how long it waits for one of them.
	throttledPatience = 3 * time.Minute
)

// BenchmarkBehindThrottledCleanUps revokes credentials of one role while a webhook service responds to all calls for another with 429,
// without Retry-After. Each refused request of that role has left a clean-up. Each line is a new cluster:
//
//	slowest-s    from the request for a revocation until the service is called for it
//
//	go test -tags=integration -run=NONE -bench=BehindThrottledCleanUps -benchtime=1x ./test/credentials -rounds=1
func BenchmarkBehindThrottledCleanUps(b *testing.B) {
	for _, cleanUps := range []int{150, 5000} {
		alternate(b, fmt.Sprint(cleanUps), func(b *testing.B) { measureBehindCleanUps(b, cleanUps) })
	}
}

func measureBehindCleanUps(b *testing.B, cleanUps int) {
	service := overQuota{revoked: make(chan time.Time, throttledRevocations)}
	server := httptest.NewServer(service)
	b.Cleanup(server.Close)

	e := &engine{cluster: start(b), path: "hooks", roleFields: map[string]any{
		"issue_url": server.URL, "revoke_url": server.URL, "secret": rand.Text(),
	}}
	e.mount(e.path, map[string]any{"type": "webhook"})
	e.write(e.path+"/config", map[string]any{"allowed_hosts": []string{server.Listener.Addr().String()}})
	e.role("fine", time.Hour)
	e.role("over-quota", time.Hour)

	lead := e.leader()
	credentials := e.fillAt(b, 1, throttledRevocations, "fine")
	inParallel(b, 8, cleanUps, func(int) error {
		if c, r := e.ask(b.Context(), lead, "over-quota", 0); c != nil || r.err != nil {
			return fmt.Errorf("a request over the quota: got %v, want a refusal", r)
		}
		return nil
	})
	if left := len(e.leases(b, "over-quota")); left != cleanUps {
		b.Fatalf("the refused requests have left %d clean-ups, want %d", left, cleanUps)
	}

	var slowest time.Duration
	for i, c := range credentials {
		// The pauses take 1.5 s to grow back to their full length. The revocations then arrive at different stages of one.
		time.Sleep(2500*time.Millisecond + time.Duration(i)*time.Second/throttledRevocations)

		begun := time.Now()
		e.must(lead, "POST", "sys/leases/revoke", `{"lease_id":"`+c.id+`","sync":false}`)
		select {
		case at := <-service.revoked:
			slowest = max(slowest, at.Sub(begun))
		case <-time.After(throttledPatience):
			b.Fatalf("%s is not revoked after %s", c.id, throttledPatience)
		}
	}
	b.ReportMetric(slowest.Seconds(), "slowest-s")
}

// overQuota is a webhook service that throttles every call for the role "over-quota".
type overQuota struct {
	revoked chan time.Time // when it was called to revoke a credential of another role
}

func (s overQuota) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call struct{ Action, Role string }
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	switch {
	case call.Role == "over-quota":
		w.WriteHeader(http.StatusTooManyRequests)
	case call.Action == "issue":
		fmt.Fprintf(w, `{"data":{"password":%q}}`, rand.Text())
	default:
		s.revoked <- time.Now()
	}
}
