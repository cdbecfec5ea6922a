package sim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// jobsPath is a mount whose leases have no target.
const jobsPath = "jobs"

// sessionKinds lists what the clients of a round do. prepare makes the calls that no node finishes after a failover, and returns the rest.
var sessionKinds = []struct {
	name    string
	prepare func(s *session) (script func())
}{
	{"credentials", func(s *session) func() { return s.useCredentials }},
	{"batch", func(s *session) func() { return s.useBatches }},
	{"tokens", func(s *session) func() { return s.useTokens }},
	{"reads", func(s *session) func() { return s.useReads }},
	{"limited token", func(s *session) func() { return s.useLimitedToken }},
	{"lock", func(s *session) func() { return s.queueForLock }},
	{"holders", func(s *session) func() { return s.queueForCredential }},
	{"approle", (*session).prepareLogins},
	{"quota", (*session).prepareQuota},
	{"quota at the target", (*session).prepareTargetQuota},
}

// newToken returns nil if the session has failed.
func (s *session) newToken(parent string, uses int) *api.Auth {
	secret, call := s.send(parent, createTokenPath, map[string]any{
		"policies": []string{"app", "jobs"}, "ttl": "30m", "num_uses": uses,
		"display_name": s.slug(), "meta": map[string]string{"session": s.name},
	}, http.StatusOK)
	if secret == nil {
		return nil
	}
	s.hold(secret.Auth.Accessor, call, secret.Auth.LeaseDuration)
	s.set(call, judge.TokenKey(secret.Auth.Accessor), policyKey(s.run.mount))
	return secret.Auth
}

// getToken gets the token for the session's calls, and reports whether it has.
func (s *session) getToken(uses int) bool {
	auth := s.newToken(rootToken, uses)
	if auth != nil {
		s.token = &token{name: auth.Accessor, secret: auth.ClientToken, accessor: auth.Accessor, mount: s.run.mount}
	}
	return auth != nil
}

// take asks for a lease without a target. Like the next ones, it returns nothing if the session has failed.
func (s *session) take(path string, fields map[string]any) *api.Secret {
	secret, call := s.send(s.token.secret, path, fields, http.StatusOK)
	if secret != nil {
		s.hold(secret.LeaseID, call, secret.LeaseDuration)
	}
	return secret
}

func (s *session) takeJob() (id string) {
	if secret := s.take(jobsPath+"/"+s.slug(), map[string]any{"ttl": "10m"}); secret != nil {
		return secret.LeaseID
	}
	return ""
}

func credsPath(role string) string { return homePath + "/creds/" + role }

func (s *session) getCredential(role, query string) *judge.Credential {
	secret, call := s.send(s.token.secret, credsPath(role)+query, nil, http.StatusOK)
	if secret == nil {
		return nil
	}
	return s.gotCredential(role, secret, call)
}

func (s *session) gotCredential(role string, secret *api.Secret, call judge.Call) *judge.Credential {
	s.hold(secret.LeaseID, call, secret.LeaseDuration)
	return s.received(s.token, s.run.mount, credsPath(role), secret, call, call)
}

func (s *session) renewLease(id string) judge.Term {
	const increment = 15 * time.Second
	fields := map[string]any{"lease_id": id, "increment": increment.String()}
	secret, call := s.send(s.token.secret, "sys/leases/renew", fields, http.StatusOK)
	if secret == nil {
		return judge.Term{Call: call, TTL: increment}
	}
	s.hold(id, call, secret.LeaseDuration)
	return judge.Term{Call: call, TTL: time.Duration(secret.LeaseDuration) * time.Second}
}

func (s *session) revokeLease(id string, sync bool) judge.Call {
	want := map[bool]int{true: http.StatusNoContent, false: http.StatusAccepted}[sync]
	_, call := s.send(s.token.secret, "sys/leases/revoke", map[string]any{"lease_id": id, "sync": sync}, want)
	delete(s.held, id)
	return call
}

func (s *session) revokeCredential(c *judge.Credential) {
	// If a lost leader has deleted a new user at AWS, the next one does not believe for five minutes that it is gone.
	sync := s.chance(2) && s.run.mount.model.MountType() != "aws"
	s.ended(judge.Ending{Call: s.revokeLease(c.LeaseID, sync), Covers: only(c), Confirmed: sync})
}

func (s *session) useCredentials() {
	if !s.getToken(0) {
		return
	}
	for range 2 {
		c := s.getCredential(shortRole, "")
		if c == nil {
			return
		}
		for range s.rng.IntN(3) {
			term := s.renewLease(c.LeaseID)
			s.record(func(*judge.History) { c.Terms = append(c.Terms, term) })
		}
		if !s.chance(3) {
			s.revokeCredential(c)
		}
	}
}

// batch sends items that must all succeed, and notes what they did.
func (s *session) batch(items ...map[string]any) {
	secret, call := s.send(s.token.secret, "sys/leases/batch", map[string]any{"items": items}, http.StatusOK)
	if secret == nil {
		return
	}

	var results []struct {
		api.Secret
		Status int
		Errors []string
	}
	text, _ := json.Marshal(secret.Data["results"]) // it came from JSON
	if err := json.Unmarshal(text, &results); err != nil || len(results) != len(items) {
		s.fail(&call, fmt.Sprintf("a batch of %d items has the results %s", len(items), text))
		return
	}

	for i, r := range results {
		switch {
		case r.Status >= http.StatusMultipleChoices:
			failed := call
			s.fail(&failed, fmt.Sprintf("the item %v -> %d %v", items[i], r.Status, r.Errors))
		case items[i]["operation"] == api.BatchRevoke:
			delete(s.held, items[i]["lease_id"].(string))
		case items[i]["path"] == credsPath(shortRole):
			r.RequestID = fmt.Sprint(secret.RequestID, ".", i)
			s.gotCredential(shortRole, &r.Secret, call)
		default:
			s.hold(r.LeaseID, call, r.LeaseDuration)
		}
	}
}

