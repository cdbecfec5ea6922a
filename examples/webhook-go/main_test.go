package main

import (
	"net/http"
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
	if status != http.StatusOK || len(response["items"].([]object)) != 1 {
		t.Errorf("the inventory beside a slow call: %d, %v", status, response)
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
