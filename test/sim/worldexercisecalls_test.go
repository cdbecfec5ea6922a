package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// params are the parameters of a request. Durations are sent as text.
type params map[string]any

// MarshalJSON implements json.Marshaler.
func (p params) MarshalJSON() ([]byte, error) {
	fields := make(map[string]any)
	for name, value := range p {
		if d, is := value.(time.Duration); is {
			value = d.String()
		}
		fields[name] = value
	}
	return json.Marshal(fields)
}

// document is decoded JSON. Its methods take paths such as "data.ttl", and return zero for what is missing.
type document struct{ value any }

func (d document) at(path string) any {
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '.' }) {
		object, _ := d.value.(map[string]any)
		d.value = object[name]
	}
	return d.value
}

func (d document) text(path string) string {
	if d.at(path) == nil {
		return ""
	}
	return fmt.Sprint(d.at(path))
}

func (d document) number(path string) int {
	n, _ := strconv.Atoi(d.text(path))
	return n
}

func (d document) time(path string) time.Time {
	t, _ := time.Parse(time.RFC3339Nano, d.text(path))
	return t
}

// each returns a field of each element of a list, or the elements for "".
func (d document) each(path, field string) (texts []string) {
	list, _ := d.at(path).([]any)
	for _, element := range list {
		texts = append(texts, document{element}.text(field))
	}
	return texts
}

// response is the result of a single attempt.
type response struct {
	document
	request string
	status  int // 0: there was none
	job     string
}

func (r response) ok() bool      { return r.status/100 == 2 }
func (r response) unknown() bool { return r.status == 0 || r.status >= 500 }
func (r response) id() string    { return r.text("lease_id") }
func (r response) token() string { return r.text("auth.client_token") }
func (r response) String() string {
	return fmt.Sprintf("%s -> %d %s", r.request, r.status, r.text("errors"))
}

// send makes one attempt at a node that follows the leader.
func (e *exercise) send(method, path string, fields params) response {
	body, _ := json.Marshal(fields) // never fails for these values
	r := response{request: fmt.Sprintf("%s %s %.200s", method, path, body)}

	leader := e.leader()
	nodes := slices.DeleteFunc(e.up(), func(l *life) bool { return leader == nil || l.node.LeaderID() != leader.id })
	if len(nodes) == 0 {
		return r
	}
	if e.chance(2) { // only the leader responds before a job has swept what the last call revoked
		nodes = []*life{leader}
	}

	ctx, cancel := context.WithTimeout(e.ending, clientTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, apiOf(pick(e.rng, nodes).id)+"/v1/"+path, bytes.NewReader(body))
	if err != nil {
		panic(err)
	}
	request.GetBody = nil // or net/http may repeat the request
	request.Header.Set("X-Vault-Token", e.as.token)
	request.Header.Set("X-Vault-Namespace", e.as.namespace)
	for name, value := range e.headers {
		request.Header.Set(name, value)
	}

	if got, err := (&wire{world: e.world, rng: e.rng}).RoundTrip(request); err == nil {
		defer got.Body.Close()
		if text, err := io.ReadAll(got.Body); err == nil {
			r.status, r.job = got.StatusCode, got.Header.Get("X-Leasehold-Job")
			decoder := json.NewDecoder(bytes.NewReader(text))
			decoder.UseNumber()
			_ = decoder.Decode(&r.value) // not every response has a body
		}
	}

	e.tell("%v %s", r, r.id())
	return r
}

// known ends the exercise unless it can judge a response.
func (e *exercise) known(r response) response {
	e.checkTimed(!r.unknown(), "%v", r)
	e.checkTimed(e.now().Before(e.deadline), "the response is late: %v", r)
	return r
}

// try makes a call that may be refused. It repeats reads that have no effect.
func (e *exercise) try(method, path string, fields params) response {
	if l := e.awaitLeader(); e.chance(40) {
		e.checkState(l)
	}
	r := e.send(method, path, fields)
	harmless := path == "sys/leases/lookup" || (method == "GET" && strings.HasPrefix(path, "sys/"))
	for retries := 5; retries > 0 && harmless && r.unknown(); retries-- {
		time.Sleep(time.Second)
		r = e.send(method, path, fields)
	}
	return e.known(r)
}

// must makes a call that must succeed.
func (e *exercise) must(method, path string, fields params) response {
	r := e.try(method, path, fields)
	if e.target != nil && r.status == http.StatusBadRequest { // a fault may have interrupted a call to the target
		e.checkTimed(false, "%v, want success", r)
	}
	e.check(r.ok(), "%v, want success", r)
	return r
}

func (e *exercise) get(path string) response                { return e.must("GET", path, nil) }
func (e *exercise) put(path string, fields params) response { return e.must("POST", path, fields) }

// refused makes a write that must be refused.
func (e *exercise) refused(status int, path string, fields params) {
	r := e.try("POST", path, fields)
	e.check(r.status == status, "%v, want %d", r, status)
}

// async begins a call, and returns the channel of its response.
func (e *exercise) async(method, path string, fields params) <-chan response {
	other, a, done := *e, *e.actor, make(chan response, 1)
	other.actor, a.rng = &a, rand.New(rand.NewPCG(e.rng.Uint64(), 6))
	e.steps.Go(func() { done <- other.send(method, path, fields) })
	return done
}

// race makes a call n times at once, and returns the successes.
func (e *exercise) race(n int, method, path string, fields params) (won []response) {
	var calls []<-chan response
	for range n {
		calls = append(calls, e.async(method, path, fields))
	}
	for _, call := range calls {
		if r := e.known(<-call); r.ok() {
			won = append(won, r)
		}
	}
	return won
}

func (e *exercise) adminToken() string {
	return e.put(createTokenPath, params{"policies": []string{"admin"}}).token()
}

func (e *exercise) lookup(id string) response {
	return e.try("POST", "sys/leases/lookup", params{"lease_id": id})
}

func (e *exercise) expectActive(id string) {
	e.equal("the status of "+id, e.lookup(id).text("data.status"), "active")
}

func (e *exercise) expectEnded(id string) {
	e.check(e.lookup(id).text("data.status") != "active", "%s has ended, and is shown as active", id)
	e.refused(400, "sys/leases/renew", params{"lease_id": id})
}

func (e *exercise) expectToken(token string, valid bool) {
	e.equal("the validity of "+token, e.by(token).try("GET", "auth/token/lookup-self", nil).ok(), valid)
}

// search returns the IDs from all pages of a search.
func (e *exercise) search(query string) []string {
	return e.pages("sys/leases/search?"+query, "data.leases", "id")
}

func (e *exercise) pages(path, list, field string) (all []string) {
	path += fmt.Sprint("&limit=", pick(e.rng, []int{2, 5, 100}))
	for page := e.try("GET", path, nil); ; page = e.try("GET", path+"&after="+page.text("data.next"), nil) {
		e.check(page.ok() || page.status == http.StatusNotFound, "%v", page)
		all = append(all, page.each(list, field)...)
		if page.text("data.next") == "" || len(all) > 100 {
			return all
		}
	}
}
