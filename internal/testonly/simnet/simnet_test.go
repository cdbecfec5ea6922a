package simnet_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// world is a network on which the host "client" has a connection to the host "server".
type world struct {
	*simnet.Network
	t              *testing.T
	listener       net.Listener
	client, server net.Conn
}

const serverAddr = "api.test:8200"

func inWorld(t *testing.T, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{Network: simnet.New(1), t: t}
		w.listener = must(w.Host("server").Listen(serverAddr))
		w.client = must(w.dial(serverAddr))
		w.server = must(w.listener.Accept())
		test(t, w)
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// dial connects from the client, and gives up after a minute.
func (w *world) dial(addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	return w.Host("client").Dial(ctx, addr)
}

// read reads one byte, and gives up after a minute.
func read(c net.Conn) error {
	c.SetReadDeadline(time.Now().Add(time.Minute))
	_, err := c.Read(make([]byte, 1))
	return err
}

func write(c net.Conn) error {
	_, err := io.WriteString(c, "x")
	return err
}

func wantErr(t *testing.T, what string, got, want error) {
	t.Helper()
	if _, ok := got.(*net.OpError); !ok || !errors.Is(got, want) {
		t.Errorf("%s: got %v, want a *net.OpError with %v", what, got, want)
	}
}

func TestAddresses(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		server := w.Host("server")
		if got, want := w.client.RemoteAddr().(*net.TCPAddr).AddrPort(), netip.AddrPortFrom(server.IP(), 8200); got != want {
			t.Errorf("the server is at %v, want %v", got, want)
		}
		if got, want := w.server.RemoteAddr().(*net.TCPAddr).AddrPort().Addr(), w.Host("client").IP(); got != want {
			t.Errorf("the client is at %v, want %v", got, want)
		}

		for _, addr := range []string{":0", "0.0.0.0:0", "localhost:0", "192.0.2.1:0", "[2001:db8::1]:0"} {
			if _, err := w.dial(must(server.Listen(addr)).Addr().String()); err != nil {
				t.Errorf("listening on %s: %v", addr, err)
			}
		}

		_, err := server.Listen("server:8200")
		wantErr(t, "a second listener", err, syscall.EADDRINUSE)
		_, err = w.dial("server:1")
		wantErr(t, "a closed port", err, syscall.ECONNREFUSED)

		_, err = w.dial("other.test:8200")
		if e, ok := errors.AsType[*net.DNSError](err); !ok || !e.IsNotFound {
			t.Errorf("an unknown name: got %v, want it not to be found", err)
		}
		w.SetName("other.test", server.IP())
		if _, err := w.dial("other.test:8200"); err != nil {
			t.Errorf("after SetName: %v", err)
		}
	})
}

func TestAStreamKeepsItsOrderOnABadLink(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.SetQuality("client", "server", simnet.Quality{Jitter: 10 * time.Millisecond, Loss: 0.5})
		const sent = "abcdefghijklmnopqrstuvwxyz"
		start := time.Now()
		for _, letter := range []byte(sent) {
			must(w.client.Write([]byte{letter}))
		}
		w.client.Close()
		got := string(must(io.ReadAll(w.server)))
		took := time.Since(start)
		if got != sent {
			t.Errorf("got %q, want %q", got, sent)
		}
		if took < 200*time.Millisecond {
			t.Errorf("it took %v, want at least the 200ms of a retransmission", took)
		}
	})
}

func TestLatencyAndDelayAddUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.SetLatency(time.Millisecond)
		w.Delay("client", "server", time.Second)
		start := time.Now()
		err := errors.Join(write(w.client), read(w.server), write(w.server), read(w.client))
		switch took, want := time.Since(start), 1002*time.Millisecond; {
		case err != nil:
			t.Errorf("a round trip: %v", err)
		case took != want:
			t.Errorf("a round trip took %v, want %v", took, want)
		}
	})
}