func (s *session) jobItem() map[string]any {
	return map[string]any{"operation": api.BatchIssue, "path": jobsPath + "/" + s.slug(), "ttl": "10m"}
}

func renewalItem(id string) map[string]any {
	return map[string]any{"operation": api.BatchRenew, "lease_id": id}
}

func (s *session) useBatches() {
	if !s.getToken(0) {
		return
	}
	kept := s.takeJob()
	credential := map[string]any{"operation": api.BatchIssue, "path": credsPath(shortRole)}
	for range 2 {
		revocation := map[string]any{"operation": api.BatchRevoke, "lease_id": s.takeJob(), "sync": s.chance(2)}
		s.batch(s.jobItem(), credential, renewalItem(kept), revocation, credential)
	}
}

func (s *session) useTokens() {
	if !s.getToken(0) {
		return
	}
	for range 3 {
		child := s.newToken(s.token.secret, 0)
		if child == nil {
			return
		}
		if secret, call := s.onToken(child, "renew", http.StatusOK); secret != nil {
			s.hold(child.Accessor, call, secret.Auth.LeaseDuration)
		}
		if !s.chance(4) {
			s.onToken(child, "revoke", http.StatusNoContent)
			delete(s.held, child.Accessor)
		}
	}
}

// onToken renews or revokes a token in one of the three ways.
func (s *session) onToken(t *api.Auth, verb string, want int) (*api.Secret, judge.Call) {
	switch s.rng.IntN(4) {
	case 0:
		return s.send(rootToken, "auth/token/"+verb, map[string]any{"token": t.ClientToken}, want)
	case 1:
		return s.send(rootToken, "auth/token/"+verb+"-accessor", map[string]any{"accessor": t.Accessor}, want)
	}
	return s.send(t.ClientToken, "auth/token/"+verb+"-self", map[string]any{}, want)
}

// useReads makes the calls that its node serves from its own state, once a leader has confirmed that.
func (s *session) useReads() {
	if !s.getToken(0) {
		return
	}

	id := s.takeJob()
	for range 4 {
		s.send(s.token.secret, "auth/token/lookup-self", nil, http.StatusOK)
		s.send(rootToken, "sys/leases/lookup", map[string]any{"lease_id": id}, http.StatusOK)
		s.send("unknown", "auth/token/lookup-self", nil, http.StatusForbidden)
		s.wait(0, 50*time.Millisecond)
	}
}

// useLimitedToken needs every use of its token, and then finds that none is left.
func (s *session) useLimitedToken() {
	if !s.getToken(6) {
		return
	}
	id := s.takeJob()
	c := s.getCredential(shortRole, "")
	s.renewLease(id)
	s.batch(s.jobItem(), renewalItem(id))
	s.checkHoldings()
	last := s.revokeLease(id, true)
	if c != nil {
		last.Outcome = judge.Unknown // see expiresSpent
		s.ended(judge.Ending{Call: last, Covers: only(c)})
	}
	clear(s.held) // its leases end with it
	s.send(s.token.secret, jobsPath+"/"+s.slug(), map[string]any{}, http.StatusForbidden)
}

// prepareLogins makes a secret ID, whose uses the session needs, and then finds spent.
func (s *session) prepareLogins() func() {
	const uses = 3
	role := "auth/approle/role/" + s.slug()
	s.send(rootToken, role, map[string]any{"role_id": s.slug(), "secret_id_num_uses": uses, "token_ttl": "30m"}, http.StatusNoContent)
	id, _ := s.send(rootToken, role+"/secret-id", map[string]any{"metadata": fmt.Sprintf(`{"session": %q}`, s.name)}, http.StatusOK)
	return func() {
		if id == nil {
			return
		}
		login := map[string]any{"role_id": s.slug(), "secret_id": id.Data["secret_id"]}
		for range uses {
			if secret, call := s.send("", "auth/approle/login", login, http.StatusOK); secret != nil {
				s.hold(secret.Auth.Accessor, call, secret.Auth.LeaseDuration)
			}
		}
		s.send("", "auth/approle/login", login, http.StatusBadRequest)
	}
}

func (s *session) setQuota(name, below string, most int) {
	fields := map[string]any{"path": path.Join(s.run.mount.namespace, below), "max_leases": most}
	if r := s.write(asRoot(""), "sys/quotas/lease-count/"+name, fields); !r.ok() {
		s.recordError(r.err)
	}
}

// prepareQuota makes a quota that the session fills exactly.
func (s *session) prepareQuota() func() {
	const most = 3
	s.setQuota(s.slug(), jobsPath+"/"+s.slug(), most)
	return func() {
		if !s.getToken(0) {
			return
		}
		s.revokeLease(s.takeJob(), true)
		for range most {
			s.takeJob()
		}
		s.send(s.token.secret, jobsPath+"/"+s.slug(), map[string]any{}, http.StatusTooManyRequests)
	}
}

// prepareTargetQuota leaves room for exactly the session's credentials: what an interrupted attempt has left must not count.
func (s *session) prepareTargetQuota() func() {
	const room = 2
	used := 0
	s.run.inspect(func(v *fsm.View, now lease.Time) {
		if q := v.Quota(fsm.LeaseCount, longRole); q != nil {
			used = v.QuotaUse(q, now)
		}
	})
	s.setQuota(longRole, credsPath(longRole), used+room)
	return func() {
		if !s.getToken(0) {
			return
		}
		for range room {
			s.getCredential(longRole, "")
		}
	}
}
