//go:build integration

package conformance

import (
	"testing"
	"time"
)

// login logs in without a client library and returns the response.
func login(t testing.TB, p loginData) *reply {
	t.Helper()
	return send(t, request{method: "PUT", path: "/v1/" + p.path, body: p.params, token: anonymous}).want(200)
}

// TestFact23_WhatALoginMadeKeepsItsRole: upstream stores the role with each lease for its quotas. Here lookups show it, too.
func TestFact23_WhatALoginMadeKeepsItsRole(t *testing.T) {
	people, machines := authMethod(t, "userpass", nil), authMethod(t, "approle", nil)
	for role, p := range map[string]loginData{"ann": person(t, people, "ann", nil), "ci": machine(t, machines, "ci", nil)} {
		made := login(t, p)
		token := made.text("auth.client_token")
		lookup := send(t, request{method: "GET", path: "/v1/auth/token/lookup-self", token: token}).want(200).wantGet("data.role", role)
		if path := lookup.text("data.path"); path != p.path {
			t.Errorf("the path of a login's token is %s, want %s", path, p.path)
		}
		if role == "ci" {
			made.wantGet("auth.metadata.role_name", role)
		}
	}
}

// TestFact27_BatchTokensAreRefused: there are no batch tokens, because they could not be revoked. A request for one is refused
// with an error that says so.
func TestFact27_BatchTokensAreRefused(t *testing.T) {
	call(t, "POST", "auth/token/create", map[string]any{"type": "batch", "ttl": "1s"}).wantErrorWith(400, "batch")
	role := unique("batch")
	call(t, "POST", "auth/token/roles/"+role, map[string]any{"token_type": "batch"}).wantErrorWith(400, "batch")
	path := authMethod(t, "approle", nil)
	call(t, "POST", "auth/"+path+"/role/ci", map[string]any{"token_type": "batch"}).wantErrorWith(400, "batch")
}

// TestFact43_ARenewalAsksTheLoginMethod: the current settings of the user decide whether a token can be renewed, and for how
// long.
func TestFact43_ARenewalAsksTheLoginMethod(t *testing.T) {
	path := authMethod(t, "userpass", nil)
	user := "auth/" + path + "/users/ann"
	p := person(t, path, "ann", map[string]any{"token_ttl": "1h", "token_policies": "a"})
	token := login(t, p).wantGet("auth.lease_duration", 3600).text("auth.client_token")
	renew := func() *reply {
		return send(t, request{method: "PUT", path: "/v1/auth/token/renew-self", token: token})
	}

	renew().want(200).wantGet("auth.lease_duration", 3600)

	call(t, "POST", user, map[string]any{"token_ttl": "20m", "token_max_ttl": "40m"}).want(204)
	renew().want(200).wantGet("auth.lease_duration", 1200)
	r := send(t, request{method: "PUT", path: "/v1/auth/token/renew-self", token: token, body: map[string]any{"increment": "2h"}}).want(200)
	if d := r.number("auth.lease_duration"); d > 2400 || d < 2300 {
		t.Errorf("renewed to %d s, want what is left of the user's 2400", d)
	}

	call(t, "POST", user, map[string]any{"token_policies": "b"}).want(204)
	renew().wantErrorWith(400, "policies have changed")
	call(t, "POST", user, map[string]any{"token_policies": "a"}).want(204)
	renew().want(200)

	call(t, "DELETE", user, nil).want(204)
	renew().want(403)
}

func TestFact47_ThePeriodBeatsTheMaximumAtALogin(t *testing.T) {
	t.Parallel()
	path := authMethod(t, "approle", nil)
	call(t, "POST", "sys/mounts/auth/"+path+"/tune", map[string]any{"default_lease_ttl": "5s", "max_lease_ttl": "5s"}).want(204)
	made := login(t, machine(t, path, "ci", map[string]any{"token_period": "5s"})).wantGet("auth.lease_duration", 5)
	token := made.text("auth.client_token")
	maximum := logTime(t).Add(5 * time.Second)
	eventually(t, "the token is renewed after the maximum", func() bool {
		asked := logTime(t)
		send(t, request{method: "PUT", path: "/v1/auth/token/renew-self", token: token}).want(200).wantGet("auth.lease_duration", 5)
		end := send(t, request{method: "GET", path: "/v1/auth/token/lookup-self", token: token}).want(200).time("data.expire_time")
		if left := end.Sub(asked); left < 5*time.Second {
			t.Fatalf("after a renewal the token lasts %v, want its period of 5s", left)
		}
		if end.After(logTime(t).Add(5 * time.Second)) {
			t.Fatalf("after a renewal the token lasts %v, want no more than its period of 5s", end.Sub(asked))
		}
		return asked.After(maximum)
	})
}
