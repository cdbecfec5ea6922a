package client_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// limitedTarget renews each lease once in 5 s, which takes 1.5 s. It refuses further renewals at once.
type limitedTarget struct {
	mu   sync.Mutex // guards last
	last map[string]time.Time
}

func (l *limitedTarget) renew(id string) (status int, result string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.last[id]) < 5*time.Second {
		return 429, `{"status":429,"errors":["rate limit quota exceeded"]}`
	}
	l.last[id] = time.Now()
	return 200, fmt.Sprintf(`{"status":200,"lease_id":%q,"renewable":true,"lease_duration":15}`, id)
}

func (l *limitedTarget) RoundTrip(r *http.Request) (*http.Response, error) {
	var in struct {
		client.LeaseRequest
		Items []client.LeaseRequest
	}
	if r.Body == nil || json.NewDecoder(r.Body).Decode(&in) != nil {
		return respond(200, "{}"), nil
	}

	var results []string
	for _, item := range in.Items {
		_, result := l.renew(item.LeaseID)
		results = append(results, result)
	}
	status, body := 200, `{"data":{"results":[`+strings.Join(results, ",")+`]}}`
	if in.Items == nil {
		status, body = l.renew(in.LeaseID)
	}

	if strings.Contains(body, "lease_id") {
		select {
		case <-time.After(1500 * time.Millisecond):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	return respond(status, body), nil
}

func TestAHedgeWhoseItemsAreRefusedDoesNotCancelItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, client.Config{Token: "t", Address: "http://a", Transport: &limitedTarget{last: make(map[string]time.Time)}})
		var renewers []*client.Renewer
		for i := range 100 {
			secret := &client.Secret{LeaseID: fmt.Sprint("db/creds/a/", i), LeaseDuration: 15, Renewable: true}
			r, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{})
			if err != nil {
				t.Fatal(err)
			}
			defer r.Stop()
			renewers = append(renewers, r)
		}

		time.Sleep(40 * time.Second)
		for i, r := range renewers {
			select {
			case <-r.Done():
				t.Fatalf("lease %d was lost: %v", i, r.Err())
			default:
			}
		}
	})
}
