// Command webhook-go is a template for a service that issues credentials which Leasehold leases: here passwords in
// a map. Replace them with your own accounts, keys or machines, and keep both maps in a database, because they must
// survive a restart. docs/engines/webhook.md describes the calls and the rules for a service.
//
//	WEBHOOK_SECRET=<the role's secret> go run ./examples/webhook-go
//
// Leasehold's calls go to any path. The holder of an account can try it:
//
//	curl -u LOGIN:PASSWORD http://127.0.0.1:8700/whoami
package main

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"
)

// thing orders the calls for one external name. It outlasts the account, so that a call which arrives after the revocation is still
// refused.
type thing struct {
	mu    sync.Mutex // held during a call for this name; calls for other names are not blocked
	fence uint64     // highest fencing index seen
}

// account is the leased credential.
type account struct {
	password     string
	created, end time.Time // end is the time at which the lease expires
}

var (
	// secret is the key with which Leasehold signs its calls.
	secret = []byte(os.Getenv("WEBHOOK_SECRET"))

	mu       sync.Mutex             // guards both maps, and is held only briefly
	things   = map[string]*thing{}  // by external name
	accounts = map[string]account{} // by external name
)

// newPassword is where you create your own credential. It may be slow, and it may fail.
var newPassword = rand.Text

// call has the fields of a call's body that this service needs.
type call struct {
	Action string    // issue, renew, revoke or inventory
	Name   string    `json:"external_name"` // the name of the account
	Fence  uint64    `json:"fencing_index"` // orders the calls for one name; see act
	End    time.Time `json:"expire_time"`   // the end of the lease

	// These fields are only set for an inventory, which lists up to Limit names that begin with Mark and a dash, and that sort after After.
	Mark  string
	After string
	Limit int
}

// serve verifies the signature of a call and responds. Every call may arrive twice, late, or not at all.
func serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
	if err != nil || !genuine(secret, r.Header.Get("X-Leasehold-Signature"), body, time.Now()) {
		http.Error(w, "the signature is wrong or old", http.StatusUnauthorized)
		return
	}

	var c call
	if err := json.Unmarshal(body, &c); err != nil {
		http.Error(w, "no call", http.StatusBadRequest)
		return
	}

	status, response := attempt(c)
	log.Printf("%s %s: %d", c.Action, c.Name, status)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(response); err != nil {
		log.Print(err)
	}
}

// whoami stands for whatever your service offers to the holders of its accounts.
func whoami(w http.ResponseWriter, r *http.Request) {
	login, password, _ := r.BasicAuth()
	a, exists := look(login)
	matches := subtle.ConstantTimeCompare([]byte(password), []byte(a.password)) == 1

	// Leasehold destroys an account when its lease ends. Checking the end too covers a time in which it cannot reach this service.
	if !exists || !matches || time.Now().After(a.end) {
		w.Header().Set("WWW-Authenticate", `Basic realm="example"`)
		http.Error(w, "unknown login or wrong password", http.StatusUnauthorized)
		return
	}

	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintf(w, "Hello, %s\n", login)
}

// object is the JSON body of a response.
type object map[string]any

// attempt calls act, and turns a panic into a response with the status 500.
func attempt(c call) (status int, response object) {
	defer func() {
		if fault := recover(); fault != nil {
			log.Printf("%s %s: %v\n%s", c.Action, c.Name, fault, debug.Stack())
			status, response = http.StatusInternalServerError, object{"error": "a fault of the service: see its log"}
		}
	}()
	return act(c, time.Now())
}

// act carries out a call, and returns the status and the body of the response. Put your own work here.
func act(c call, now time.Time) (int, object) {
	if c.Action == "inventory" {
		return http.StatusOK, list(c)
	}

	// The calls for one name run one after the other.
	t := find(c.Name)
	t.mu.Lock()
	defer t.mu.Unlock()

	// A lower index comes from a node that is no longer the leader, or from a late call, such as an issue after its own revoke.
	if c.Fence < t.fence {
		return http.StatusConflict, object{}
	}
	t.fence = c.Fence

	a, there := look(c.Name)
	switch {
	case c.Action == "issue":
		// If the account exists, the response was lost: issue the same account again with a new password.
		if !there {
			a.created = now
		}
		a.password, a.end = newPassword(), c.End
		keep(c.Name, a)
		return http.StatusOK, object{"data": object{"login": c.Name, "password": a.password}}

	// The account was already revoked, or never created.
	case !there:
		return http.StatusGone, object{}

	case c.Action == "renew":
		a.end = c.End
		keep(c.Name, a)
		return http.StatusOK, object{}

	case c.Action == "revoke":
		forget(c.Name)
		return http.StatusOK, object{}
	}
	return http.StatusBadRequest, object{}
}

// find returns the thing of a name, and creates it if there is none.
func find(name string) *thing {
	mu.Lock()
	defer mu.Unlock()
	if things[name] == nil {
		things[name] = new(thing)
	}
	return things[name]
}

// look returns an account, and whether it exists.
func look(name string) (account, bool) {
	mu.Lock()
	defer mu.Unlock()
	a, there := accounts[name]
	return a, there
}

// keep stores an account.
func keep(name string, a account) {
	mu.Lock()
	defer mu.Unlock()
	accounts[name] = a
}

// forget deletes an account.
func forget(name string) {
	mu.Lock()
	defer mu.Unlock()
	delete(accounts, name)
}

// list returns one page of the accounts, sorted by name.
func list(c call) object {
	mu.Lock()
	defer mu.Unlock()

	items, more := []object{}, false
	for _, name := range slices.Sorted(maps.Keys(accounts)) {
		if !strings.HasPrefix(name, c.Mark+"-") || name <= c.After {
			continue
		}

		// A further account after a full page means that there is another page.
		if more = len(items) == c.Limit; more {
			break
		}
		items = append(items, object{"external_name": name, "created": accounts[name].created, "end": accounts[name].end})
	}
	return object{"items": items, "more": more}
}

// genuine reports whether a body has a valid and recent signature of Leasehold.
func genuine(secret []byte, header string, body []byte, now time.Time) bool {
	// The header has the time of the call in Unix seconds, and the signature in hexadecimal.
	var t int64
	var v1 string
	if _, err := fmt.Sscanf(header, "t=%d,v1=%64s", &t, &v1); err != nil {
		return false
	}

	// The signature covers the time too, so a recorded call can be replayed for a few minutes only.
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "%d.%s", t, body)
	wanted := hex.EncodeToString(mac.Sum(nil))
	return hmac.Equal([]byte(wanted), []byte(v1)) && now.Sub(time.Unix(t, 0)).Abs() < 5*time.Minute
}

func main() {
	if len(secret) < 16 {
		log.Fatal("WEBHOOK_SECRET is shorter than 16 bytes: set it to the secret of the role")
	}

	listener, err := net.Listen("tcp", cmp.Or(os.Getenv("WEBHOOK_LISTEN"), "127.0.0.1:8700"))
	if err != nil {
		log.Fatal(err)
	}
	log.Printf("listening on %s", listener.Addr())

	routes := http.NewServeMux()
	routes.HandleFunc("GET /whoami", whoami)
	routes.HandleFunc("/", serve)

	server := &http.Server{Handler: routes, ReadTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute}

	// Leasehold calls a service over plain HTTP only on loopback. Anywhere else the service needs a certificate.
	if cert := os.Getenv("WEBHOOK_CERT"); cert != "" {
		log.Fatal(server.ServeTLS(listener, cert, os.Getenv("WEBHOOK_KEY")))
	}
	log.Fatal(server.Serve(listener))
}
