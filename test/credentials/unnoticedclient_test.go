//go:build system

package credentials

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

type fields = map[string]any

// plainClient sends one call at a time, and never repeats one.
type plainClient struct {
	*faultRun
	number int
	chance *rand.Rand
	pace   time.Duration // the mean pause before a call
	named  int           // how many names it has drawn
}

// plainCall is a request. Its token is the root token unless it has another.
type plainCall struct {
	kind, method, path string
	body               fields
	token, key         string
}

// result is a response, or an item of one.
type result struct {
	Status  int
	Errors  []string
	LeaseID string `json:"lease_id"`
	TTL     int    `json:"lease_duration"`
	Data    struct {
		Results            []result
		ID                 string
		Username, Password string
		SecretID           string `json:"secret_id"`
	}
	Auth struct {
		Token    string `json:"client_token"`
		Accessor string
	}
}

func (r result) succeeded() bool { return r.Status/100 == 2 }

// uncertain reports whether a call that has failed may have had its effect.
func (r result) uncertain() bool { return r.Status == 0 || r.Status == http.StatusGatewayTimeout }

func (r *faultRun) newClient(number int, pace time.Duration) *plainClient {
	return &plainClient{faultRun: r, number: number, pace: pace, chance: rand.New(rand.NewPCG(r.seed, uint64(number)+1))}
}

// newName returns a name that no other call uses.
func (c *plainClient) newName() string {
	c.named++
	return fmt.Sprintf("c%d-%d", c.number, c.named)
}

// do sends a call and counts it. It reports whether the call and all its items have succeeded.
func (c *plainClient) do(call plainCall) (result, bool) {
	time.Sleep(time.Duration(c.chance.Int64N(int64(2 * c.pace))))
	node, leave := c.entries.enter(c.number)
	defer leave()

	sent := time.Now()
	got := c.exchange(node, call)

	took, cause := time.Since(sent), ""
	for _, part := range append([]result{got}, got.Data.Results...) {
		if part.succeeded() {
			continue
		}
		cause = fmt.Sprint(part.Status, " ", cmp.Or(part.Errors...))
		// A lock stays held if a call for it has timed out.
		timedOut := part.Status == http.StatusServiceUnavailable || part.Status == http.StatusGatewayTimeout ||
			(part.Status == http.StatusConflict && call.kind == takeLock)
		report := c.t.Logf
		if c.patient || !timedOut {
			report = c.t.Errorf
		}
		report("%s node %d: %s %s: after %v: %d %q",
			sent.Format(time.StampMilli), node, call.kind, call.path, took, part.Status, part.Errors)
	}

	c.count(call.kind, cause, took)
	return got, cause == ""
}

// exchange sends a call to the node itself, not to its tap. A status of 0 means that there was no response.
func (c *plainClient) exchange(node int, call plainCall) result {
	failure := func(err error) result { return result{Errors: []string{err.Error()}} }
	if call.body == nil {
		call.body = fields{}
	}
	body, err := json.Marshal(call.body)
	if err != nil {
		return failure(err)
	}
	req, err := http.NewRequest(cmp.Or(call.method, "POST"), c.Own[node-1]+"/v1/"+call.path, bytes.NewReader(body))
	if err != nil {
		return failure(err)
	}
	req.GetBody = nil // or net/http itself would repeat some requests
	req.Header.Set("X-Vault-Token", cmp.Or(call.token, c.Token))
	if call.key != "" {
		req.Header.Set("Idempotency-Key", call.key)
	}
	resp, err := api.Do(req)
	if err != nil {
		return failure(err)
	}
	defer resp.Body.Close()

	var response struct {
		result
		Status any // in a lookup, that of the lease
	}
	if err := json.NewDecoder(resp.Body).Decode(&response); err != nil && err != io.EOF {
		return failure(err)
	}
	response.result.Status = resp.StatusCode
	return response.result
}

// issued records the outcome of a call or item that asks for a lease at a path.
func (c *plainClient) issued(path string, got result) bool {
	if got.Status != http.StatusOK {
		c.excuse(path, got)
		return false
	}
	if !strings.HasPrefix(got.LeaseID, path+"/") {
		c.t.Errorf("%s: lease ID = %q, want a lease of that path", path, got.LeaseID)
	}
	if got.TTL <= 0 {
		c.t.Errorf("%s: got %+v, want a positive TTL", path, got)
	}
	c.hold(got.LeaseID)
	return true
}

func (c *plainClient) renewLease(id string) {
	got, ok := c.do(plainCall{kind: "renew", path: "sys/leases/renew", body: fields{"lease_id": id, "increment": "5h"}})
	if ok && (got.LeaseID != id || time.Duration(got.TTL)*time.Second < 4*time.Hour) {
		c.t.Errorf("renew %s for 5h: got %+v", id, got)
	}
}

// lookUpLease is a read, which the client's node serves itself.
func (c *plainClient) lookUpLease(id string) {
	got, ok := c.do(plainCall{kind: "look up", path: "sys/leases/lookup", body: fields{"lease_id": id}})
	if ok && got.Data.ID != id {
		c.t.Errorf("look up %s: got %+v", id, got)
	}
}

func (c *plainClient) revokeLease(kind, id string) {
	_, ok := c.do(plainCall{kind: kind, path: "sys/leases/revoke", body: fields{"lease_id": id}})
	c.revoked(id, ok)
}
