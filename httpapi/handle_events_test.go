package httpapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// stream reads the events of one response.
type stream struct {
	t      *testing.T
	lines  *bufio.Scanner
	lastID string
	resp   *http.Response
	cancel context.CancelFunc
}

// follow opens a stream of events on a server.
func follow(t *testing.T, at site, token, query, lastID string, edit ...func(*http.Request)) *stream {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	t.Cleanup(cancel)

	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+at.addr+"/v1/sys/leases/events"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Vault-Token", token)
	if lastID != "" {
		req.Header.Set("Last-Event-ID", lastID)
	}
	for _, e := range edit {
		e(req)
	}

	resp, err := at.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })

	s := &stream{t: t, lines: bufio.NewScanner(resp.Body), resp: resp, cancel: cancel}
	if resp.StatusCode == 200 {
		s.block() // the place where the stream begins
	}
	return s
}

// block reads one block of lines, and returns its data.
func (s *stream) block() (data string, more bool) {
	for s.lines.Scan() {
		name, value, _ := strings.Cut(s.lines.Text(), ": ")
		switch name {
		case "":
			return data, true
		case "id":
			s.lastID = value
		case "data":
			data = value
		}
	}
	return "", false
}

// next returns the next event, or nil at the end of the stream.
func (s *stream) next() *client.LeaseEvent {
	s.t.Helper()
	for {
		data, more := s.block()
		if !more {
			return nil
		}
		if data != "" {
			e := new(client.LeaseEvent)
			if err := json.Unmarshal([]byte(data), e); err != nil {
				s.t.Fatalf("%s: %v", data, err)
			}
			return e
		}
	}
}

// wants compares the next events, each given as its type and lease or mount.
func (s *stream) wants(events ...string) {
	s.t.Helper()
	for _, want := range events {
		e := s.next()
		if e == nil {
			s.t.Fatalf("the stream ended before %q", want)
		}
		got := strings.TrimSpace(e.Type + " " + max(e.LeaseID, e.Mount))
		if e.LeaseID != "" && got != want {
			s.t.Fatalf("got %q, want %q", got, want)
		}
		if e.LeaseID == "" && !strings.HasPrefix(want, e.Type) {
			s.t.Fatalf("got an event of the type %q without a lease, want %q", e.Type, want)
		}
	}
}

func eventRig(t *testing.T) (*rig, site) {
	t.Helper()
	r := newRig(t)
	r.Enable("locks/", "lease", lease.MountConfig{})
	at := r.serve(r.server.Handler())
	t.Cleanup(func() { _ = r.server.Close(context.Background()) })
	return r, at
}

func TestEventsGoOnWhereTheyWere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		first := follow(t, at, lessortest.RootToken, "?types=all", "")
		a := r.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		r.root("PUT", "sys/leases/renew/"+a, `{"increment":"2h"}`)
		first.wants("issued "+a, "renewed "+a)
		seen := first.lastID
		first.cancel()

		b := r.issue("locks/b", lessortest.RootToken, `{"ttl":"1h"}`)
		r.root("PUT", "sys/leases/revoke/"+a, "")
		again := follow(t, at, lessortest.RootToken, "", seen)
		again.wants("issued "+b, "revoked "+a)
		all := follow(t, at, lessortest.RootToken, "?since=1h&prefix=locks/a", "")
		all.wants("issued "+a, "revoked "+a)

		r.Clock.Advance(50*time.Minute + 3*time.Second)
		c := r.issue("locks/c", lessortest.RootToken, `{"ttl":"1h"}`) // log time goes on with an entry
		again.wants("issued "+c, "expiring "+b)
		if e := follow(t, at, lessortest.RootToken, "", "none"); e.resp.StatusCode != 400 {
			t.Errorf("an ID that is none got %d", e.resp.StatusCode)
		}

		// What was dropped is told, and the shutdown ends the stream.
		r.Clock.Advance(time.Hour)
		r.root("POST", "sys/leases/history/config", `{"duration":"1m"}`)
		d := r.issue("locks/d", lessortest.RootToken, `{"ttl":"1h"}`)
		late := follow(t, at, lessortest.RootToken, "?types=issued,gap", seen)
		switch e := late.next(); {
		case e == nil:
			t.Fatal("the stream has ended, want a gap")
		case e.Type != client.EventGap:
			t.Fatalf("got the event %+v, want a gap", e)
		case e.Missing != 3:
			t.Fatalf("the gap has %d missing events, want 3", e.Missing)
		}
		late.wants("issued " + d)
		go r.server.Close(context.Background())
		if e := late.next(); e != nil {
			t.Errorf("after the shutdown: %+v", e)
		}
	})
}

