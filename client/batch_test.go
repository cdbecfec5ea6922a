package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// batchServer renews leases, and does not know batches while old is set. It counts requests.
type batchServer struct {
	mu              sync.Mutex // guards the fields below
	old             bool
	refusal         int // the status for batches of the token "t"; 0 for none
	capacity        int // for how many responses; 0 for all
	batches, single int
}

func (s *batchServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	renewed := func(id any) string {
		return fmt.Sprintf(`{"status":200,"lease_id":%q,"renewable":true,"lease_duration":600}`, id)
	}

	if !strings.HasSuffix(r.URL.Path, "/batch") {
		s.single++
		var in map[string]any
		_ = json.Unmarshal(body, &in)
		return respond(200, renewed(in["lease_id"])), nil
	}

	s.batches++
	if s.old {
		return respond(403, `{"errors":["permission denied"]}`), nil
	}
	if s.refusal != 0 && r.Header.Get("X-Vault-Token") == "t" {
		return respond(s.refusal, `{"errors":["not this way"]}`), nil
	}

	var in struct{ Items []map[string]any }
	_ = json.Unmarshal(body, &in)
	if len(in.Items) == 900 {
		return respond(413, `{"errors":["the body is larger than 4194304 bytes: send less"]}`), nil
	}

	results := make([]string, len(in.Items))
	for i, item := range in.Items {
		results[i] = renewed(item["lease_id"])
		if item["lease_id"] == "gone" {
			results[i] = `{"status":400,"errors":["lease not found"]}`
		}
		if s.capacity > 0 && i >= s.capacity {
			results[i] = `{"status":413,"errors":["the answers of this batch are larger than 16 MiB: nothing was done"]}`
		}
	}
	return respond(200, `{"data":{"results":[`+strings.Join(results, ",")+`]}}`), nil
}

func (s *batchServer) client(t *testing.T) *client.Client {
	c, err := client.New(client.Config{Address: "http://n1:8200", Token: "t", Transport: s})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestBatch sends a batch, also to a server that does not know it, which the client remembers for a while.
func TestBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &batchServer{}
		c := s.client(t)
		items := client.BatchOfRenewals(time.Hour, "a", "gone", "b")

		results, err := c.Batch(t.Context(), items)
		if err != nil {
			t.Fatalf("batch: %v", err)
		}
		if len(results) != 3 {
			t.Fatalf("results = %+v, want 3", results)
		}
		if results[0].LeaseID != "a" {
			t.Fatalf("lease of the first result = %q, want a", results[0].LeaseID)
		}
		if results[2].Err() != nil {
			t.Fatalf("error of the third result = %v, want none", results[2].Err())
		}
		if !errors.Is(results[1].Err(), client.ErrLeaseNotFound) {
			t.Fatalf("error of the second result = %v, want ErrLeaseNotFound", results[1].Err())
		}

		switch many, err := c.Batch(t.Context(), client.BatchOfRenewals(0, slices.Repeat([]string{"a"}, 900)...)); {
		case err != nil:
			t.Errorf("too large for one request: %v", err)
		case len(many) != 900:
			t.Errorf("too large for one request: got %d results, want 900", len(many))
		case s.batches != 4:
			t.Errorf("too large for one request: got %d batches in all, want 4", s.batches)
		}

		s.batches, s.old = 0, true
		for range 2 {
			results, err = c.Batch(t.Context(), items)
			if err != nil {
				t.Fatalf("one by one: %v", err)
			}
			if len(results) != 3 {
				t.Fatalf("one by one: results = %+v, want 3", results)
			}
			if results[2].LeaseID != "b" {
				t.Fatalf("one by one: lease of the third result = %q, want b", results[2].LeaseID)
			}
		}

		s.old = false
		time.Sleep(6 * time.Minute)
		_, err = c.Batch(t.Context(), items)
		if s.batches != 2 {
			t.Errorf("got %d batches, want 2", s.batches)
		}
		if s.single != 6 {
			t.Errorf("got %d single requests, want 6", s.single)
		}
		if err != nil {
			t.Errorf("batch after the server's upgrade: %v", err)
		}
	})
}

// TestBatchRepeatsItemsWithoutRoom also checks that a refusal of one token's batches says nothing about another's.
func TestBatchRepeatsItemsWithoutRoom(t *testing.T) {
	s := &batchServer{capacity: 2, refusal: 403}
	c, ids := s.client(t), []string{"a", "b", "c", "d", "e"}

	for _, by := range []*client.Client{c, c.WithToken("other")} {
		results, err := by.Batch(t.Context(), client.BatchOfRenewals(0, ids...))
		if err != nil {
			t.Errorf("batch: %v", err)
		} else if !slices.EqualFunc(results, ids, func(r client.BatchResult, id string) bool { return r.LeaseID == id }) {
			t.Errorf("results = %+v, want those of %q", results, ids)
		}
	}

	if s.batches != 1+3 {
		t.Errorf("got %d batches, want 4", s.batches)
	}
	if s.single != 5 {
		t.Errorf("got %d single requests, want 5", s.single)
	}
}

// TestRenewersWhoseBatchIsRefused: no lease ends because batches are denied, limited or not understood.
func TestRenewersWhoseBatchIsRefused(t *testing.T) {
	for _, status := range []int{400, 403, 429} {
		synctest.Test(t, func(t *testing.T) {
			s := &batchServer{refusal: status}
			c := s.client(t)
			var renewed atomic.Int64

			for i := range 50 {
				r, err := c.KeepRenewed(t.Context(), &client.Secret{LeaseID: fmt.Sprint("lease/", i), Renewable: true, LeaseDuration: 600},
					client.RenewerConfig{OnRenew: func(*client.Secret) { renewed.Add(1) }})
				if err != nil {
					t.Fatal(err)
				}
				defer r.Stop()
			}

			time.Sleep(500 * time.Second)
			s.mu.Lock()
			defer s.mu.Unlock()
			if renewed.Load() != 50 {
				t.Errorf("status %d: got %d leases renewed, want 50", status, renewed.Load())
			}
			if s.batches == 0 {
				t.Errorf("status %d: got no batch, want at least one", status)
			}
		})
	}
}

// TestRenewersJoin: renewals that are due at about the same time are sent together, and each Renewer gets its own response.
func TestRenewersJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &batchServer{}
		c := s.client(t)

		var renewed sync.Map
		var renewers []*client.Renewer
		for i := range 500 {
			id := fmt.Sprint("lease/", i)
			r, err := c.KeepRenewed(t.Context(), &client.Secret{LeaseID: id, Renewable: true, LeaseDuration: 600}, client.RenewerConfig{
				OnRenew: func(secret *client.Secret) {
					if secret.LeaseID != id {
						t.Errorf("%s got the answer of %s", id, secret.LeaseID)
					}
					renewed.Store(id, true)
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			renewers = append(renewers, r)
		}

		time.Sleep(405 * time.Second)
		count := 0
		renewed.Range(func(any, any) bool { count++; return true })
		s.mu.Lock()
		if count != 500 {
			t.Errorf("got %d leases renewed, want 500", count)
		}
		if s.batches+s.single > 20 {
			t.Errorf("got %d requests, want at most 20", s.batches+s.single)
		}
		s.mu.Unlock()

		for _, r := range renewers {
			r.Stop()
		}
	})
}
