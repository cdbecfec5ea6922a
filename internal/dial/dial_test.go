package dial_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/leasehold/leasehold/internal/dial"
)

// The name server alternates between two addresses of this machine. A check with a query of its own would see one of them, and the
// socket would connect to the other (T16, calls to internal addresses).
func TestT16_SystemConnectsToTheAddressThatWasChecked(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	allowed := netip.MustParseAddrPort(listener.Addr().String())
	errForbidden := errors.New("forbidden")
	opts := dial.Options{Check: func(addr netip.AddrPort) error {
		if addr != allowed {
			return errForbidden
		}
		return nil
	}}
	dialer := dial.SystemWith(alternating(t, [4]byte{127, 0, 0, 1}, [4]byte{127, 0, 0, 2}))

	for i, want := range []error{nil, errForbidden, nil, errForbidden} {
		conn, err := dialer.Dial(t.Context(), "tcp4", fmt.Sprint("service.test.:", allowed.Port()), opts)
		if !errors.Is(err, want) {
			t.Fatalf("call %d: got %v, want %v", i+1, err, want)
		}
		if err == nil {
			conn.Close()
		}
	}
}

// alternating returns a resolver that answers questions for IPv4 addresses with each address in turn.
func alternating(t *testing.T, addrs ...[4]byte) *net.Resolver {
	var asked atomic.Int64
	var answering sync.WaitGroup
	t.Cleanup(answering.Wait)
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		answering.Go(func() {
			defer far.Close()
			answer(far, func() [4]byte { return addrs[int(asked.Add(1)-1)%len(addrs)] })
		})
		return near, nil
	}}
}

// answer answers one question as a name server does over TCP, where the length precedes each message.
func answer(conn net.Conn, next func() [4]byte) {
	var size [2]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return
	}
	query := make([]byte, binary.BigEndian.Uint16(size[:]))
	if _, err := io.ReadFull(conn, query); err != nil {
		return
	}

	var msg dnsmessage.Message
	if msg.Unpack(query) != nil {
		return
	}

	msg.Response, msg.Authoritative, msg.Additionals = true, true, nil
	for _, q := range msg.Questions {
		if q.Type == dnsmessage.TypeA {
			msg.Answers = append(msg.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 1},
				Body:   &dnsmessage.AResource{A: next()},
			})
		}
	}

	if out, err := msg.Pack(); err == nil {
		_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(out))), out...))
	}
}
