package failover

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/test/failover/history"
)

// target is a service whose credentials the webhook engine leases. It handles repeated and outdated calls as docs/engines/webhook.md
// requires, and an audit can ask it at any time which credentials it holds.
type target struct {
	url    string
	ca     string // its self-signed certificate, in PEM
	server *http.Server
	note   func(history.Event)  // records an event
	clock  func() time.Duration // returns the time since the start of the run

	mu     sync.Mutex        // guards the fields below
	things map[string]string // the credentials that exist: lease ID by external name
	fences map[string]uint64 // the highest fencing index so far, by external name
	stuck  chan struct{}     // issue calls at /stuck wait until this is closed; nil while they need not wait
	stale  int               // calls with a lower fencing index than an earlier call
	again  int               // destroy calls for credentials that the target did not have
}

// call is the part of a request that the service reads.
type call struct {
	Action string `json:"action"`
	Lease  string `json:"lease_id"`
	Name   string `json:"external_name"`
	Fence  uint64 `json:"fencing_index"`
	Params struct {
		Key string `json:"key"`
	} `json:"params"`
}

// startTarget serves on a free port of host. clock returns the time since the start of the run, and note records events.
func startTarget(host string, clock func() time.Duration, note func(history.Event)) (*target, error) {
	signed := certtest.SelfSigned(host)
	listen, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, fmt.Errorf("the target: %w", err)
	}

	t := &target{
		url: "https://" + listen.Addr().String(), ca: signed.PEM(), note: note, clock: clock,
		things: map[string]string{}, fences: map[string]uint64{},
	}

	// The server logs nothing, because broken connections are part of the faults.
	t.server = &http.Server{
		Handler: t, ReadTimeout: 20 * time.Second, ErrorLog: log.New(io.Discard, "", 0),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{signed.TLS()}},
	}
	go t.server.ServeTLS(listen, "", "") // returns when close is called
	return t, nil
}

func (t *target) close() { t.server.Close() }

// ServeHTTP handles a call. Any call may arrive twice, late, or from a former leader.
func (t *target) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var c call
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&c); err != nil {
		http.Error(w, "no call", http.StatusBadRequest)
		return
	}

	// This path is the target of the mount that hangTarget uses. Nothing is ever created there.
	if r.URL.Path == "/stuck" {
		t.linger(r.Context(), c)
		w.WriteHeader(http.StatusGone)
		return
	}

	came := t.clock()
	t.mu.Lock()
	status, e := t.act(c)
	t.mu.Unlock()

	// Only a call that has created or destroyed a credential is an event.
	if e.Verb != "" {
		e.Call, e.Back = came, t.clock()
		t.note(e)
	}

	w.WriteHeader(status)
	if c.Action == "issue" && status == http.StatusOK {
		fmt.Fprintf(w, `{"data":{"name":%q}}`, c.Name)
	}
}

// hang makes issue calls at /stuck wait until release is called.
func (t *target) hang() (release func()) {
	stuck := make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stuck = stuck
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.stuck = nil
		close(stuck)
	}
}

// linger delays an issue call while the target hangs: until release is called or the caller has gone.
func (t *target) linger(ctx context.Context, c call) {
	t.mu.Lock()
	stuck := t.stuck
	t.mu.Unlock()
	if stuck == nil || c.Action != "issue" {
		return
	}
	select {
	case <-stuck:
	case <-ctx.Done():
	}
}

// act carries out a call, and returns the status of the response. If it has created or destroyed a credential, it also returns the event,
// without its times. The caller holds the lock.
func (t *target) act(c call) (status int, e history.Event) {
	// A call that a newer one for the same credential has overtaken is refused.
	if c.Fence < t.fences[c.Name] {
		t.stale++
		return http.StatusConflict, e
	}
	t.fences[c.Name] = c.Fence

	_, there := t.things[c.Name]
	switch {
	// The call is a repeat.
	case c.Action == "issue" && there:
		return http.StatusOK, e
	case c.Action == "issue":
		t.things[c.Name] = c.Lease
		return http.StatusOK, history.Event{Verb: history.Made, Name: c.Name, Lease: c.Lease, Key: c.Params.Key}
	case c.Action == "revoke" && there:
		delete(t.things, c.Name)
		return http.StatusOK, history.Event{Verb: history.Destroyed, Name: c.Name, Lease: c.Lease}
	case c.Action == "revoke":
		t.again++
		return http.StatusGone, e
	case c.Action == "renew" && there:
		return http.StatusNoContent, e
	}
	return http.StatusGone, e
}

// held returns a copy of the credentials that the target holds: lease IDs by external name.
func (t *target) held() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.things)
}
