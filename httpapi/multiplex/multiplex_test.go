package multiplex

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// world is a server, and a client that connects to it.
type world struct {
	*Client
	server  *Server
	network *simnet.Network // nil on loopback
	addr    string
	dials   int
}

// start serves a handler on a network in memory. It must be called inside a bubble.
func start(t *testing.T, handler http.HandlerFunc) *world {
	w := &world{Client: new(Client), server: NewServer(handler), network: simnet.New(1)}
	w.Dial = func(ctx context.Context, host string) (net.Conn, error) {
		w.dials++
		return w.network.Host("client").Dial(ctx, host)
	}
	w.serve(t, w.server)
	t.Cleanup(w.Close)
	return w
}

// serve starts a server to which the client sends from now on.
func (w *world) serve(t *testing.T, handler http.Handler) {
	l, err := w.network.Host("server").Listen(":0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: handler}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	w.addr = l.Addr().String()
}

// startOnLoopback is start with real sockets, which split and join frames as their buffers fill.
func startOnLoopback(t testing.TB, handler http.HandlerFunc) *world {
	w := &world{Client: new(Client), server: NewServer(handler)}
	listener := httptest.NewServer(w.server)
	w.addr = listener.Listener.Addr().String()
	w.Dial = func(ctx context.Context, host string) (net.Conn, error) {
		w.dials++
		var d net.Dialer
		return d.DialContext(ctx, "tcp", host)
	}
	t.Cleanup(func() {
		w.Close()
		listener.Close()
	})
	return w
}

// send returns the status and the body of the response.
func (w *world) send(ctx context.Context, path, text string) (int, string, error) {
	r, err := http.NewRequestWithContext(ctx, "POST", "http://"+w.addr+path, strings.NewReader(text))
	if err != nil {
		return 0, "", err
	}
	r.Header["X-Several"] = []string{"one", "two"}
	resp, err := w.RoundTrip(r)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(got), err
}

func echoing(w http.ResponseWriter, r *http.Request) {
	text, _ := io.ReadAll(r.Body)
	w.Header().Set("X-Here", r.URL.Query().Get("q"))
	w.WriteHeader(http.StatusTeapot)
	fmt.Fprintf(w, "%s %s %q %s %s", r.Method, r.URL.Path, r.Header["X-Several"], r.URL.Query().Get("q"), text)
}

func TestManyRequestsShareAConnection(t *testing.T) {
	w := startOnLoopback(t, echoing)

	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			status, got, err := w.send(t.Context(), fmt.Sprintf("/a%%2Fb?q=%d", i), strings.Repeat("x", i*100))
			want := fmt.Sprintf(`POST /a/b ["one" "two"] %d %s`, i, strings.Repeat("x", i*100))
			switch {
			case err != nil:
				t.Errorf("request %d: %v", i, err)
			case status != http.StatusTeapot:
				t.Errorf("request %d: status = %d, want %d", i, status, http.StatusTeapot)
			case got != want:
				t.Errorf("request %d: got %.80q, want %.80q", i, got, want)
			}
		})
	}
	wg.Wait()

	if w.dials != 1 {
		t.Errorf("%d connections were opened, want 1", w.dials)
	}
}

// TestAResponseHasNothingOfTheOneBefore: workers keep their memory from one request to the next.
func TestAResponseHasNothingOfTheOneBefore(t *testing.T) {
	w := startOnLoopback(t, func(w http.ResponseWriter, r *http.Request) {
		if len(w.Header()) > 0 {
			t.Errorf("the handler finds the header %v", w.Header())
		}
		if r.URL.Path != "/nothing" {
			echoing(w, r)
		}
	})
	for _, size := range []int{10, maxKept + 1, 200 << 10, 10} { // also larger than the buffers of both readers
		text := strings.Repeat("x", size)
		status, got, err := w.send(t.Context(), "/", text)
		switch {
		case err != nil:
			t.Errorf("%d bytes: %v", size, err)
		case status != http.StatusTeapot:
			t.Errorf("%d bytes: status = %d, want %d", size, status, http.StatusTeapot)
		case got != `POST / ["one" "two"]  `+text:
			t.Errorf("%d bytes: got %d bytes, %.80q, want the request's echo", size, len(got), got)
		}

		switch status, got, err := w.send(t.Context(), "/nothing", ""); {
		case err != nil:
			t.Errorf("after %d bytes: %v", size, err)
		case status != http.StatusOK:
			t.Errorf("after %d bytes: status = %d, want 200", size, status)
		case got != "":
			t.Errorf("after %d bytes: got %.80q, want no body", size, got)
		}
	}
}

// TestACallerThatLeavesCancelsItsRequest: the handler's context ends, and the connection serves others.
func TestACallerThatLeavesCancelsItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, ended := make(chan struct{}), make(chan struct{})
		w := start(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/wait" {
				return
			}
			close(begun)
			<-r.Context().Done()
			close(ended)
		})

		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			<-begun
			cancel()
		}()
		if _, _, err := w.send(ctx, "/wait", ""); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want that the context ended", err)
		} else if errors.Is(err, ErrNotSent) {
			t.Errorf("got %v, want no ErrNotSent for a request that was sent", err)
		}

		synctest.Wait()
		select {
		case <-ended:
		default:
			t.Fatal("the handler does not learn that its caller left")
		}

		status, _, err := w.send(t.Context(), "/", "")
		if status != http.StatusOK || err != nil {
			t.Errorf("the next request: got %d, %v, want 200", status, err)
		}
		if w.dials != 1 {
			t.Errorf("the next request went over connection %d, want the first", w.dials)
		}
	})
}

