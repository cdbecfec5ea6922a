package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// plainTimeout is longer than any call may take.
const plainTimeout = 100 * time.Second

// session is a program with a plain HTTP client. It calls one node, never retries, and stops at its first failure. Its tokens carry
// its name, by which all that it has caused is found in the state.
type session struct {
	*actor
	run     *failover
	entry   *life
	keyed   bool     // it sends an Idempotency-Key with each call
	wrapTTL string   // for the next calls; "" if they are not wrapped
	token   *token   // nil until it has one
	related []string // the sessions whose calls belong to its story

	held     map[string]holding // by lease ID, or by accessor for a token
	failure  *failure
	children []*session
}

// holding is a lease or a token that a session was given, and has not revoked.
type holding struct {
	renewals uint32
	until    judge.Time // it lives at least so long
}

// failure is a call that did not get its normal response.
type failure struct {
	judge.Call
	text      string
	entryDied bool
}

func (f *failover) newSession(parent *actor, kind string) *session {
	a := f.actor(parent.name+"/"+kind, parent.rng.Uint64())
	a.quiet = true
	s := &session{actor: a, run: f, entry: pick(a.rng, f.up()), keyed: a.chance(4), held: make(map[string]holding)}
	s.related = []string{s.name}
	f.record(func(*judge.History) { f.sessions = append(f.sessions, s) })
	return s
}

// send makes one call, which must get the status want. It returns nil if that or an earlier call has failed.
func (s *session) send(bearer, path string, body map[string]any, want int) (*api.Secret, judge.Call) {
	if s.failure != nil {
		return nil, judge.Call{Outcome: judge.Refused}
	}

	s.wait(0, 2*time.Millisecond)
	call, term := judge.Call{Sent: s.since()}, s.entry.node.Term()
	status, text := s.exchange(bearer, path, body)
	call.Got, call.Settled = s.since(), s.since()

	what := fmt.Sprintf("%s%s at %s (sent at %.4f, key: %v) -> %d",
		path, describeFields(body), s.entry.id, call.Sent.Seconds(), s.keyed, status)
	secret := new(api.Secret)
	if status != want || (status == http.StatusOK && json.Unmarshal(text, secret) != nil) {
		s.fail(&call, fmt.Sprintf("%s %s, want %d", what, bytes.TrimSpace(text), want))
		return nil, call
	}

	s.tellAbout(s.run.mount, s.name, "%s: %s %s", s.name, what, secret.LeaseID)
	s.count("calls that got their response")
	if s.entry.node.Term() != term {
		s.count(countSurvived)
	}
	return secret, call
}

// exchange returns the status 0 and the error's text if there is no response. A call without a body is a read.
func (s *session) exchange(bearer, path string, body map[string]any) (status int, text []byte) {
	ctx, cancel := context.WithTimeout(s.entry.ended, plainTimeout)
	defer cancel()

	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // never fails for these values
	}
	r, err := http.NewRequestWithContext(ctx, method, apiOf(s.entry.id)+"/v1/"+path, bytes.NewReader(text))
	if err != nil {
		return 0, []byte(err.Error())
	}

	r.Close = true // the transport repeats some requests if a connection that it has used before breaks
	r.Header.Set("X-Vault-Token", bearer)
	r.Header.Set("X-Vault-Namespace", s.run.mount.namespace)
	r.Header.Set("X-Vault-Wrap-TTL", s.wrapTTL)
	if s.keyed {
		r.Header.Set("Idempotency-Key", fmt.Sprint("key-", s.rng.Uint64()))
	}

	response, err := s.transport.RoundTrip(r)
	if err != nil {
		return 0, []byte(err.Error())
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		return 0, []byte(err.Error())
	}
	return response.StatusCode, text
}

func (s *session) fail(call *judge.Call, text string) {
	call.Outcome, call.Settled = judge.Unknown, call.Got+lingering
	s.failure = &failure{Call: *call, text: text, entryDied: s.entry.gone()}
	s.tellAbout(s.run.mount, s.name, "%s: %s", s.name, text)
}

func (s *session) violate(rule judge.Rule, format string, args ...any) {
	s.find(rule, s.related, "%s: %s", s.name, fmt.Sprintf(format, args...))
}

// hold notes an issuance or a renewal.
func (s *session) hold(id string, call judge.Call, seconds int64) {
	h, renewed := s.held[id]
	if renewed {
		h.renewals++
	}
	h.until = call.Sent + time.Duration(seconds-3)*time.Second // less rounding and clock skew
	s.held[id] = h
}

// checkFailures runs when the round is over, and its gaps are known.
func (s *session) checkFailures() {
	if f := s.failure; f != nil {
		if excuse := s.run.excuse(s.entry.id, f); excuse != "" {
			s.count("failed calls: " + excuse)
		} else {
			s.violate(ruleFinished, "%s", f.text)
		}
	}
	for _, child := range s.children {
		child.checkFailures()
	}
}

// checkHoldings compares the leases and tokens that live with those that the session holds. One that has failed cannot know.
func (s *session) checkHoldings() {
	if s.failure != nil {
		return
	}

	living := make(map[string]uint32) // with their renewals
	s.run.inspect(func(v *fsm.View, now lease.Time) {
		owners := make(map[string]bool)
		v.Tokens("", func(t *lease.Token) bool {
			owners[t.Hash] = t.Meta["session"] == s.name && !expiresSpent(v, t, now)
			if owners[t.Hash] && v.TokenAlive(t, now) {
				living[t.Accessor] = v.Lease(t.LeaseID).Generation
			}
			return true
		})
		v.Ascend(s.run.namespaceID(v), "", func(le *lease.Lease) bool {
			if le.Kind != lease.OfToken && owners[le.Owner] && v.EffectiveStatus(le, now) == lease.Active {
				living[le.ID] = le.Generation
			}
			return true
		})
	})

	for _, id := range slices.Sorted(maps.Keys(living)) {
		if h, held := s.held[id]; !held {
			s.violate(ruleOnce, "%s lives, and nobody holds it", id)
		} else if h.renewals != living[id] {
			s.violate(ruleOnce, "%s has %d renewals, want %d", id, living[id], h.renewals)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(s.held)) {
		if _, lives := living[id]; !lives && s.since() < s.held[id].until {
			s.violate(ruleOnce, "%s is held, and does not live", id)
		}
	}
}

// expiresSpent reports whether a token has no use left, and ends within a minute. A leader that is lost between the last use and the
// revocation leaves it so, with its leases.
func expiresSpent(v *fsm.View, t *lease.Token, now lease.Time) bool {
	return t.NumUses == lease.SpentUses && v.TokenAlive(t, now) && v.Lease(t.LeaseID).Remaining(now) <= time.Minute
}

// slug returns the session's name in a form for paths.
func (s *session) slug() string { return strings.NewReplacer(" ", "-", "/", "-").Replace(s.name) }
