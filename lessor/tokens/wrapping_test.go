package tokens_test

import (
	"errors"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// wrapping returns a response to be wrapped for a minute.
func wrapping(payload []byte) tokens.WrapRequest {
	return tokens.WrapRequest{Path: "kv/a", TTL: time.Minute, Payload: payload}
}

func TestUnwrapOpensOnce(t *testing.T) {
	w := lessortest.New(t)
	made, err := w.Wrapping.Wrap(t.Context(), wrapping([]byte(`{"data":{"password":"canary"}}`)))
	if err != nil {
		t.Fatal(err)
	}

	look, err := w.Wrapping.Lookup("", made.Bearer, w.Clock.Now())
	switch {
	case err != nil:
		t.Errorf("look-up: %v", err)
	case look.CreationPath != "kv/a":
		t.Errorf("creation path = %q, want kv/a", look.CreationPath)
	case look.Token.TTL != time.Minute:
		t.Errorf("TTL = %v, want 1m", look.Token.TTL)
	}

	got, err := w.Wrapping.Unwrap(t.Context(), "", made.Bearer)
	if err != nil || string(got.Payload) != `{"data":{"password":"canary"}}` {
		t.Fatalf("unwrap: got %+v, %v; want the payload that was wrapped", got, err)
	}

	if _, err := w.Wrapping.Unwrap(t.Context(), "", made.Bearer); !errors.Is(err, tokens.ErrBadWrapping) {
		t.Errorf("again: got %v, want %v", err, tokens.ErrBadWrapping)
	}
	if w.Lease(made.Token.LeaseID) != nil {
		t.Error("the payload outlives its opening")
	}
}

// TestUnwrapRaces checks that only one of many concurrent callers gets the response.
func TestUnwrapRaces(t *testing.T) {
	w := lessortest.New(t)
	made, err := w.Wrapping.Wrap(t.Context(), wrapping([]byte("x")))
	if err != nil {
		t.Fatal(err)
	}

	var won atomic.Int32
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			if i%5 == 0 {
				if again, _, err := w.Wrapping.Rewrap(t.Context(), "", made.Bearer, netip.Addr{}); err == nil {
					if _, err := w.Wrapping.Unwrap(t.Context(), "", again.Bearer); err == nil {
						won.Add(1)
					}
				}
				return
			}
			if _, err := w.Wrapping.Unwrap(t.Context(), "", made.Bearer); err == nil {
				won.Add(1)
			}
		})
	}
	wg.Wait()

	if won.Load() != 1 {
		t.Errorf("%d callers opened it, want one", won.Load())
	}
}

func TestWrappingEnds(t *testing.T) {
	w := lessortest.New(t)
	made, err := w.Wrapping.Wrap(t.Context(), wrapping([]byte("x")))
	if err != nil {
		t.Fatal(err)
	}
	w.Clock.Advance(time.Minute + time.Second)
	if _, err := w.Wrapping.Unwrap(t.Context(), "", made.Bearer); !errors.Is(err, tokens.ErrBadWrapping) {
		t.Errorf("past its end: got %v, want %v", err, tokens.ErrBadWrapping)
	}
	for what, bearer := range map[string]string{"unknown": "lhs.unknown", "empty": "", "another kind of token": lessortest.RootToken} {
		if _, err := w.Wrapping.Unwrap(t.Context(), "", bearer); !errors.Is(err, tokens.ErrBadWrapping) {
			t.Errorf("%s: got %v, want %v", what, err, tokens.ErrBadWrapping)
		}
	}

	if _, err := w.Wrapping.Wrap(t.Context(), wrapping(make([]byte, tokens.MaxWrapped+1))); err == nil {
		t.Error("an answer of any size was wrapped")
	} else if e := new(lease.Error); !errors.As(err, &e) || e.Code != lease.TooLarge {
		t.Errorf("got %v, want that it is too large", err)
	} else if !strings.Contains(e.Message, "at most") {
		t.Errorf("message = %q, want it to name the limit", e.Message)
	}
}

// TestRewrapFailsSafely checks that a rewrap that crashes half-way loses nothing: the old token still works.
func TestRewrapFailsSafely(t *testing.T) {
	w := lessortest.New(t)
	made, err := w.Wrapping.Wrap(t.Context(), wrapping([]byte("x")))
	if err != nil {
		t.Fatal(err)
	}

	w.Proposer.FailOn(&command.UseToken{}, lessortest.Refuse)
	if _, _, err := w.Wrapping.Rewrap(t.Context(), "", made.Bearer, netip.Addr{}); err == nil {
		t.Fatal("a rewrap whose second step failed was reported as done")
	}

	w.Proposer.Fault(nil)
	if got, err := w.Wrapping.Unwrap(t.Context(), "", made.Bearer); err != nil || string(got.Payload) != "x" {
		t.Errorf("got %+v, %v; want the old token to open", got, err)
	}
	w.State.Read(func(v *fsm.View) {
		if n := v.TokenCount(); n != 1 {
			t.Errorf("%d tokens are left, want root's alone", n)
		}
	})
}

// TestUnwrapOpensOnceThoughTheTokenStays checks that the use recorded in the log makes a wrapping token single-use, not its
// later removal.
func TestUnwrapOpensOnceThoughTheTokenStays(t *testing.T) {
	w := lessortest.New(t)
	made, err := w.Wrapping.Wrap(t.Context(), wrapping([]byte("x")))
	if err != nil {
		t.Fatal(err)
	}
	w.Proposer.FailOn(&command.RevokeToken{}, lessortest.Refuse)
	if got, err := w.Wrapping.Unwrap(t.Context(), "", made.Bearer); err != nil || string(got.Payload) != "x" {
		t.Fatalf("unwrap: got %+v, %v; want the payload x", got, err)
	}
	if w.Token(made.Bearer) == nil {
		t.Fatal("the token was removed all the same: this test shows nothing")
	}
	if got, err := w.Wrapping.Unwrap(t.Context(), "", made.Bearer); !errors.Is(err, tokens.ErrBadWrapping) {
		t.Errorf("again: got %+v, %v; want %v", got, err, tokens.ErrBadWrapping)
	}
}
