package client

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// These tests are inside the package, so that they can begin a renewal at an exact age.

// slowBatches answers batches after a delay, and single renewals at once.
type slowBatches struct {
	delay            time.Duration
	revoked          bool // after the first batch has arrived
	batches, singles atomic.Int64
}

func (s *slowBatches) RoundTrip(r *http.Request) (*http.Response, error) {
	const ok = `{"status":200,"lease_id":"x","renewable":true,"lease_duration":60}`
	status, body := 200, ok
	if strings.HasSuffix(r.URL.Path, "/batch") {
		s.batches.Add(1)
		var in struct{ Items []any }
		_ = json.NewDecoder(r.Body).Decode(&in)
		if err := sleep(r.Context(), s.delay); err != nil {
			return nil, err
		}
		body = `{"data":{"results":[` + strings.Repeat(","+ok, len(in.Items))[1:] + `]}}`
	} else if s.singles.Add(1); s.revoked && s.batches.Load() > 0 {
		status, body = 400, `{"errors":["lease not found"]}`
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// renew renews leases of 60 s once, at the given age. overlap is KeeperConfig.Overlap.
func (s *slowBatches) renew(t *testing.T, age, overlap time.Duration, ids ...string) (*Renewer, error) {
	c, err := New(Config{Address: "http://n1:8200", Token: "t", Transport: s})
	if err != nil {
		t.Fatal(err)
	}
	var rs []*Renewer
	for _, id := range ids {
		r, _ := c.newRenewer(&Secret{LeaseID: id, Renewable: true, LeaseDuration: 60}, RenewerConfig{}, new(callbacks))
		r.ahead = overlap
		rs = append(rs, r)
	}
	time.Sleep(age)
	go rs[1].renewInTime(t.Context())
	_, err = rs[0].renewInTime(t.Context())
	return rs[0], err
}

func TestARefusalCountsBeforeASlowBatch(t *testing.T) {
	for _, delay := range []time.Duration{8 * time.Second, time.Hour} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &slowBatches{delay: delay, revoked: true}
				if r, err := s.renew(t, 38*time.Second, 0, "db/a/1", "db/b/1"); !finalRefusal(err) {
					t.Errorf("after %d times 'lease not found': err=%v, believes in %v more", s.singles.Load(), err, r.left())
				}
			})
		})
	}
}

func TestARenewalIsSentBesideAHangingBatch(t *testing.T) {
	for overlap, age := range map[time.Duration]time.Duration{0: 38 * time.Second, 30 * time.Second: 21 * time.Second} {
		t.Run(fmt.Sprint(overlap), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &slowBatches{delay: time.Hour}
				if _, err := s.renew(t, age, overlap, "db/a/1", "db/b/1"); err != nil {
					t.Errorf("%d single renewals: %v", s.singles.Load(), err)
				}
			})
		})
	}
}

// A retry with 1.4 s left before the overlap.
func TestALateRenewalDoesNotWaitPastItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowBatches{}
		if _, err := s.renew(t, 28600*time.Millisecond, 30*time.Second, "db/a/1", "db/b/1"); err != nil {
			t.Errorf("%d requests: %v", s.singles.Load()+s.batches.Load(), err)
		}
	})
}
