//go:build integration

package rabbitmq_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/internal/lease"
)

func (l *login) connect(vhost string) *amqp.Connection {
	l.Helper()
	conn, err := l.srv.Login(l.intent.ExternalName, l.password, vhost)
	must(l.T, err)
	l.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestAUserHasExactlyTheRightsOfItsRole(t *testing.T) {
	t.Parallel()
	conn := connected(t).issue("app").connect("/")

	declare := func(ch *amqp.Channel, queue string) error {
		_, err := ch.QueueDeclare(unique(queue), false, true, true, false, nil)
		return err
	}
	publish := func(ch *amqp.Channel, key string) error {
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		must(t, ch.PublishWithContext(t.Context(), "amq.topic", key, false, false, amqp.Publishing{}))
		if ch.Qos(1, 0, false) != nil { // a publication has no response of its own
			return <-closed
		}
		return nil
	}

	for _, test := range []struct {
		do      func(*amqp.Channel, string) error
		name    string
		allowed bool
	}{{declare, "app.", true}, {declare, "other.", false}, {publish, "orders.new", true}, {publish, "payments.new", false}} {
		ch, err := conn.Channel()
		must(t, err)
		err = test.do(ch, test.name)
		switch e, ok := errors.AsType[*amqp.Error](err); {
		case test.allowed && err != nil:
			t.Errorf("%s: got %v, want it allowed", test.name, err)
		case !test.allowed && (!ok || e.Code != amqp.AccessRefused):
			t.Errorf("%s: got %v, want access refused", test.name, err)
		}
	}
}

func TestConnectionsAreClosedAtTheEnd(t *testing.T) {
	t.Parallel()
	m := connected(t)
	stays := m.issue("app").connect("/")

	for _, goneAlready := range []bool{false, true} {
		l := m.issue("app")
		closed := l.connect("/").NotifyClose(make(chan *amqp.Error, 1))
		eventually(t, "the broker lists the connection", func() bool {
			var list []any
			m.srv.Must(t, http.MethodGet, "connections/username/"+l.intent.ExternalName, nil, &list)
			return len(list) > 0
		})

		if goneAlready {
			m.proxy.Plant(rabbittest.When(func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/api/users/") },
				rabbittest.Status(http.StatusNotFound)))
		}

		eventually(t, "the user is destroyed", func() bool { return l.destroy() == nil })
		select {
		case e := <-closed:
			if e == nil || e.Code != amqp.ConnectionForced {
				t.Errorf("the connection ended with %v, want that the broker closed it", e)
			}
		case <-time.After(patience):
			t.Errorf("the connection is still open; the user seemed to be gone already: %v", goneAlready)
		}
		l.wantLogin(goneAlready)
	}

	if _, err := stays.Channel(); err != nil {
		t.Errorf("the connection of another lease: %v", err)
	}
}

func TestNamesOfVirtualHostsStayText(t *testing.T) {
	t.Parallel()
	m, vhost := connected(t), unique("a/../b c?%2F#ü")
	m.srv.Must(t, http.MethodPut, "vhosts/"+url.PathEscape(vhost), nil, nil)
	m.write("roles/odd", params{"tags": " management, policymaker\n", "vhosts": params{vhost: params{"Read": `^(?!amq\.).*`}}})
	l := m.issue("odd")
	l.connect(vhost)
	l.wantLogin(false) // to "/"
	var got struct{ Tags []string }
	m.srv.Must(t, http.MethodGet, "users/"+l.intent.ExternalName, nil, &got)
	if want := []string{"management", "policymaker"}; !slices.Equal(got.Tags, want) {
		t.Errorf("got the tags %q, want %q", got.Tags, want)
	}
}

func TestARepeatedRequestReplacesOnlyThePassword(t *testing.T) {
	t.Parallel()
	m := connected(t)
	m.write("roles/app", params{"tags": "management"})
	l := m.issue("app")
	before := *l
	l.intent.Living = true
	must(t, l.create())
	l.wantLogin(true)
	before.wantLogin(false)
	var got struct{ Tags []string }
	m.srv.Must(t, http.MethodGet, "users/"+l.intent.ExternalName, nil, &got)
	if len(got.Tags) != 1 {
		t.Errorf("got the tags %q, want management", got.Tags)
	}
	must(t, l.destroy())
	wantError(t, l.create(), lease.Conflict, "does not exist at the broker")
	if users := m.srv.Users(t, m.mark); len(users) > 0 {
		t.Errorf("%q is back", users)
	}
}

func TestAWrongRoleIsExplained(t *testing.T) {
	t.Parallel()
	m := connected(t)
	if got := m.write("config/check", nil); got != "" {
		t.Errorf("the check says %q", got)
	}

	for want, vhosts := range map[string]string{
		`for "nowhere": the broker has no such virtual host`: `{"nowhere": {"read": ".*"}}`,
		"rejects a regular expression":                       `{"/": {"read": "(?<=a+)b"}}`,
	} {
		m.write("roles/wrong", params{"vhosts": vhosts})
		l := m.intend("wrong")
		err := l.create()
		wantError(t, err, lease.Upstream, want)
		if backend.IsNothingCreated(err) {
			t.Errorf("%v is marked as if the user had not been created", err)
		}
		must(t, l.destroy())
	}

	m.write("roles/wrong", params{"vhosts": `{"nowhere": {}}`})
	if got := m.write("config/check", nil); !strings.Contains(got, `role "wrong" needs the virtual host "nowhere"`) {
		t.Errorf("the check says %q", got)
	}
}

func TestAProxyThatDecodesSlashesIsNamed(t *testing.T) {
	t.Parallel()
	m := connected(t)

	for name, change := range map[string]*strings.Replacer{
		"decodes":       strings.NewReplacer("%2F", "/"),
		"nginx":         strings.NewReplacer("/%2F/", "/", "/%2F", "/"), // it also merges slashes
		"encodes twice": strings.NewReplacer("%2F", "%252F"),
	} {
		m.proxy.Plant(func(w http.ResponseWriter, r *http.Request, forward func(http.ResponseWriter)) {
			r.RequestURI = change.Replace(r.RequestURI)
			forward(w)
		})
		if got := m.write("config/check", nil); !strings.Contains(got, "decodes or refuses %2F") {
			t.Errorf("%s: the check says %q", name, got)
		}

		l := m.intend("app")
		err := l.create()
		if name == "nginx" {
			wantError(t, err, lease.Upstream, "decodes or refuses %2F")
		}
		must(t, l.destroy())
	}

	m.write("roles/app", params{"tags": "management", "vhosts": "", "vhost_topics": ""})
	if got := m.write("config/check", nil); got != "" {
		t.Errorf("no role needs a slash, and the check says %q", got)
	}

	_, err := m.engine.Handle(t.Context(), m.request(backend.Delete, "roles/app", nil))
	must(t, err)
	if got := m.write("config/check", nil); !strings.Contains(got, "decodes or refuses %2F") {
		t.Errorf("without roles the check says %q", got)
	}
}

func TestOnlyTheBrokerCanSayThatAUserIsGone(t *testing.T) {
	t.Parallel()
	m := connected(t)
	l := m.issue("app")
	ofUsers := func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/api/users") }
	page := func(w http.ResponseWriter, _ *http.Request, _ func(http.ResponseWriter)) { io.WriteString(w, "{}") }
	for name, fault := range map[string]rabbittest.Fault{
		"404 for everything":  rabbittest.Status(http.StatusNotFound),
		"200 for everything":  page,
		"404 for DELETE only": rabbittest.When(method(http.MethodDelete), rabbittest.Status(http.StatusNotFound)),
		"a redirect":          rabbittest.When(ofUsers, rabbittest.Status(http.StatusFound)),
	} {
		m.proxy.Plant(fault)
		if err := l.destroy(); err == nil {
			t.Errorf("%s: the user counts as gone", name)
		}
	}
	l.wantLogin(true)
}

func TestAnAccountWithoutRights(t *testing.T) {
	t.Parallel()
	m := connected(t)
	l := m.issue("app")

	for _, tags := range []string{"management", ""} {
		m.srv.PutUser(t, m.account, firstPassword, tags)
		const want = "lacks the tag administrator"

		err := l.destroy()
		wantError(t, err, lease.Upstream, want)
		if !backend.IsPermanent(err) {
			t.Errorf("%v is not permanent", err)
		}

		err = m.intend("app").create()
		wantError(t, err, lease.Upstream, want)
		if !backend.IsNothingCreated(err) {
			t.Errorf("%v is not marked as having created nothing", err)
		}

		_, err = m.try("config/connection", params{"password": firstPassword})
		wantError(t, err, lease.Invalid, want)
		wantError(t, m.engine.Accounts.TryConnection(t.Context(), m.store, "config/connection"), lease.Upstream, want)

		switch resp, err := m.try("config/check", nil); {
		case err != nil:
			t.Errorf("with the tags %q, the check: %v", tags, err)
		case resp.Data["ready"] != false:
			t.Errorf("with the tags %q, the check: ready = %v, want false", tags, resp.Data["ready"])
		case !strings.Contains(resp.Warnings[0], want):
			t.Errorf("with the tags %q, the check: warnings = %q, want %q first", tags, resp.Warnings, want)
		}
	}
}

// RabbitMQ responds to a listing with 500 if a user is deleted meanwhile. Here a listing takes as long as one of very many users.
func TestUsersAreListedWhileLeasesEnd(t *testing.T) {
	t.Parallel()
	m := connected(t)
	living, ending := m.issue("app"), m.intend("app")

	var listings atomic.Int64
	deleted := make(chan struct{})
	m.proxy.Plant(func(w http.ResponseWriter, r *http.Request, forward func(http.ResponseWriter)) {
		if r.Method == http.MethodDelete && strings.HasPrefix(r.URL.Path, "/api/users/") {
			select {
			case deleted <- struct{}{}:
			default:
			}
		}
		if r.URL.Path != "/api/users" {
			forward(w)
			return
		}
		limit := 300 * time.Millisecond
		if listings.Add(1) == 1 {
			limit = patience
		}
		select {
		case <-deleted:
			w.WriteHeader(http.StatusInternalServerError)
		case <-time.After(limit):
			forward(w)
		}
	})

	var wg sync.WaitGroup
	var done atomic.Bool
	wg.Go(func() {
		for !done.Load() && ending.destroy() == nil {
		}
	})

	var got []string
	err := m.engine.Inventory(t.Context(), &backend.InventoryRequest{Mount: m.mount, Store: m.store, Mark: m.mark},
		func(item backend.Item) error { got = append(got, item.ExternalName); return nil })
	done.Store(true)
	wg.Wait()

	if err != nil || !slices.Equal(got, []string{living.intent.ExternalName}) {
		t.Errorf("got %q, %v, want the one user", got, err)
	}
}

// T12, no secrets in errors; T24, malicious targets.
func TestT24_WhatTheBrokerSaysStaysInTheLog(t *testing.T) {
	t.Parallel()
	m := connected(t)
	var header string
	m.proxy.Plant(func(w http.ResponseWriter, r *http.Request, _ func(http.ResponseWriter)) {
		header = strings.TrimPrefix(r.Header.Get("Authorization"), "Basic ")
		w.WriteHeader(http.StatusInternalServerError)
		fmt.Fprintf(w, "canary\n%s %s %s", firstPassword, header, strings.Repeat("x", 5000))
	})

	e, _ := errors.AsType[*lease.Error](m.intend("app").create())
	m.proxy.Wait()
	log := e.Error()
	if strings.Contains(e.Message, "canary") {
		t.Errorf("the caller gets %q, want none of the broker's words", e.Message)
	}
	if !strings.Contains(log, "canary") {
		t.Errorf("the log gets %q, want the broker's words", log)
	}
	if len(log) > 400 {
		t.Errorf("the log gets %d bytes, want at most 400: %q", len(log), log)
	}
	if strings.Contains(log, firstPassword) {
		t.Errorf("the log gets the password: %q", log)
	}
	if strings.Contains(log, header) {
		t.Errorf("the log gets the Authorization header: %q", log)
	}
	if strings.Contains(log, "\n") {
		t.Errorf("the log gets %q, want a single line", log)
	}

	m.proxy.Plant(func(w http.ResponseWriter, _ *http.Request, _ func(http.ResponseWriter)) {
		w.Write(make([]byte, 1<<20))
	})
	wantError(t, m.intend("app").create(), lease.Upstream, "longer than")
}
