package webhook_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func (m *mount) inventory() (items []backend.Item, err error) {
	ask := &backend.InventoryRequest{Mount: m.request(backend.Read, "", nil).Mount, Store: m.store, Mark: "lh-c1"}
	err = m.engine.Inventory(m.Context(), ask, func(item backend.Item) error {
		items = append(items, item)
		return nil
	})
	return items, err
}

func names(items []backend.Item) (names []string) {
	for _, item := range items {
		names = append(names, item.ExternalName)
	}
	return names
}

// listing returns a mount whose service responds to inventory calls with what the function response returns.
func listing(t *testing.T, response func(body string, r *http.Request) string) *mount {
	srv := startPlain(t, dialtest.New(t), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		io.WriteString(w, response(string(body), r))
	}))
	t.Cleanup(srv.Close)
	return forService(t, srv)
}

func TestInventoryIsAskedForPageByPage(t *testing.T) {
	pages := []string{
		`{"items":[{"external_name":"aaa","created":"yesterday?"}]}`, // replaced below
		`{"items":[{"external_name":"lh-c1-b","created":"2027-01-15T09:00:00.5+01:00","note":{}},{"external_name":"lh-c10-a"}],"more":true}`,
		`{"items":[{"external_name":"lh-c10-b"}],"more":true}`,
		`{"items":[{"external_name":"lh-c2-x"}],"more":false}`,
	}
	pages[0] = `{"items":[{"external_name":"aaa"},{"external_name":"lh-c1"},{"external_name":"lh-c1-a","created":null}],"more":true}`

	var bodies []string
	m := listing(t, func(body string, r *http.Request) string {
		bodies = append(bodies, r.URL.Path+" "+body)
		if !signed(r.Header.Get("X-Leasehold-Signature"), []byte(body)) {
			t.Errorf("call %d is not signed", len(bodies))
		}
		for _, header := range []string{"X-Leasehold-Fencing", "Idempotency-Key"} {
			if got, ok := r.Header[header]; ok {
				t.Errorf("call %d changes nothing and has %s: %q", len(bodies), header, got)
			}
		}
		return pages[len(bodies)-1]
	})
	m.write("roles/ci", map[string]any{"params": map[string]any{"scope": "read"}})

	got, err := m.inventory()
	if err != nil {
		t.Fatal(err)
	}

	const call = `/inventory {"action":"inventory","role":"ci","params":{"scope":"read"},"mark":"lh-c1","after":"%s","limit":409}`
	var want []string
	for _, after := range []string{"", "lh-c1-a", "lh-c10-a", "lh-c10-b"} {
		want = append(want, fmt.Sprintf(call, after))
	}
	if !reflect.DeepEqual(bodies, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(bodies, "\n"), strings.Join(want, "\n"))
	}

	created := time.Date(2027, 1, 15, 8, 0, 0, 500_000_000, time.UTC)
	if len(got) != 2 {
		t.Fatalf("got %+v, want two items and nothing of other clusters", got)
	}
	if got[0].ExternalName != "lh-c1-a" {
		t.Errorf("first item = %q, want lh-c1-a", got[0].ExternalName)
	}
	if !got[0].Created.IsZero() {
		t.Errorf("first item: created = %v, want none", got[0].Created)
	}
	if got[0].Role != "ci" {
		t.Errorf("first item: role = %q, want ci", got[0].Role)
	}
	if got[1].ExternalName != "lh-c1-b" {
		t.Errorf("second item = %q, want lh-c1-b", got[1].ExternalName)
	}
	if !got[1].Created.Equal(created) {
		t.Errorf("second item: created = %v, want %v", got[1].Created, created)
	}

	m.write("config", map[string]any{"max_answer": 1024})
	bodies = nil
	if _, err := m.inventory(); err != nil {
		t.Errorf("with a small max_answer: %v", err)
	} else if !strings.HasSuffix(bodies[0], `"limit":6}`) {
		t.Errorf("with a small max_answer: calls = %q, want a limit of 6 in the first", bodies)
	}
}

