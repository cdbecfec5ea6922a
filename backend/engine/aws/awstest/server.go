// Package awstest simulates IAM and STS on loopback: an HTTP server that accepts the requests of the query APIs, stores users,
// keys, policies and groups, and responds in XML as AWS does. It is for tests of code without an AWS account.
//
// Like AWS, it verifies signatures (version 4) with the secret of the key, refuses deleted keys, ignores case in the names of users, allows
// a user two keys, checks the ARNs and sizes of a user's policies, and deletes a user only if nothing belongs to it. It does not evaluate
// policies. On request it also has the faults of AWS: reads that lag behind writes, users and keys that are not yet replicated, throttling,
// calls that fail before or after they are carried out, lost responses, calls that hang.
//
// The package's own integration test checks it with the aws command, which is independent of this project.
package awstest

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// Account is the account of a server that New starts.
const Account = "123456789012"

// Operator is the user whose key New creates. It has all permissions unless Restrict or Forbid is called; other users may only ask for
// their own identity.
const Operator = "leasehold"

// maxBody is the largest request, in bytes.
const maxBody = 1 << 20

// Key is an access key with its secret.
type Key struct {
	ID, Secret string
}

// Server is a running server. Its methods are safe for concurrent use.
type Server struct {
	URL string // the endpoint of both services; empty after NewHandler
	Key Key    // the access key of the operator

	srv  *httptest.Server     // nil after NewHandler
	keys func(serial int) Key // makes the access keys

	mu       sync.Mutex // guards the fields below
	account  *account   // the current version of the account
	past     []moment   // for reads that lag: its version at the last Lag, and then those that API calls have made, oldest first
	lags     Lags
	skew     time.Duration // how far the server's clock is ahead of the real one
	pageSize int           // the most entries on one page of a list
	userPath string        // the path of the users that the operator may manage; empty for all

	forbidden []string // the ARNs of the policies and the names of the groups that the operator may not use

	faults []*planted
	limit  *rateLimit    // the rate limit; nil if there is none
	words  string        // the text that Say has set
	onHang func()        // the function that OnHang has set
	healed chan struct{} // closed and replaced by Heal

	calls  []string            // the actions of the calls since the last Forget
	hook   func(action string) // the function that Hook has set
	serial int                 // the number of the latest key or ID
}

// Lags are the delays of AWS's replication.
type Lags struct {
	Reads time.Duration // age of the data that lists and reads return
	Users time.Duration // time until calls about a new user find it; ListUsers is not affected
	Keys  time.Duration // time until a new access key is accepted
}

// moment is a version of the account, and the time from which it was current. Versions are never changed: every change makes a copy.
type moment struct {
	at      time.Time
	account *account
}

// New starts a server with the operator as its only user. Close stops it.
func New() *Server { return NewAccount(httptest.NewUnstartedServer(nil).Listener, Account) }

// NewAccount starts a server on a listener, for the account with this ID of twelve digits. Close stops it.
func NewAccount(listener net.Listener, id string) *Server {
	s := NewHandler(id, randomKey)
	s.srv = &httptest.Server{Listener: listener, Config: &http.Server{Handler: s}}

	// Faults close connections on purpose, so the server's errors are not logged.
	s.srv.Config.ErrorLog = log.New(io.Discard, "", 0)

	s.srv.Start()
	s.URL = s.srv.URL
	return s
}

// NewHandler returns a Server that does not listen and must not be closed: the caller passes it requests. keys makes its access
// keys, and must return another one for each serial number.
func NewHandler(id string, keys func(serial int) Key) *Server {
	s := &Server{keys: keys, account: newAccount(id), healed: make(chan struct{}), pageSize: 100}
	s.Key = s.newKey()

	now := s.now()
	s.account.put(&user{
		account: id, name: Operator, path: "/", id: "AIDAOPERATOR00000001", created: now,
		keys: []accessKey{{Key: s.Key, created: now.Add(-24 * time.Hour)}},
	})
	return s
}

// Close stops the server and ends the hanging calls.
func (s *Server) Close() {
	s.Heal()
	s.srv.CloseClientConnections()
	s.srv.Close()
}

// Lag sets the delays from now on.
func (s *Server) Lag(l Lags) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lags = l

	// For reads that lag, what exists now counts as having always existed.
	s.past = []moment{{time.Time{}, s.account}}
}

// Skew sets the difference between the server's clock and the real one. While there is one, signatures do not expire.
func (s *Server) Skew(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.skew = d
}

// PageSize limits the pages of all lists to n entries.
func (s *Server) PageSize(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pageSize = n
}

// Restrict lets the operator manage only itself and the users below a path, as a policy for "user/leased/*" does. A user that does
// not exist has no path, so calls about it are denied.
func (s *Server) Restrict(userPath string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.userPath = userPath
}

// Forbid denies all calls that name one of these policy ARNs or groups, as a policy does that allows only certain ones. It replaces the
// earlier list.
func (s *Server) Forbid(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forbidden = names
}

// Hook sets a function that is called before each call with its action, such as "CreateUser". Nil removes it.
func (s *Server) Hook(fn func(action string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = fn
}

// Calls returns the actions that were called since the last Forget, in order.
func (s *Server) Calls() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.calls)
}

// Forget clears the list of calls.
func (s *Server) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = nil
}

