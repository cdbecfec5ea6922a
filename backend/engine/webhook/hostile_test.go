package webhook_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// Services with endless responses, with a very large Content-Length, and with responses that break off (T24, malicious targets). They
// are on real sockets, whose buffers slow an endless writer down.
func TestT24_HostileResponses(t *testing.T) {
	chunk := []byte(strings.Repeat("a", 32<<10))
	forever := func(w http.ResponseWriter, r *http.Request) {
		for r.Context().Err() == nil {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	}

	handlers := map[string]http.HandlerFunc{
		"streams for ever": forever,
		"fails and streams for ever": func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusInternalServerError)
			forever(w, r)
		},
		"promises a gigabyte": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", strconv.Itoa(1<<30))
			forever(w, r)
		},
		"stops early": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			io.WriteString(w, `{"data":{}}`)
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		},
		"sends endless headers": func(w http.ResponseWriter, _ *http.Request) {
			for i := range 100 {
				w.Header().Set(fmt.Sprint("X-", i), string(chunk[:1024]))
			}
		},
		"sends hints for ever": raw(func(conn net.Conn) {
			for {
				if _, err := io.WriteString(conn, "HTTP/1.1 103 Early Hints\r\nLink: <"+string(chunk[:1024])+">\r\n\r\n"); err != nil {
					return
				}
			}
		}),
		"speaks no HTTP":   raw(func(conn net.Conn) { _, _ = conn.Write(chunk) }),
		"closes at once":   raw(func(net.Conn) {}),
		"closes in a line": raw(func(conn net.Conn) { _, _ = io.WriteString(conn, "HTTP/1.1 200 O") }),
	}

	for name, handler := range handlers {
		t.Run(name, func(t *testing.T) {
			m := responding(t, handler)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()

			if made, err := m.engine.Create(ctx, m.intent(m.prepare("ci", nil))); err == nil || len(err.Error()) > 512 {
				t.Errorf("got %v, %v; want a short error", made, err)
			}
			if ctx.Err() != nil {
				t.Error("the call lasted until its deadline")
			}
		})
	}

	for _, name := range []string{"sends endless headers", "sends hints for ever", "speaks no HTTP", "closes at once", "closes in a line"} {
		m := responding(t, handlers[name])
		if err := m.engine.Destroy(t.Context(), m.destruction(m.prepare("ci", nil).Internal)); err == nil || backend.IsPermanent(err) {
			t.Errorf("revoke, %s: got %v, want an error that is tried again", name, err)
		}
	}

	// For a revoke, only the status matters.
	for _, name := range []string{"streams for ever", "promises a gigabyte", "stops early"} {
		m := responding(t, handlers[name])
		if err := m.engine.Destroy(t.Context(), m.destruction(m.prepare("ci", nil).Internal)); err != nil {
			t.Errorf("revoke, %s: %v", name, err)
		}
	}
}

// raw returns a handler that takes over the connection and closes it afterwards.
func raw(speak func(net.Conn)) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			panic(err)
		}
		defer conn.Close()
		speak(conn)
	}
}

func TestTheConfigsTimeoutHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := respondingVia(t, dialtest.InMemory(), func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		m.write("config", map[string]any{"timeout": "1s"})
		err := m.engine.Destroy(t.Context(), m.destruction(m.prepare("ci", nil).Internal))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want a time-out", err)
		}
		if !strings.Contains(err.Error(), "did not respond in time") {
			t.Errorf("got %v, want that the service did not respond in time", err)
		}
		if backend.IsPermanent(err) {
			t.Errorf("got the permanent error %v, want one that is tried again", err)
		}
	})
}

// Each part of a response may be slow, but the time for the whole response is limited (T24, malicious targets).
func TestT24_AResponseThatTrickles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := respondingVia(t, dialtest.InMemory(), func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "1000")
			for r.Context().Err() == nil {
				if _, err := io.WriteString(w, " "); err != nil {
					return
				}
				w.(http.Flusher).Flush()
				select {
				case <-r.Context().Done():
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
		m.write("config", map[string]any{"timeout": "1s"})

		begin := time.Now()
		var e *lease.Error
		_, err := m.engine.Create(t.Context(), m.intent(m.prepare("ci", nil)))

		if !errors.As(err, &e) || e.Code != lease.Upstream {
			t.Errorf("got %v, want an upstream error", err)
		} else if !strings.Contains(err.Error(), "broke off") {
			t.Errorf("got %v, want that the response broke off", err)
		}
		if took := time.Since(begin); took != time.Second {
			t.Errorf("took %v under a timeout of 1s", took)
		}
	})
}

// A response is limited to 64 KiB unless the mount's config has another limit (T16, calls to internal addresses).
func TestT16_ResponsesAreCutAt64KiB(t *testing.T) {
	const head, tail = `{"data":{"a":"`, `"}}`
	for _, size := range []int{webhook.DefaultMaxAnswer, webhook.DefaultMaxAnswer + 1} {
		m := responding(t, func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, head+strings.Repeat("x", size-len(head)-len(tail))+tail)
		})
		_, err := m.engine.Create(t.Context(), m.intent(m.prepare("ci", nil)))
		tooLong := size > 64<<10
		if tooLong != (err != nil) {
			t.Errorf("an answer of %d bytes: got %v, want an error: %v", size, err, tooLong)
		} else if tooLong && !strings.Contains(err.Error(), "longer than max_answer, 65536 bytes") {
			t.Errorf("an answer of %d bytes: got %v, want that it is longer than max_answer", size, err)
		}
	}
}
