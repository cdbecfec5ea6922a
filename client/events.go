package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// LeaseFilter selects leases, events and history. Empty fields select all.
type LeaseFilter struct {
	Prefix      string // a prefix of the lease IDs, matched by whole segments
	Mount       string // the path of the mount that issued the lease
	Role        string // the role that the lease was issued for
	Accessor    string // the accessor of the token that requested the lease
	DisplayName string // the display name of its holder, or of that token
	Auth        string // the holder's login, as in Search
	AuthRole    string // the role of that login
	Address     string // IP address of the client, or its network ("10.1.0.0/16")
}

// query returns the fields that are set, as the parameters of a request.
func (f LeaseFilter) query() url.Values {
	query := url.Values{}
	for name, value := range map[string]string{"prefix": f.Prefix, "mount": f.Mount, "role": f.Role, "accessor": f.Accessor,
		"display_name": f.DisplayName, "auth": f.Auth, "auth_role": f.AuthRole, "address": f.Address} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return query
}

// EventFilter selects events, and says where they begin: now, unless After or Since is given.
type EventFilter struct {
	LeaseFilter
	Types []string      // the types of events to return; none means all but EventRenewed
	Ahead time.Duration // how long before its end a lease is reported as EventExpiring; 0 for 10 minutes
	After string        // the ID of the last event that is known; the events begin after it
	Since time.Time     // begin with events from then on, as far back as the cluster keeps them
}

// query returns the parameters of a request. After is not among them: follow sends it as a header, since it moves on with each event.
func (f EventFilter) query() url.Values {
	query := f.LeaseFilter.query()
	if len(f.Types) > 0 {
		query.Set("types", strings.Join(f.Types, ","))
	}
	if f.Ahead > 0 {
		query.Set("ahead", f.Ahead.String())
	}
	if !f.Since.IsZero() {
		query.Set("since", f.Since.UTC().Format(time.RFC3339Nano))
	}
	return query
}

// Events yields what happens to leases, as it happens, from where the filter says. When the node goes away, it continues at the next one
// after the last event, without loss or repetition. If the cluster has dropped events in between, it yields one of the type EventGap.
//
// The loop ends with an error when ctx ends, or when the cluster refuses the request, as it does after the end of the token. Until a node
// has opened a stream, it also ends when the retries are used up. After that it tries for ever. The caller sees the events of leases
// that it may list, and of those that its own token requested.
func (c *Client) Events(ctx context.Context, filter EventFilter) iter.Seq2[LeaseEvent, error] {
	return func(yield func(LeaseEvent, error) bool) {
		r := request{
			method: http.MethodGet, path: "sys/leases/events", query: filter.query(), header: http.Header{"Accept": {"text/event-stream"}},
		}
		if err := check(ctx, r); err != nil {
			yield(LeaseEvent{}, err)
			return
		}

		s := &eventStream{client: c, request: r, last: filter.After, yield: yield}
		for failures := 0; ; failures++ {
			base := c.nodes.now()
			used := c.connections.current()
			began := time.Now()
			opened, err := s.follow(ctx, base)
			if errors.Is(err, errStopped) {
				return
			}

			// However the stream has ended, the next one begins at the next address.
			c.nodes.leave(base)
			c.connections.leaveAfter(ctx, used, err)
			if opened {
				s.begun = true
				failures = 0
			}

			// The retries are limited only until some node has opened a stream. Even without retries, each node is asked once.
			refused, _ := errors.AsType[*Error](err)
			final := (refused != nil && !repeatable(refused.StatusCode)) || ctx.Err() != nil
			allAsked := failures+1 >= len(c.nodes.bases)
			outOfRetries := failures >= c.retries*len(c.nodes.bases) || !worthRetry(ctx, err)
			if final || (!s.begun && allAsked && outOfRetries) {
				yield(LeaseEvent{}, err)
				return
			}

			// There is no wait while the round has a node that was not asked yet, or after a stream that has worked for a while.
			roundGoesOn := (failures+1)%len(c.nodes.bases) != 0
			if roundGoesOn || (opened && time.Since(began) > longestWait) {
				continue
			}

			if sleep.For(ctx, retryDelay(failures/len(c.nodes.bases), requestedWait(err))) != nil {
				yield(LeaseEvent{}, ctx.Err())
				return
			}
		}
	}
}

// These are how long a stream may be silent before the next node is tried: before its first line, and after that. The server writes
// something at least every 15 seconds.
const (
	longestEventOpening = 10 * time.Second
	longestEventSilence = 40 * time.Second
)

// errStopped means that nothing more may be yielded: the caller has left the loop, or has already been given its final error.
var errStopped = errors.New("stopped")

// eventStream is the state of one call of Events, which reads the stream of one node after the other.
type eventStream struct {
	client  *Client
	request request
	last    string // the ID of the last event, or of the last position that a stream has reported
	begun   bool   // some node has opened a stream
	yield   func(LeaseEvent, error) bool
}