// If an incomplete list were accepted, existing objects would seem to be gone.
func TestInventoryResponsesThatAreNotUnderstood(t *testing.T) {
	long := strings.Repeat("x", webhook.MaxName+1)

	for response, want := range map[string]string{
		``:                                 "has no list of items",
		`{}`:                               "has no list of items",
		`{"items":null}`:                   "has no list of items",
		`{"items":{}}`:                     "has no list of items",
		`{"items":[],"more":true}`:         "says that there is more, but is empty",
		`{"items":[],"more":1}`:            "has a field more that is neither true nor false",
		`{"items":[],"next":"x"}`:          `has the field "next", which is not one of items, more`,
		`{"items":["lh-c1-a"]}`:            "has an item that is not a JSON object",
		`{"items":[{"name":"x"}]}`:         "has an item without an external_name",
		`[]`:                               "not a JSON object",
		`{"items":[{"external_name":""}]}`: "has an item without an external_name",
		`{"items":[{"external_name":7}]}`:  "has an item without an external_name",
		`{"items":[{"external_name":"` + long + `"}]}`:                      "longer than 256 bytes",
		`{"items":[{"external_name":"lh-c1-\n"}]}`:                          "is not plain text",
		`{"items":[{"external_name":"b"},{"external_name":"a"}]}`:           "not in ascending order",
		`{"items":[{"external_name":"a"},{"external_name":"a"}]}`:           "not in ascending order",
		`{"items":[{"external_name":"lh-c1-a"}],"more":true}`:               "not in ascending order", // page 1 again
		`{"items":[{"external_name":"a","created":1700000000}]}`:            "has a created",
		`{"items":[{"external_name":"a","created":"2027-01-15 09:00:00"}]}`: "has a created",
		`{"items":[{"external_name":"a"}` + strings.Repeat(" ", 70_000):     "longer than max_answer",
	} {
		m := listing(t, func(string, *http.Request) string { return response })
		_, err := m.inventory()
		var e *lease.Error
		if !errors.As(err, &e) || e.Code != lease.Upstream {
			t.Errorf("%.70s: got %v, want an upstream error", response, err)
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("%.70s: got %v, want an error with %q", response, err, want)
		}
	}

	for _, status := range []int{204, 301, 400, 401, 403, 404, 410, 422, 500, 503} {
		m := responding(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		_, err := m.inventory()
		var e *lease.Error
		if !errors.As(err, &e) || e.Code != lease.Upstream {
			t.Errorf("%d: got %v, want an upstream error", status, err)
		}
	}
}

// A service with an endless list of names (T24, malicious targets).
func TestT24_AnInventoryWithoutEnd(t *testing.T) {
	n := 0
	m := listing(t, func(string, *http.Request) string {
		var b strings.Builder
		for i := range 400 {
			if i > 0 {
				b.WriteByte(',')
			}
			n++
			fmt.Fprintf(&b, `{"external_name":"lh-x-%09d"}`, n)
		}
		return `{"items":[` + b.String() + `],"more":true}`
	})

	m.engine.LimitInventory(10_000)
	_, err := m.inventory()
	if err == nil || !strings.Contains(err.Error(), "one of more than 10000 names") {
		t.Errorf("got %v, want an error about more than 10000 names", err)
	}
	if n != 10_400 {
		t.Errorf("ended after %d names, want 10400", n)
	}
}

// If an inventory left out a role, the objects of its leases would seem to be gone.
func TestInventoryOfAllRolesOrNone(t *testing.T) {
	var asked []string
	m := listing(t, func(body string, _ *http.Request) string {
		var call struct{ Role string }
		if err := json.Unmarshal([]byte(body), &call); err != nil {
			t.Error(err)
		}
		asked = append(asked, call.Role)
		// The service does not distinguish the roles "ci" and "twin".
		if call.Role == "other" {
			return `{"items":[{"external_name":"lh-c1-c"}]}`
		}
		return `{"items":[{"external_name":"lh-c1-a"},{"external_name":"lh-c1-b"}]}`
	})

	role, err := m.handle(backend.Read, "roles/ci", nil)
	if err != nil {
		t.Fatal(err)
	}
	url := strings.TrimSuffix(role.Data["revoke_url"].(string), "/revoke")
	m.write("roles/twin", roleAt(url))
	silent := roleAt(url)
	delete(silent, "inventory_url")

	refused := func(when string) {
		t.Helper()
		asked = nil
		var e *lease.Error
		_, err := m.inventory()
		switch {
		case !errors.As(err, &e) || e.Code != lease.Unsupported:
			t.Errorf("%s: got %v, want that it is unsupported", when, err)
		case !strings.HasPrefix(e.Message, `inventory_url: role "other" has none`):
			t.Errorf("%s: got the message %q, want that the role other has no inventory_url", when, e.Message)
		case asked != nil:
			t.Errorf("%s: calls for %q, want none", when, asked)
		}
	}

	listed := func(when string) {
		t.Helper()
		asked = nil
		items, err := m.inventory()
		want := []backend.Item{
			{ExternalName: "lh-c1-a", Role: "ci"}, {ExternalName: "lh-c1-b", Role: "ci"}, {ExternalName: "lh-c1-c", Role: "other"},
		}
		for i := range items {
			items[i].Internal = nil
		}
		if err != nil || !reflect.DeepEqual(items, want) {
			t.Errorf("%s: got %+v, %v; want %+v", when, items, err, want)
		}
		if !reflect.DeepEqual(asked, []string{"ci", "other", "twin"}) {
			t.Errorf("%s: calls for %q, want ci, other and twin", when, asked)
		}
	}

	remove := func() {
		t.Helper()
		if _, err := m.handle(backend.Delete, "roles/other", nil); err != nil {
			t.Fatal(err)
		}
	}

	m.write("roles/other", silent)
	refused("a role without the URL")

	remove()
	refused("a deleted role without it, whose leases may live")

	m.write("roles/other", map[string]any{"revoke_url": url + "/revoke", "secret": signingKey, "inventory_url": url + "/inventory"})
	listed("all roles with it")

	remove()
	listed("a deleted role with it")
}

func TestInventoryOfOneRole(t *testing.T) {
	m := listing(t, func(body string, _ *http.Request) string {
		if strings.Contains(body, `"role":"ci"`) {
			return "broken"
		}
		return `{"items":[{"external_name":"lh-c1-a"}]}`
	})
	role, err := m.handle(backend.Read, "roles/ci", nil)
	if err != nil {
		t.Fatal(err)
	}
	m.write("roles/other", roleAt(strings.TrimSuffix(role.Data["revoke_url"].(string), "/revoke")))

	parts, err := m.engine.Spec().InventoryParts(m.store)
	if err != nil || len(parts) != 2 {
		t.Fatalf("got %+v, %v; want the roles ci and other", parts, err)
	}
	if parts[1].Role != "other" {
		t.Fatalf("the second part's role = %q, want other", parts[1].Role)
	}
	if parts[1].Path != "roles/other" {
		t.Fatalf("the second part's path = %q, want roles/other", parts[1].Path)
	}
	var items []backend.Item
	err = m.engine.Inventory(t.Context(), &backend.InventoryRequest{Store: m.store, Mark: "lh-c1", Part: parts[1].Path},
		func(item backend.Item) error {
			items = append(items, item)
			return nil
		})
	if err != nil {
		t.Errorf("the inventory of the role that works: %v", err)
	} else if len(items) != 1 || items[0].Role != "other" {
		t.Errorf("got %+v, want the item of the role that works", items)
	}
}

// It is no failure if a service closes an idle connection between two calls.
func TestInventoryOverAStaleConnection(t *testing.T) {
	var mu sync.Mutex // guards the variables below
	from, calls := map[string]int{}, 0
	m := responding(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		calls++
		if from[r.RemoteAddr]++; from[r.RemoteAddr] > 1 {
			panic(http.ErrAbortHandler)
		}
		io.WriteString(w, `{"items":[]}`)
	})

	for range 3 {
		if _, err := m.inventory(); err != nil {
			t.Error(err)
		}
	}

	if calls != 5 {
		t.Errorf("%d calls, want 5: two on connections that were closed", calls)
	}
	if len(from) != 3 {
		t.Errorf("%d connections, want 3", len(from))
	}
}