func TestACutHoldsBackOneDirection(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.Cut("client", "server")
		if err := errors.Join(write(w.client), write(w.server), read(w.client)); err != nil {
			t.Errorf("the other direction: %v", err)
		}
		wantErr(t, "read", read(w.server), os.ErrDeadlineExceeded)
		if _, err := w.dial(serverAddr); !os.IsTimeout(err) {
			t.Errorf("dial: got %v, want a timeout", err)
		}
		time.AfterFunc(time.Second, func() { w.Restore("client", "server") })
		if err := read(w.server); err != nil {
			t.Errorf("after the cut: %v", err)
		}
	})
}

func TestClosing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.client.(interface{ CloseWrite() error }).CloseWrite()
		if err := read(w.server); err != io.EOF {
			t.Errorf("after CloseWrite: got %v, want EOF", err)
		}
		if err := errors.Join(write(w.server), read(w.client)); err != nil {
			t.Errorf("the other direction: %v", err)
		}
		time.AfterFunc(time.Second, func() { w.client.Close() })
		wantErr(t, "a read that waits", read(w.client), net.ErrClosed)
		if err := write(w.server); err != nil {
			t.Errorf("the first write to a closed end: %v", err)
		}
		wantErr(t, "the second write", write(w.server), syscall.EPIPE)

		waiting := must(w.dial(serverAddr))
		w.listener.Close()
		_, err := w.listener.Accept()
		wantErr(t, "accept", err, net.ErrClosed)
		if err := read(waiting); err != io.EOF {
			t.Errorf("a connection that was never accepted: got %v, want EOF", err)
		}
	})
}

func TestReset(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.Reset("server", "client")
		wantErr(t, "client", read(w.client), syscall.ECONNRESET)
		wantErr(t, "server", write(w.server), syscall.ECONNRESET)
	})
}

func TestAKilledHostIsNoticedAtOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		dead := w.Host("server")
		dead.Kill()
		wantErr(t, "read", read(w.client), syscall.ECONNRESET)
		_, err := w.dial(serverAddr)
		wantErr(t, "dial", err, syscall.ECONNREFUSED)
		must(w.Host("server").Listen(serverAddr))
		must(w.dial(serverAddr))
		_, err = dead.Dial(t.Context(), serverAddr)
		wantErr(t, "dial from the dead host", err, syscall.ENETDOWN)
	})
}

func TestAPowerCutIsNoticedWhenTheHostIsBack(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.Host("server").PowerOff()
		w.server.Close()
		wantErr(t, "read", read(w.client), os.ErrDeadlineExceeded)
		_, err := w.dial(serverAddr)
		wantErr(t, "dial", err, context.DeadlineExceeded)
		w.Host("server")
		wantErr(t, "read when it is back", read(w.client), syscall.ECONNRESET)
	})
}

func TestDatagramsAreLostInACut(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		from, to := must(w.Host("client").ListenPacket(":0")), must(w.Host("server").ListenPacket(serverAddr))
		w.Cut("client", "server")
		from.Send(to.Addr(), []byte("lost"))
		w.Heal()
		from.Send(to.Addr(), []byte("second"))
		got := <-to.Received()
		if string(got.Data) != "second" {
			t.Errorf("got the datagram %q, want the second", got.Data)
		}
		if got.From != from.Addr() {
			t.Errorf("the datagram is from %v, want %v", got.From, from.Addr())
		}
		synctest.Wait()
		to.Close()
		if got, open := <-to.Received(); open {
			t.Errorf("got %q, want no more", got.Data)
		}
	})
}

func TestHTTPInVirtualTime(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Hour)
			io.WriteString(w, "late")
		})}
		go server.Serve(w.listener)
		defer server.Close()
		client := http.Client{Transport: &http.Transport{DialContext: w.Host("client").DialContext}}
		start := time.Now()
		resp := must(client.Get("http://" + serverAddr))
		defer resp.Body.Close()
		got := string(must(io.ReadAll(resp.Body)))
		if got != "late" {
			t.Errorf("got %q, want \"late\"", got)
		}
		if time.Since(start) != time.Hour {
			t.Errorf("the response took %v, want an hour", time.Since(start))
		}
	})
}