// follow reads the stream of one node and yields its events, until it ends. It always returns an error. opened reports whether the node has
// accepted the request, whether or not it has sent events.
func (s *eventStream) follow(ctx context.Context, base *url.URL) (opened bool, err error) {
	// The timer cancels the request when the node stays silent. Each line resets it.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(longestEventOpening, func() { cancel(errSilent) })
	defer silence.Stop()

	r := s.request
	if s.last != "" {
		r.header = r.header.Clone()
		r.header.Set("Last-Event-ID", s.last)
	}

	target := locate(base, r.path, r.query)
	response, err := s.client.send(ctx, r, target, nil)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBody))
		return false, errorOf(r.method, shown(target), target.Query(), response.StatusCode, response.Header, body)
	}

	if check := s.client.checkResponse; check != nil {
		if err := check(response.Header); err != nil {
			s.yield(LeaseEvent{}, err)
			return false, errStopped
		}
	}

	// The data of an event is on one line, which may have up to 1 MiB.
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, 1<<20)

	// The stream has server-sent events: lines of the form "name: value", and an empty line after each event.
	id := s.last
	data := ""
	for lines.Scan() {
		silence.Reset(longestEventSilence)
		name, value, _ := strings.Cut(lines.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case name == "id":
			id = value
		case name == "data":
			data = value
		case lines.Text() != "": // a comment or another field
		default: // the end of an event
			// An ID without data is no event, but moves the position from which the next stream continues.
			s.last = id
			if data == "" {
				continue
			}

			e := LeaseEvent{ID: id}
			if err := json.Unmarshal([]byte(data), &e); err != nil {
				return true, fmt.Errorf("%s %s: decode event: %w", r.method, shown(target), err)
			}
			data = ""

			// The caller may take its time with the event, which must not count as silence of the node.
			silence.Stop()
			if !s.yield(e, nil) {
				return true, errStopped
			}
			silence.Reset(longestEventSilence)
		}
	}

	// A stream has no regular end. If it was canceled, the cause says more than the error of the read.
	err = lines.Err()
	if err == nil {
		err = io.ErrUnexpectedEOF
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	return true, &noResponse{is: Unavailable, err: fmt.Errorf("%s %s: %w", r.method, shown(target), err)}
}

// History returns leases that are gone, the latest first: who had requested them, why they ended and when they were gone. How far back it
// goes depends on the cluster's limits for its duration and its memory.
func (c *Client) History(ctx context.Context, filter LeaseFilter, page Page) (*Envelope[HistoryPage], error) {
	return c.HistoryOfUser(ctx, "", filter, page)
}

// HistoryOfUser returns the part of the History that belongs to a user at a target. The username may be cut short; "" selects all.
func (c *Client) HistoryOfUser(ctx context.Context, username string, filter LeaseFilter, page Page) (*Envelope[HistoryPage], error) {
	return c.history(ctx, filter.query(), username, page)
}

// HistoryAt returns the part of the History whose credentials existed at a time, which is written as in SearchOptions. That includes those
// that were dropped by force before, with the type EventForgotten. The leases that are not gone yet are those that SearchLeases finds as
// issued until then. It fails if the history does not reach back that far, or if the token may see only its own leases.
func (c *Client) HistoryAt(ctx context.Context, at, username string, filter LeaseFilter, page Page) (*Envelope[HistoryPage], error) {
	if at == "" {
		return nil, errors.New("the time is empty: say when the credentials existed")
	}
	query := filter.query()
	query.Set("existed_at", at)

	found, err := c.history(ctx, query, username, page)
	if err == nil && found.WrapInfo == nil && found.Data.ExistedAt == nil {
		return nil, ErrNodeTooOld
	}
	return found, err
}

// history returns a page of the history. query has the filters, except for the username.
func (c *Client) history(ctx context.Context, query url.Values, username string, page Page) (*Envelope[HistoryPage], error) {
	if username != "" {
		query.Set("username", username)
	}
	if page.After != "" {
		query.Set("after", page.After)
	}
	if page.Limit != 0 {
		query.Set("limit", fmt.Sprint(page.Limit))
	}

	// A node that has searched by the username repeats it, as in SearchLeases.
	found, err := readInScope[HistoryPage](ctx, c, "sys/leases/history", query)
	if err == nil && username != "" && found.WrapInfo == nil && found.Data.Username == "" {
		return nil, ErrUsernameIgnored
	}
	return found, err
}

// LeaseHistory returns what is known of one lease, living or gone, and what happened to it.
func (c *Client) LeaseHistory(ctx context.Context, id string) (*Envelope[LeaseHistory], error) {
	return call[LeaseHistory](ctx, c, request{method: http.MethodGet, path: "sys/leases/history/" + id})
}