func TestEventsShowWhatThePoliciesAllow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		watch := `path "sys/leases/events" { capabilities = ["read"] }
		path "locks/*" { capabilities = ["create", "update"] }`
		own := r.policyToken("own", watch)
		some := r.policyToken("some", watch+` path "sys/leases/lookup/locks/a" { capabilities = ["list", "sudo"] }`)
		none := r.policyToken("none", `path "locks/*" { capabilities = ["create", "update"] }`)

		if s := follow(t, at, none, "", ""); s.resp.StatusCode != 403 {
			t.Errorf("without a policy for events: %d", s.resp.StatusCode)
		}

		ofOwn, ofSome := follow(t, at, own, "", ""), follow(t, at, some, "", "")
		a := r.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		b := r.issue("locks/b", lessortest.RootToken, `{"ttl":"1h"}`)
		mine := r.issue("locks/b", own, `{"ttl":"1h"}`)
		last := r.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		ofSome.wants("issued "+a, "issued "+last)
		ofOwn.wants("issued " + mine)

		for _, id := range []string{a, b, mine} {
			r.root("PUT", "sys/leases/revoke/"+id, "")
		}
		ofOwn.wants("revoked " + mine)
		history := func(token, query string) (ids []string) {
			t.Helper()
			var page client.Envelope[client.HistoryPage]
			if err := json.Unmarshal([]byte(r.call("GET", "sys/leases/history"+query, token, "").text), &page); err != nil {
				t.Fatal(err)
			}
			for _, l := range page.Data.Leases {
				ids = append(ids, l.LeaseID)
			}
			return append(ids, page.Data.Next)
		}
		for _, c := range []struct {
			token, query string
			want         []string
		}{
			{lessortest.RootToken, "?prefix=locks", []string{mine, b, a, ""}}, {lessortest.RootToken, "?prefix=locks/a", []string{a, ""}},
			{lessortest.RootToken, "?limit=2", []string{mine, b, "2"}}, {lessortest.RootToken, "?after=2", []string{a, ""}},
			{own, "", []string{mine, ""}}, {some, "?prefix=locks/a", []string{a, ""}}, {some, "?prefix=locks/b", []string{""}},
		} {
			if got := history(c.token, c.query); !slices.Equal(got, c.want) {
				t.Errorf("history%s: got %q, want %q", c.query, got, c.want)
			}
		}

		want(t, "the lease of somebody else", r.call("GET", "sys/leases/history/"+b, own, ""), 404)
		gone := r.call("GET", "sys/leases/history/"+mine, own, "")
		switch d := gone.data(); {
		case d["living"] != false:
			t.Errorf("the history of a lease that is gone: living = %v, want false: %s", d["living"], gone.text)
		case d["cause"] != "revoked":
			t.Errorf("the history of a lease that is gone: cause = %v, want revoked", d["cause"])
		case len(d["events"].([]any)) != 2:
			t.Errorf("the history of a lease that is gone: events = %v, want two", d["events"])
		}
		if living := r.root("GET", "sys/leases/history/"+last, ""); living.data()["type"] != "active" {
			t.Errorf("the history of a lease that lives: %s", living.text)
		}

		r.call("POST", "auth/token/revoke-self", own, "")
		r.root("PUT", "auth/token/revoke", `{"token":"`+own+`"}`)
		for e := ofOwn.next(); e != nil; e = ofOwn.next() {
			if e.LeaseID == a || e.LeaseID == b {
				t.Errorf("the token saw %+v, want no event of another token's lease", e)
			}
		}
	})
}

// TestStreamsOfEventsAreCounted: the metric follows the streams that are open.
func TestStreamsOfEventsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		wants := func(want int) {
			t.Helper()
			synctest.Wait()
			line := fmt.Sprintf("\nleasehold_event_streams %d\n", want)
			if text := r.root("GET", "sys/metrics?format=prometheus", "").text; !strings.Contains(text, line) {
				t.Fatalf("no line %q in %s", line, text)
			}
		}
		wants(0)
		one, two := follow(t, at, lessortest.RootToken, "", ""), follow(t, at, lessortest.RootToken, "", "")
		wants(2)
		one.cancel()
		wants(1)
		two.cancel()
		wants(0)
	})
}
