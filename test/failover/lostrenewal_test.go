//go:build system

package failover

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/test/failover/history"
)

// lossyProxy is a transport between the clients and the nodes. It acknowledges one renewal in five without passing it on.
type lossyProxy struct {
	http.RoundTripper
	renewals atomic.Int64
}

func (l *lossyProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, "/sys/leases/renew") || l.renewals.Add(1)%5 > 0 {
		return l.RoundTripper.RoundTrip(r)
	}
	var asked struct {
		Lease     string `json:"lease_id"`
		Increment int    `json:"increment"`
	}
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
		return nil, err
	}
	r.Body.Close()
	response := fmt.Sprintf(`{"lease_id":%q,"lease_duration":%d,"renewable":true}`, asked.Lease, asked.Increment)
	return &http.Response{
		StatusCode: http.StatusOK, Header: http.Header{}, Request: r, Body: io.NopCloser(bytes.NewReader([]byte(response))),
	}, nil
}

// TestALostRenewalIsFound runs against real nodes behind a transport that loses renewals. The run must find this and save the
// evidence, and the saved history alone must show it again.
func TestALostRenewalIsFound(t *testing.T) {
	c := startPlain(t)
	lie := new(lossyProxy)
	report, err := Play(context.Background(), Options{
		Others: 1, Only: killFollower, Seed: 1, Dir: t.TempDir(), Log: t.Logf,
		Through: func(next http.RoundTripper) http.RoundTripper { lie.RoundTripper = next; return lie },
	}, c, nil)
	if err != nil {
		t.Fatal(err)
	}

	if !strings.Contains(strings.Join(report.Violations, "\n"), "S5") {
		t.Errorf("renewals were lost, and the run found %q", report.Violations)
	}

	for _, name := range []string{"seed", "n1/log", "n2/data", "n3/config.hcl"} {
		if _, err := os.Stat(filepath.Join(report.Dir, name)); err != nil {
			t.Errorf("a run that found something leaves nothing to look into: %v", err)
		}
	}

	file, err := os.Open(filepath.Join(report.Dir, "history.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	again, checker := 0, history.NewChecker()
	if err := history.Read(file, func(e history.Event) { again += len(checker.Add(e)) }); err != nil {
		t.Fatal(err)
	}
	if again != len(report.Violations) {
		t.Errorf("the stored history shows %d violations, the run found %d", again, len(report.Violations))
	}
}
