package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func issue(name string) call {
	return call{Action: "issue", Name: name, Fence: 1, End: time.Now().Add(time.Hour)}
}

// A slow call does not delay others. One that panics gets a response, and leaves nothing locked.
func TestCallsGoOnBesideOthers(t *testing.T) {
	original := newPassword
	t.Cleanup(func() {
		newPassword = original
		clear(things)
		clear(accounts)
	})

	begun, end := make(chan bool), make(chan bool)
	newPassword = func() string {
		begun <- true
		<-end
		return "slow"
	}
	done := make(chan int)
	go func() {
		status, _ := attempt(issue("lh-a-slow"))
		done <- status
	}()
	<-begun

	newPassword = func() string { return "quick" }
	if status, _ := attempt(issue("lh-a-quick")); status != http.StatusOK {
		t.Errorf("beside a slow call: answered %d, want 200", status)
	}

	status, response := attempt(call{Action: "inventory", Mark: "lh-a", Limit: 9})
	if status != http.StatusOK {
		t.Errorf("the inventory beside a slow call: answered %d, want 200", status)
	} else if len(response["items"].([]object)) != 1 {
		t.Errorf("the inventory beside a slow call = %v, want one item", response)
	}

	end <- true
	if status := <-done; status != http.StatusOK {
		t.Errorf("the slow call: answered %d, want 200", status)
	}

	newPassword = func() string { panic("no more passwords") }
	if status, _ := attempt(issue("lh-a-slow")); status != http.StatusInternalServerError {
		t.Errorf("a fault: answered %d, want 500", status)
	}

	newPassword = original
	if status, _ := attempt(issue("lh-a-slow")); status != http.StatusOK {
		t.Errorf("after a fault: answered %d, want 200", status)
	}
}

func TestAnAccountWorksUntilItIsRevokedOrEnds(t *testing.T) {
	t.Cleanup(func() {
		clear(things)
		clear(accounts)
	})
	create := func(c call) (password string) {
		_, response := attempt(c)
		return response["data"].(object)["password"].(string)
	}

	live := create(issue("lh-a-live"))
	revoked := create(issue("lh-a-revoked"))
	attempt(call{Action: "revoke", Name: "lh-a-revoked", Fence: 2})
	ended := create(call{Action: "issue", Name: "lh-a-ended", Fence: 1, End: time.Now().Add(-time.Second)})

	for _, test := range []struct {
		name, login, password string
		want                  int
	}{
		{"a live account", "lh-a-live", live, http.StatusOK},
		{"another account's password", "lh-a-live", revoked, http.StatusUnauthorized},
		{"no password", "lh-a-live", "", http.StatusUnauthorized},
		{"no login and no password", "", "", http.StatusUnauthorized},
		{"a revoked account", "lh-a-revoked", revoked, http.StatusUnauthorized},
		{"an account past its end", "lh-a-ended", ended, http.StatusUnauthorized},
	} {
		request, response := httptest.NewRequest("GET", "/whoami", nil), httptest.NewRecorder()
		request.SetBasicAuth(test.login, test.password)
		whoami(response, request)
		if response.Code != test.want {
			t.Errorf("%s: got %d, want %d", test.name, response.Code, test.want)
		}
	}
}
