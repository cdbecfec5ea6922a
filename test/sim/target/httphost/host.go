package httphost

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/test/sim/target"
)

// Service is what a Host serves. Its functions must not block.
type Service struct {
	Port int
	TLS  *tls.Config // the server's TLS settings; nil for plain HTTP

	// Describe returns Call.What and Call.Writes for a request. It must not use the model's state.
	Describe func(r *Request) (what string, writes bool)

	// Serve carries out a request that has passed the gate, under the host's lock.
	Serve func(w http.ResponseWriter, r *Request)

	// EndSessions is called under the host's lock when the host stops. It is nil if the target has no sessions.
	EndSessions func()
}

// Request is a request that has been received completely.
type Request struct {
	*http.Request
	Payload []byte      // the body, which can also still be read
	Call    target.Call // set once it has passed the gate
}

// Host is the only host of a model. Its lock also guards the model's state: see Do.
type Host struct {
	env        target.Env
	name       string
	service    Service
	goroutines sync.WaitGroup // counts the server and its open connections, for Close

	mu      sync.Mutex         // guards the fields below
	machine *simnet.Host       // the host on the simulated network; nil while it is stopped
	cancel  context.CancelFunc // ends the calls that wait at the gate
	closed  bool               // Close was called, so Start does nothing
}

// New returns a running host.
func New(env target.Env, name string, service Service) *Host {
	h := &Host{env: env, name: name, service: service}
	h.Start(name)
	return h
}

// Nodes implements target.Model.
func (h *Host) Nodes() []string { return []string{h.name} }

// Hosts implements target.Model.
func (h *Host) Hosts() []string { return []string{h.name} }

// FailOver implements target.Model. There is no other node.
func (h *Host) FailOver() bool { return false }

// Do calls f under the host's lock.
func (h *Host) Do(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

// IfRunning calls f under the host's lock, and returns its result. If node is another host or this one is stopped, it returns false without
// calling f.
func (h *Host) IfRunning(node string, f func() bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return node == h.name && h.machine != nil && f()
}

// Start implements target.Model.
func (h *Host) Start(host string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if host != h.name || h.machine != nil || h.closed {
		return
	}

	h.machine = h.env.Net.Host(h.name)
	listener, err := h.machine.Listen(":" + strconv.Itoa(h.service.Port))
	if err != nil {
		panic(fmt.Sprintf("two models have the name %s: %v", h.name, err))
	}
	if h.service.TLS != nil {
		listener = tls.NewListener(listener, h.service.TLS)
	}

	life, cancel := context.WithCancel(context.Background())
	h.cancel = cancel

	// The server's errors are not logged, because faults break handshakes on purpose.
	server := &http.Server{
		Handler:   http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.serve(life, w, r) }),
		ConnState: h.countConnection,
		ErrorLog:  log.New(io.Discard, "", 0),
	}

	// The server needs no shutdown: it ends with the machine, as do its connections.
	h.goroutines.Go(func() { _ = server.Serve(listener) })
	h.env.Ledger.Started(h.name)
}

// countConnection makes Close wait for the goroutines that net/http starts for connections.
func (h *Host) countConnection(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		h.goroutines.Add(1)
	case http.StateClosed:
		h.goroutines.Done()
	}
}

// Stop implements target.Model. It waits for nothing, so a fault may call it in the middle of a request.
func (h *Host) Stop(host string, power bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if host != h.name || h.machine == nil {
		return
	}

	if power {
		h.machine.PowerOff()
	} else {
		h.machine.Kill()
	}

	h.machine = nil
	h.cancel()
	if h.service.EndSessions != nil {
		h.service.EndSessions()
	}
	h.env.Ledger.Stopped(h.name)
}

// Close implements target.Model.
func (h *Host) Close() {
	h.Do(func() { h.closed = true })
	h.Stop(h.name, false)

	// After a power cut, the clients' connections would hang forever. Killing the machine resets them.
	h.env.Net.Host(h.name).Kill()
	h.goroutines.Wait()
}

// serve takes one request through the gate, and responds according to the outcome. life ends when the host stops.
func (h *Host) serve(life context.Context, w http.ResponseWriter, r *http.Request) {
	// A request that arrives incompletely does not reach the gate. This panic makes net/http close the connection without a response.
	payload, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}

	// The request gets the host's context, so that it is carried out even if its caller has left.
	req := &Request{Request: r.WithContext(life), Payload: payload}
	req.Body = io.NopCloser(bytes.NewReader(payload))
	call := target.Call{Host: h.name, From: target.Caller(r.RemoteAddr)}
	call.What, call.Writes = h.service.Describe(req)

	// The response is buffered, because a fault may lose it after the request was applied.
	response := httptest.NewRecorder()
	outcome := h.env.Gate.Pass(life, call, func(call target.Call) {
		req.Call = call
		h.apply(life, response, req)
	})

	switch outcome {
	case target.Served:
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
		// The write fails if the client has left.
		_, _ = w.Write(response.Body.Bytes())
	case target.Refused:
		w.WriteHeader(http.StatusServiceUnavailable)
	case target.Dropped, target.Lost:
		panic(http.ErrAbortHandler)
	}
}

// apply passes a request to the service under the host's lock, unless the host has stopped since the request passed the gate.
func (h *Host) apply(life context.Context, w http.ResponseWriter, r *Request) {
	h.mu.Lock()
	defer h.mu.Unlock()

	// net/http would recover from a panic of the model, and make it look like a lost response. On a new goroutine it ends the test.
	defer func() {
		if bug := recover(); bug != nil {
			go panic(fmt.Sprintf("%s: %s: %v", h.name, r.Call.What, bug))
		}
	}()

	if life.Err() == nil {
		h.service.Serve(w, r)
	}
}
