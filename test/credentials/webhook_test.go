//go:build system

package credentials

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"
)

// accounts is a service for the webhook engine that follows docs/engines/webhook.md. It finishes an issue whose caller has gone, and gives a
// repeated one a new password.
type accounts struct {
	delay time.Duration // how long an issue takes

	mu        sync.Mutex // guards the fields below
	passwords map[string]string
	fences    map[string]uint64
}

// slowWebhook mounts the webhook engine for a service that takes some time to create a login.
func (c *cluster) slowWebhook(path string, delay time.Duration) *engine {
	service := &accounts{delay: delay, passwords: map[string]string{}, fences: map[string]uint64{}}
	server := httptest.NewServer(service)
	c.t.Cleanup(server.Close)
	e := &engine{cluster: c, path: path, target: service, roleFields: map[string]any{
		"issue_url": server.URL, "renew_url": server.URL, "revoke_url": server.URL, "secret": rand.Text(),
	}}
	e.mount(path, map[string]any{"type": "webhook"})
	e.write(path+"/config", map[string]any{"allowed_hosts": []string{server.Listener.Addr().String()}})
	return e
}

func (a *accounts) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call struct {
		Action string
		Name   string `json:"external_name"`
		Fence  uint64 `json:"fencing_index"`
	}
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	if call.Action == "issue" {
		time.Sleep(a.delay)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if call.Fence < a.fences[call.Name] {
		w.WriteHeader(http.StatusConflict)
		return
	}
	a.fences[call.Name] = call.Fence

	switch {
	case call.Action == "issue":
		a.passwords[call.Name] = rand.Text()
		fmt.Fprintf(w, `{"data":{"username":%q,"password":%q}}`, call.Name, a.passwords[call.Name])
	case a.passwords[call.Name] == "":
		w.WriteHeader(http.StatusGone)
	case call.Action == "revoke":
		delete(a.passwords, call.Name)
	}
}

func (a *accounts) canLogIn(_ context.Context, username, password string) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return password != "" && a.passwords[username] == password, nil
}

func (a *accounts) logins(testing.TB) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.passwords))
}