// now returns the time of the server's clock.
func (s *Server) now() time.Time { return time.Now().Add(s.skew).UTC().Truncate(time.Millisecond) }

// newKey returns a new access key. Like newID and now, it needs s.mu once the server is in use.
func (s *Server) newKey() Key {
	s.serial++
	return s.keys(s.serial)
}

// randomKey returns a key with the lengths of AWS's: 20 characters in the ID, and 40 in the secret.
func randomKey(int) Key {
	return Key{ID: "AKIA" + rand.Text()[:16], Secret: rand.Text() + rand.Text()[:14]}
}

// newID returns an ID in the form of AWS's IDs of users and the like.
func (s *Server) newID(prefix string) string {
	s.serial++
	return fmt.Sprintf("%s%016d", prefix, s.serial)
}

// call is one request in progress.
type call struct {
	*Server
	action string
	form   url.Values // the parameters
	caller identity
	now    time.Time // the server's time when the call is carried out
	view   *account  // the account as this call sees it; an older version if it only reads and reads lag
}

// ServeHTTP serves a call: it authenticates the caller and carries the call out. A fault may strike before that, or afterwards.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// If the body cannot be read, the client is gone or has sent too much, and nothing is written.
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return
	}

	form, err := url.ParseQuery(string(body))
	if err != nil || r.Method != http.MethodPost {
		s.write(w, "", nil, errorf(http.StatusBadRequest, "MalformedInput", "a form is wanted"))
		return
	}

	action := form.Get("Action")
	s.mu.Lock()
	s.calls = append(s.calls, action)
	hook, healed := s.hook, s.healed
	s.mu.Unlock()

	// The hook runs without the lock, so it may call the server's methods.
	if hook != nil {
		hook(action)
	}

	f := s.meet(action)
	if f.kind.before() {
		s.spoil(w, r, f, healed)
		return
	}

	result, failure := s.work(r, body, action, form)
	switch f.kind {
	case 0:
	case Twice:
		result, failure = s.work(r, body, action, form)
	default:
		s.spoil(w, r, f, healed)
		return
	}

	s.write(w, action, result, failure)
}

// work carries out a call atomically, under the lock.
func (s *Server) work(r *http.Request, body []byte, action string, form url.Values) (*element, *apiError) {
	s.mu.Lock()
	defer s.mu.Unlock()

	a, ok := actions[action]
	if !ok {
		return nil, errorf(http.StatusBadRequest, "InvalidAction", "Could not find operation %s", action)
	}
	if want := versions[a.service]; form.Get("Version") != want {
		return nil, errorf(http.StatusBadRequest, "InvalidAction", "version %q is not %s", form.Get("Version"), want)
	}

	c := &call{Server: s, action: action, form: form, now: s.now(), view: s.account}
	var failure *apiError
	if c.caller, failure = s.authenticate(r, body, a.service, c.now); failure != nil {
		return nil, failure
	}
	if failure := c.authorize(a); failure != nil {
		return nil, failure
	}

	// A read may get an older version. A write changes a copy, so that the older versions stay as they were.
	if a.reads && s.lags.Reads > 0 {
		c.view = s.at(c.now.Add(-s.lags.Reads))
	}
	if !a.reads {
		s.account = s.account.clone()
		c.view = s.account
	}

	result, failure := a.do(c)
	if !a.reads && s.lags.Reads > 0 && failure == nil {
		s.past = append(s.past, moment{c.now, s.account})
	}
	return result, failure
}

// at returns the version of the account that was current at t.
func (s *Server) at(t time.Time) *account {
	for i := len(s.past) - 1; i >= 0; i-- {
		if !s.past[i].at.After(t) {
			return s.past[i].account
		}
	}
	return s.account
}

// authorize returns an error unless the caller may make the call. The operator's permanent keys may do everything, an assumed role may
// assume others, and everybody may ask for their identity.
func (c *call) authorize(a action) *apiError {
	if c.action == "AssumeRole" && strings.Contains(c.caller.arn, ":assumed-role/") {
		return nil
	}
	if (c.caller.user == Operator && c.caller.session == nil) || c.action == "GetCallerIdentity" {
		return nil
	}
	return errorf(http.StatusForbidden, "AccessDenied", "User: %s is not authorized to perform: %s:%s", c.caller.arn, a.service, c.action)
}

// write responds to a call in XML: with failure if that is not nil, and else with the children of result, which may be nil.
func (s *Server) write(w http.ResponseWriter, action string, result *element, failure *apiError) {
	s.mu.Lock()
	date := s.now()
	s.mu.Unlock()

	id := strings.ToLower(rand.Text())
	w.Header().Set("Content-Type", "text/xml")
	w.Header().Set("Date", date.Format(http.TimeFormat))
	w.Header().Set("X-Amzn-RequestId", id)

	if failure != nil {
		w.WriteHeader(failure.status)
		io.WriteString(w, node("ErrorResponse",
			node("Error", text("Type", "Sender"), text("Code", failure.code), text("Message", failure.message)),
			text("RequestId", id)).String())
		return
	}

	response := node(action + "Response")
	if result != nil {
		response.children = append(response.children, node(action+"Result", result.children...))
	}
	response.children = append(response.children, node("ResponseMetadata", text("RequestId", id)))
	io.WriteString(w, response.String())
}
