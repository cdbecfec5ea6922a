package webhook_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

const (
	signingKey = "a-signing-key-of-the-test"
	// handle is the internal data that the service stores with a lease. It counts as a secret.
	handle = "internal-handle-of-the-thing"
)

// service behaves as docs/engines/webhook.md requires: it checks the signature and the fencing index, repeats the response to an issue, and
// responds to a revoke of an unknown name with success.
type service struct {
	t   *testing.T
	srv *httptest.Server

	mu      sync.Mutex // guards all fields below
	objects map[string]*object
	fences  map[string]uint64
	fault   backendtest.Fault
	failAt  int // number of the next request that fails; 0 or less: none
	healed  chan struct{}
	asked   int // number of inventory calls
}

// object has two parts, so that a revocation can stop half-way.
type object struct {
	account, grants bool
	until, created  time.Time
}

// servicePage is the service's maximum number of names per page, whatever the limit in the question.
const servicePage = 2

func newService(t *testing.T, dialer *dialtest.Dialer, start starter) *service {
	s := &service{t: t, objects: map[string]*object{}, fences: map[string]uint64{}, healed: make(chan struct{})}
	s.srv = start(t, dialer, s)
	t.Cleanup(s.heal)
	return s
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client is gone
	}

	var call struct {
		Action string    `json:"action"`
		Name   string    `json:"external_name"`
		Fence  uint64    `json:"fencing_index"`
		Expire time.Time `json:"expire_time"`
		Mark   string    `json:"mark"`
		After  string    `json:"after"`
		Limit  int       `json:"limit"`
		Keep   any       `json:"internal"`
	}
	if json.Unmarshal(body, &call) != nil || "/"+call.Action != r.URL.Path {
		http.Error(w, "bad call", http.StatusBadRequest)
		return
	}

	if !signed(r.Header.Get("X-Leasehold-Signature"), body) {
		http.Error(w, "bad signature", http.StatusForbidden)
		return
	}

	s.mu.Lock()
	fault, healed := s.fault, s.healed
	if s.failAt--; s.failAt == 0 {
		fault = backendtest.FailBefore
	}
	if call.Action == "inventory" {
		s.mu.Unlock()
		s.inventory(w, r, fault, healed, call.Mark, call.After, min(call.Limit, servicePage))
		return
	}

	if call.Fence < s.fences[call.Name] || r.Header.Get("X-Leasehold-Fencing") != strconv.FormatUint(call.Fence, 10) {
		s.mu.Unlock()
		http.Error(w, "stale", http.StatusConflict)
		return
	}
	s.fences[call.Name] = call.Fence
	s.mu.Unlock()

	switch fault {
	case backendtest.FailBefore:
		http.Error(w, "down; your key is "+signingKey, http.StatusServiceUnavailable)
		return
	case backendtest.HangBefore:
		hang(r, healed)
		return
	}

	status := s.work(call.Action, call.Name, call.Expire, fault == backendtest.FailHalf)
	switch fault {
	case backendtest.Twice:
		status = s.work(call.Action, call.Name, call.Expire, false)
	case backendtest.FailAfter:
		http.Error(w, "done, and now down", http.StatusInternalServerError)
		return
	case backendtest.FailHalf:
		words := "half done"
		if call.Action == "issue" || call.Keep != nil { // the service has told nobody the name
			words += "; you keep " + handle
		}
		http.Error(w, words, http.StatusInternalServerError)
		return
	case backendtest.HangAfter:
		hang(r, healed)
		return
	case backendtest.LoseResponse:
		panic(http.ErrAbortHandler)
	}

	w.WriteHeader(status)
	if call.Action == "issue" {
		fmt.Fprintf(w, `{"data":{"login":%q},"internal":{"handle":%q}}`, call.Name, handle)
	}
}

func (s *service) work(action, name string, expire time.Time, half bool) int {
	s.mu.Lock()
	defer s.mu.Unlock()

	th := s.objects[name]
	switch action {
	case "issue":
		if th == nil {
			th = &object{created: time.Now()}
			s.objects[name] = th
		}
		th.account, th.grants, th.until = true, !half, expire
	case "renew":
		if th == nil {
			return http.StatusGone
		}
		if !half {
			th.until = expire
		}
	case "revoke":
		if th == nil {
			return http.StatusGone
		}
		th.grants = false
		if !half {
			delete(s.objects, name)
		}
	}
	return http.StatusOK
}

// inventory returns one page.
func (s *service) inventory(
	w http.ResponseWriter, r *http.Request, fault backendtest.Fault, healed <-chan struct{}, mark, after string, limit int,
) {
	switch fault {
	case backendtest.FailBefore:
		http.Error(w, "down; your key is "+signingKey, http.StatusServiceUnavailable)
		return
	case backendtest.HangBefore:
		hang(r, healed)
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++

	var names []string
	for name := range s.objects {
		if strings.HasPrefix(name, mark+"-") && name > after {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	more := len(names) > limit
	items := []map[string]any{}
	for _, name := range names[:min(limit, len(names))] {
		items = append(items, map[string]any{"external_name": name, "created": s.objects[name].created, "note": "of our own"})
	}
	if err := json.NewEncoder(w).Encode(map[string]any{"items": items, "more": more}); err != nil {
		s.t.Error(err)
	}
}

// hang waits until the client is gone or the fault is healed, and then aborts the response.
func hang(r *http.Request, healed <-chan struct{}) {
	select {
	case <-r.Context().Done():
	case <-healed:
	}
	panic(http.ErrAbortHandler)
}

func (s *service) plant(f backendtest.Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// failStep makes the step-th request from now on fail.
func (s *service) failStep(step int) (reached func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failAt = step
	return func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.failAt <= 0
	}
}

func (s *service) heal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault, s.failAt = 0, 0
	close(s.healed)
	s.healed = make(chan struct{})
}

func (s *service) living() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for name := range s.objects {
		names = append(names, name)
	}
	return names
}

func (s *service) until(name string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if th := s.objects[name]; th != nil {
		return th.until
	}
	return time.Time{}
}

// starter starts a server that a dialer can reach, until the end of the test.
type starter func(*testing.T, *dialtest.Dialer, http.Handler) *httptest.Server

func startPlain(t *testing.T, dialer *dialtest.Dialer, h http.Handler) *httptest.Server {
	srv := dialer.NewServer(t, h)
	srv.Start()
	return srv
}

func startTLS(t *testing.T, dialer *dialtest.Dialer, h http.Handler) *httptest.Server {
	srv := dialer.NewServer(t, h)
	srv.StartTLS()
	return srv
}

// startHTTP2 starts a server that requires HTTP/2, in which many calls share one connection.
func startHTTP2(t *testing.T, dialer *dialtest.Dialer, h http.Handler) *httptest.Server {
	srv := dialer.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 {
			w.WriteHeader(http.StatusHTTPVersionNotSupported)
			return
		}
		h.ServeHTTP(w, r)
	}))
	srv.EnableHTTP2 = true
	srv.StartTLS()
	return srv
}

// signed is written from the page for authors of services, not from the engine's code.
func signed(header string, body []byte) bool {
	t, v1, ok := strings.Cut(strings.TrimPrefix(header, "t="), ",v1=")
	if !ok {
		return false
	}
	mac := hmac.New(sha256.New, []byte(signingKey))
	mac.Write([]byte(t + "." + string(body)))
	got, err := hex.DecodeString(v1)
	return err == nil && hmac.Equal(got, mac.Sum(nil))
}