// TestWhatWasNotSentIsSaid: only a request of which the server cannot have seen anything may be repeated.
func TestWhatWasNotSentIsSaid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		w := start(t, func(http.ResponseWriter, *http.Request) { <-release })
		defer close(release)

		sent := make(chan error, 1)
		go func() {
			_, _, err := w.send(t.Context(), "/", "")
			sent <- err
		}()
		synctest.Wait() // until the handler has it
		w.network.Reset("client", "server")
		if err := <-sent; err == nil || errors.Is(err, ErrNotSent) {
			t.Errorf("a request that was sent: got %v, want another error than ErrNotSent", err)
		}

		w.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("no route") }
		if _, _, err := w.send(t.Context(), "/", ""); !errors.Is(err, ErrNotSent) {
			t.Errorf("a host that cannot be reached: got %v, want ErrNotSent", err)
		} else if !strings.Contains(err.Error(), "no route") {
			t.Errorf("a host that cannot be reached: got %v, want the reason, no route", err)
		}
	})
}

// TestShutdownLosesNothing: while clients send, the server stops. Each request is answered or was not sent.
func TestShutdownLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Millisecond)
			fmt.Fprint(w, "done")
		})
		w.network.SetLatency(100 * time.Microsecond)
		if _, _, err := w.send(t.Context(), "/", ""); err != nil { // opens the connection
			t.Fatal(err)
		}

		var wg sync.WaitGroup
		for i := range 20 {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * 60 * time.Microsecond) // so that the stop meets calls at every stage
				for {
					_, got, err := w.send(t.Context(), "/", "")
					if errors.Is(err, ErrNotSent) {
						return
					}
					if err != nil || got != "done" {
						t.Errorf("got %q, %v, want an answer or ErrNotSent", got, err)
						return
					}
				}
			})
		}

		time.Sleep(50 * time.Millisecond)
		if err := w.server.Shutdown(t.Context()); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		wg.Wait()
	})
}

func TestFaultsOfHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		if _, _, err := w.send(t.Context(), "/", ""); !errors.Is(err, errAborted) {
			t.Errorf("got %v, want errAborted", err)
		}
		w.serve(t, http.HandlerFunc(echoing)) // a server that knows nothing of this protocol
		if _, _, err := w.send(t.Context(), "/", ""); !errors.Is(err, ErrNotSent) {
			t.Errorf("got %v, want ErrNotSent", err)
		} else if !strings.Contains(err.Error(), "not upgraded") {
			t.Errorf("got %v, want that the connection was not upgraded", err)
		}
	})
}

// FuzzDecode decodes any content, and what was encoded to the same.
func FuzzDecode(f *testing.F) {
	r := httptest.NewRequest("POST", "/v1/a?b=c", nil)
	r.Header.Set("X-Vault-Token", "t")
	f.Add(encodeRequest(nil, r, []byte("text")))
	w := &recorder{header: http.Header{"A": {"b", "c"}}}
	fmt.Fprint(w, "text")
	f.Add(w.encode(nil))

	f.Fuzz(func(t *testing.T, content []byte) {
		if resp, err := decodeResponse(string(content)); err == nil && resp.Body == nil {
			t.Error("a response without a body")
		}

		got, err := decodeRequest(string(content))
		if err != nil {
			return
		}
		text, _ := io.ReadAll(got.Body)
		again, err := decodeRequest(string(encodeRequest(nil, &got, text)))
		switch {
		case err != nil:
			t.Errorf("decoded %+v, and encoded again: %v", got, err)
		case again.Method != got.Method:
			t.Errorf("encoded again, the method is %q, want %q", again.Method, got.Method)
		case again.URL.RequestURI() != got.URL.RequestURI():
			t.Errorf("encoded again, the URI is %q, want %q", again.URL.RequestURI(), got.URL.RequestURI())
		case len(again.Header) != len(got.Header):
			t.Errorf("encoded again, the header is %v, want %v", again.Header, got.Header)
		}
	})
}

// BenchmarkCalls compares this with the standard library's connections for 64 callers.
func BenchmarkCalls(b *testing.B) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, `{"lease_duration":3600}`)
	})

	for _, name := range []string{"multiplex", "HTTP/1.1", "HTTP/2"} {
		b.Run(name, func(b *testing.B) {
			w := startOnLoopback(b, handler)
			var transport http.RoundTripper = w.Client
			if name != "multiplex" {
				server := httptest.NewUnstartedServer(handler)
				server.Config.Protocols = new(http.Protocols)
				server.Config.Protocols.SetHTTP1(true)
				server.Config.Protocols.SetUnencryptedHTTP2(true)
				server.Start()
				defer server.Close()
				w.addr = server.Listener.Addr().String()
				standard := &http.Transport{MaxIdleConnsPerHost: 64, Protocols: new(http.Protocols)}
				standard.Protocols.SetHTTP1(name == "HTTP/1.1")
				standard.Protocols.SetUnencryptedHTTP2(name == "HTTP/2")
				transport = standard
			}

			b.SetParallelism(32)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					r, _ := http.NewRequest("POST", "http://"+w.addr+"/v1/sys/leases/renew", strings.NewReader(`{"lease_id":"a"}`))
					resp, err := transport.RoundTrip(r)
					if err != nil {
						b.Error(err)
						return
					}
					_, _ = io.Copy(io.Discard, resp.Body)
					resp.Body.Close()
				}
			})
		})
	}
}

func TestShutdownDoesNotWaitForAFrozenClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, echoing)
		if _, _, err := w.send(t.Context(), "/a", "text"); err != nil {
			t.Fatal(err)
		}
		w.network.Host("client").PowerOff()
		ctx, cancel := context.WithTimeout(t.Context(), 3*closingWait)
		defer cancel()
		if err := w.server.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
}
