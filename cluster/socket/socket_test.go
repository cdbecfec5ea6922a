package socket_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"github.com/leasehold/leasehold/cluster/socket"
)

// pair returns both ends of a connection: a direct one, and a plain one.
func pair(t *testing.T) (net.Conn, *net.TCPConn) {
	t.Helper()
	l, err := socket.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	plain, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { plain.Close() })
	direct, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { direct.Close() })
	return direct, plain.(*net.TCPConn)
}

func TestTheContractOfAConnection(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		a, b := pair(t)
		return a, socket.Direct(b), func() { a.Close(); b.Close() }, nil
	})
}

// The forwarder repeats a request only if no byte of it was written, so the count must be exact.
func TestAnInterruptedWriteCountsWhatWasSent(t *testing.T) {
	direct, plain := pair(t)
	text := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{}).Read(text)

	first := make([]byte, 1<<20)
	read := make(chan error, 1)
	go func() {
		_, err := io.ReadFull(plain, first)
		read <- errors.Join(err, direct.SetWriteDeadline(time.Unix(1, 0)))
	}()
	if err := plain.SetReadBuffer(256 << 10); err != nil {
		t.Fatal(err)
	}

	n, err := direct.Write(text)
	if failed := <-read; failed != nil {
		t.Fatalf("read the beginning and set the deadline: %v (the write: %v)", failed, err)
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("write: got %v, want a time-out", err)
	}

	direct.Close()
	if rest, err := io.ReadAll(plain); err != nil || !bytes.Equal(append(first, rest...), text[:n]) {
		t.Errorf("got %d bytes and %v, want the first %d", len(first)+len(rest), err, n)
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	direct, plain := pair(t)
	check := func(op string, call func([]byte) (int, error), want error) {
		t.Helper()
		n, err := call(make([]byte, 1))
		if n != 0 {
			t.Errorf("%s: got %d bytes, want 0", op, n)
		}
		switch e, ok := err.(*net.OpError); {
		case !ok:
			t.Errorf("%s: got %v of type %T, want a *net.OpError", op, err, err)
		case e.Op != op:
			t.Errorf("%s: the error names the operation %q, want %q", op, e.Op, op)
		case !errors.Is(err, want):
			t.Errorf("%s: got %v, want %v", op, err, want)
		}
	}

	plain.SetLinger(0)
	plain.Close()
	check("read", direct.Read, syscall.ECONNRESET)
	check("write", direct.Write, syscall.EPIPE)
	direct.Close()
	check("read", direct.Read, net.ErrClosed)
	check("write", direct.Write, net.ErrClosed)
}