// An item of the inventory has enough data to destroy the object, and no other data of the role.
func TestInventoryItemsLeadToTheService(t *testing.T) {
	s := newService(t, dialtest.New(t), startPlain)
	m := forService(t, s.srv)
	if _, err := m.engine.Create(t.Context(), m.intent(m.prepare("ci", nil))); err != nil {
		t.Fatal(err)
	}

	items, err := m.inventory()
	if err != nil || !reflect.DeepEqual(names(items), []string{"lh-c1-x"}) {
		t.Fatalf("got %v, %v; want lh-c1-x", names(items), err)
	}

	if _, err := m.handle(backend.Delete, "roles/ci", nil); err != nil {
		t.Fatal(err)
	}
	if err := m.store.Delete(t.Context(), "deleted/ci"); err != nil {
		t.Fatal(err)
	}

	orphan := &backend.Destruction{
		ExternalName: items[0].ExternalName, Role: items[0].Role, Internal: items[0].Internal, Fence: 900, Attempt: 1, Store: m.store,
	}
	if err := m.engine.Destroy(t.Context(), orphan); err != nil {
		t.Errorf("destroy: %v", err)
	} else if len(s.living()) != 0 {
		t.Errorf("%q live, want none", s.living())
	}
}

func TestInventoryKeepsToTheAllowedHosts(t *testing.T) {
	s := newService(t, dialtest.New(t), startPlain)
	m := newMount(t, webhook.Options{})
	m.dev = true
	m.write("roles/ci", roleAt(s.srv.URL))

	if _, err := m.inventory(); err != nil { // the role contains that it was written on a -dev server
		t.Errorf("a -dev server: %v", err)
	}

	m.dev = false
	m.write("config", map[string]any{"allowed_hosts": "127.0.0.1"})
	m.write("roles/ci", map[string]any{"renewable": true})
	m.write("config", map[string]any{"allowed_hosts": "a.test"})

	var e *lease.Error
	_, err := m.inventory()
	if !errors.As(err, &e) || e.Message != "the mount's config does not allow calls to the service" {
		t.Errorf("a host that is listed no more: got %v, want that the config does not allow calls", err)
	} else if !strings.Contains(err.Error(), "inventory_url: host 127.0.0.1:") {
		t.Errorf("a host that is listed no more: got %v, want it to name inventory_url and the host", err)
	}
	if s.asked != 1 {
		t.Errorf("the service was asked %d times, want once", s.asked)
	}
}
