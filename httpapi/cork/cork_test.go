package cork_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi/cork"
)

// socket records writes. It is also the listener that accepts it.
type socket struct {
	net.Conn
	room   int // bytes that a write takes before it fails
	writes []string
	closed bool
}

func (s *socket) Accept() (net.Conn, error) { return s, nil }
func (s *socket) Addr() net.Addr            { return nil }

func (s *socket) Close() error {
	s.closed = true
	return nil
}

func (s *socket) Write(p []byte) (int, error) {
	if len(p) > s.room {
		return s.room, errors.New("broken")
	}
	s.writes = append(s.writes, string(p))
	return len(p), nil
}

func accept(t *testing.T, s *socket) (net.Conn, context.Context) {
	c, err := cork.Listener{Listener: s}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return c, cork.ConnContext(t.Context(), c)
}

func TestWrites(t *testing.T) {
	large := strings.Repeat("x", 2000)
	for steps, want := range map[string][]string{
		"a b":                       {"a", "b"},
		"cork a":                    nil,
		"cork a b c":                {"ab", "c"},
		"cork a wait b":             {"a", "b"},
		"cork a cork b c":           {"ab", "c"},
		"cork a b wait cork c wait": {"ab", "c"},
		"cork " + large + " b":      {large, "b"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &socket{room: len(large)}
			c, ctx := accept(t, s)

			for step := range strings.FieldsSeq(steps) {
				switch step {
				case "cork":
					cork.Next(ctx)
				case "wait":
					time.Sleep(cork.MaxDelay)
					synctest.Wait()
				default:
					p := []byte(step)
					if n, err := c.Write(p); n != len(p) || err != nil {
						t.Errorf("%.30s: wrote %d of %d bytes: %v", steps, n, len(p), err)
					}
					clear(p) // TLS reuses its buffer
				}
			}

			if !slices.Equal(s.writes, want) {
				t.Errorf("%.30s: got the writes %.30q, want %.30q", steps, s.writes, want)
			}
		})
	}
}

func TestAFailedWriteIsNotHidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &socket{room: 3}
		c, ctx := accept(t, s)
		cork.Next(ctx)
		c.Write([]byte("ab"))
		if n, err := c.Write([]byte("cd")); n != 1 || err == nil {
			t.Errorf("the second write: got %d and %v, want 1 and an error", n, err)
		}
		cork.Next(ctx)
		c.Write([]byte("abcd"))
		time.Sleep(cork.MaxDelay)
		synctest.Wait()
		if !s.closed {
			t.Error("the connection is open after a held write has failed")
		}
	})
}
