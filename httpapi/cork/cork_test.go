package cork_test

import (
	"errors"
	"net"
	"runtime"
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

func (s *socket) SetWriteDeadline(time.Time) error { return nil }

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

func accept(t *testing.T, s *socket) *cork.Conn {
	c, err := cork.Listener{Listener: s}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return cork.Of(cork.ConnContext(t.Context(), c))
}

func TestWrites(t *testing.T) {
	// With a second CPU, a flush could come between any two steps.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	large := strings.Repeat("x", 50_000)
	for steps, want := range map[string][]string{
		"a b":                       {"a", "b"},
		"cork a":                    nil,
		"cork a b c":                {"ab", "c"},
		"cork a wait b":             {"a", "b"},
		"cork a cork b c":           {"ab", "c"},
		"cork a b wait cork c wait": {"ab", "c"},
		"cork " + large + " b":      {large, "b"},

		"begin a b":                         {"a", "b"},
		"begin cork a b":                    {"ab"},
		"burst a b":                         {"a", "b"},
		"burst begin wait wait wait wait a": {"a"},

		"burst begin cork a b close":           {"ab"},
		"burst begin a b yield c yield":        {"ab", "c"},
		"burst begin a end b":                  {"ab"},
		"burst begin a " + large:               {"a" + large},
		"burst begin begin end cork a b end c": {"abc"},
		"burst begin cork a yield":             nil,
	} {
		// If the test is preempted, a flush comes between two steps.
		got := writesOf(t, steps)
		for try := 1; try < 5 && !slices.Equal(got, want); try++ {
			got = writesOf(t, steps)
		}

		if !slices.Equal(got, want) {
			t.Errorf("%.30s: got the writes %.30q, want %.30q", steps, got, want)
		}
	}
}

// writesOf takes some steps with a new connection, and returns what has been written to its socket by then.
func writesOf(t *testing.T, steps string) (writes []string) {
	synctest.Test(t, func(t *testing.T) {
		s := &socket{room: 100_000}
		c := accept(t, s)

		for step := range strings.FieldsSeq(steps) {
			switch step {
			case "cork":
				c.Next()
			case "burst":
				for range 100 {
					c.Write([]byte("x"))
				}
				s.writes = nil
			case "close":
				c.Close()
			case "begin":
				c.Begin()
			case "end":
				c.End()
			case "yield":
				synctest.Wait()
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

		writes = slices.Clone(s.writes)
	})
	return writes
}

func TestAFailedWriteIsNotHidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &socket{room: 3}
		c := accept(t, s)
		c.Next()
		c.Write([]byte("ab"))
		if n, err := c.Write([]byte("cd")); n != 1 || err == nil {
			t.Errorf("the second write: got %d and %v, want 1 and an error", n, err)
		}
		c.Next()
		c.Write([]byte("abcd"))
		time.Sleep(cork.MaxDelay)
		synctest.Wait()
		if !s.closed {
			t.Error("the connection is open after a held write has failed")
		}
	})
}
