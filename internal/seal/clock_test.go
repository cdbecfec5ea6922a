package seal_test

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/seal"
)

// TestClockRequests checks that a request is valid only for the time and the amount that it was made for.
func TestClockRequests(t *testing.T) {
	key := staticKey(t, 1)
	request := key.NewClockRequest(1_700_000_000_000, 1000)
	if err := key.CheckClockRequest(request); err != nil {
		t.Fatal(err)
	}

	root, _, err := key.NewRootRequest(rand.Reader, time.UnixMilli(request.LogTime))
	if err != nil {
		t.Fatal(err)
	}
	for name, r := range map[string]seal.ClockRequest{
		"another time":              {LogTime: request.LogTime + 1, By: request.By, Proof: request.Proof},
		"another amount":            {LogTime: request.LogTime, By: request.By + 1, Proof: request.Proof},
		"no proof":                  {LogTime: request.LogTime, By: request.By},
		"the proof of a root token": {LogTime: request.LogTime, By: request.By, Proof: root.Proof},
		"another key":               staticKey(t, 2).NewClockRequest(request.LogTime, request.By),
	} {
		if err := key.CheckClockRequest(r); !errors.Is(err, seal.ErrClockRequest) {
			t.Errorf("%s: got %v, want ErrClockRequest", name, err)
		}
	}
}
