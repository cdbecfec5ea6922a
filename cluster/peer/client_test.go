package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// closing is a connection that closes after some bytes were written to it.
type closing struct {
	net.Conn
	takes int
}

func (c closing) Write([]byte) (int, error) { return c.takes, net.ErrClosed }

// TestACallIsMadeAgainOnlyIfNothingWasSent: a call is repeated over another connection only if no part of it was sent.
func TestACallIsMadeAgainOnlyIfNothingWasSent(t *testing.T) {
	for _, test := range []struct {
		name          string
		broken, takes int // number of connections that break, and after how many bytes
		dials         int
		answered      bool
	}{
		{"all is well", 0, 0, 1, true},
		{"it broke before", 1, 0, 2, true},
		{"it broke in the middle", 1, 3, 1, false},
		{"the other one breaks too", 2, 0, 2, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			dials := 0 // used by one goroutine at a time
			c := NewClient(func(context.Context, Addr, byte) (net.Conn, error) {
				dials++
				here, there := net.Pipe()
				go func() { // the other node
					in := bufio.NewReader(there)
					for {
						number, _, body, err := readFrame(in, MaxBody)
						if err != nil {
							return
						}
						if _, err := there.Write(appendFrame(nil, number, outcomeOK, body)); err != nil {
							return
						}
					}
				}()

				if dials <= test.broken {
					return closing{here, test.takes}, nil
				}
				return here, nil
			}, time.Now)
			defer c.Close()

			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			resp, err := c.Call(ctx, Addr{ID: "b", Addr: "b:1"}, VerbClock, []byte("what time is it"))
			if dials != test.dials {
				t.Errorf("%d connections, want %d", dials, test.dials)
			}
			if test.answered && (err != nil || string(resp) != "what time is it") {
				t.Errorf("got %q, %v, want the request's echo", resp, err)
			}

			var refused *lease.Error
			if !test.answered && (!errors.As(err, &refused) || refused.Code != lease.Unavailable) {
				t.Errorf("got %q, %v, want that there was no answer", resp, err)
			}
		})
	}
}

// TestAShortCallLeavesItsConnectionToTheNext: over a slow link, a short call may not have enough time for both the connection and
// the response. The connection is kept for the next call. A connection on which calls get no response for a while is closed.
func TestAShortCallLeavesItsConnectionToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 200 * time.Millisecond
		var pause, dials atomic.Int64 // pause: nanoseconds
		pause.Store(int64(limit * 6 / 10))
		c := NewClient(func(context.Context, Addr, byte) (net.Conn, error) {
			dials.Add(1)
			time.Sleep(time.Duration(pause.Load()))
			here, there := net.Pipe()
			go func() {
				for {
					number, _, body, err := readFrame(there, MaxBody)
					if err != nil {
						return
					}
					time.Sleep(time.Duration(pause.Load()))
					there.Write(appendFrame(nil, number, outcomeOK, body))
				}
			}()
			return here, nil
		}, time.Now)
		defer c.Close()

		call := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := c.Call(ctx, Addr{ID: "b", Addr: "b:1"}, VerbStats, nil)
			return err
		}

		_ = call()
		if err := call(); err != nil {
			t.Errorf("the second call: %v, want an answer", err)
		}
		if dials.Load() != 1 {
			t.Errorf("%d connections after the second call, want only the first", dials.Load())
		}

		pause.Store(int64(time.Hour))
		for range minSilence/limit + 2 {
			if call() == nil {
				t.Error("a call to a node that is silent was answered")
			}
		}
		if dials.Load() != 2 {
			t.Errorf("%d connections, want that the silent one was given up", dials.Load())
		}
	})
}

// TestAHastyCallFailsAlone: a call whose time-out is shorter than the other node needs does not end the calls that have time.
func TestAHastyCallFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewClient(func(context.Context, Addr, byte) (net.Conn, error) {
			here, there := net.Pipe()
			go func() {
				for {
					number, _, body, err := readFrame(there, MaxBody)
					if err != nil {
						return
					}
					time.AfterFunc(time.Second, func() { there.Write(appendFrame(nil, number, outcomeOK, body)) })
				}
			}()
			return here, nil
		}, time.Now)
		defer c.Close()

		call := func(limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := c.Call(ctx, Addr{ID: "b", Addr: "b:1"}, VerbStats, nil)
			return err
		}

		patient := make(chan error)
		go func() { patient <- call(5 * time.Second) }()
		time.Sleep(100 * time.Millisecond)
		if call(50*time.Millisecond) == nil {
			t.Error("the hasty call was answered")
		}
		if err := <-patient; err != nil {
			t.Errorf("the call that had time: %v", err)
		}
	})
}

// TestAMessageThatIsTooLargeFailsAlone: the caller learns the cause, and the connection goes on serving other calls.
func TestAMessageThatIsTooLargeFailsAlone(t *testing.T) {
	double := func(_ context.Context, body []byte) ([]byte, error) { return append(body, body...), nil }
	s := server{handlers: map[Verb]Handler{VerbMember: {Serve: double}}, now: time.Now}
	var dials atomic.Int32
	c := NewClient(func(context.Context, Addr, byte) (net.Conn, error) {
		dials.Add(1)
		here, there := net.Pipe()
		go s.serve(there)
		return here, nil
	}, time.Now)
	defer c.Close()

	for _, size := range []int{MaxBody + 1, MaxBody/2 + 1} {
		if _, err := c.Call(t.Context(), Addr{}, VerbMember, make([]byte, size)); lease.CodeOf(err) != lease.TooLarge {
			t.Errorf("a call of %d bytes: got %v, want %v", size, err, lease.TooLarge)
		}
	}

	resp, err := c.Call(t.Context(), Addr{}, VerbMember, make([]byte, MaxBody/2))
	if err != nil || len(resp) != MaxBody {
		t.Errorf("got %d bytes, %v; want %d", len(resp), err, MaxBody)
	}
	if dials.Load() != 1 {
		t.Errorf("%d connections, want only the first", dials.Load())
	}
}
