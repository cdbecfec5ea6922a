package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/client"
)

// The next node would get an empty snapshot, and its refusal would hide that the restore only has to be repeated.
func TestARestoreThatANodeHasReadIsNotSentToTheNext(t *testing.T) {
	var requests atomic.Int32
	node := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			requests.Add(1)
			io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	first, second := httptest.NewServer(node), httptest.NewServer(node)
	defer first.Close()
	defer second.Close()
	c, err := client.New(client.Config{Address: first.URL + "," + second.URL})
	if err != nil {
		t.Fatal(err)
	}

	_, err = c.Restore(t.Context(), strings.NewReader("a snapshot"), client.RestoreOptions{})
	if client.CodeOf(err) != client.Unavailable {
		t.Errorf("restore: got %v, want 503", err)
	}
	if requests.Load() != 1 {
		t.Errorf("got %d requests, want 1", requests.Load())
	}
}
