package audit_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// TestSocket checks that records reach a collector, that a closed connection is a failure, and that a collector is used
// again when it is back.
func TestSocket(t *testing.T) {
	t.Run("tcp", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			const addr = "collector.test:9090"
			network := simnet.New(1)
			testStream(t, dialtest.Simulated(network, "n1"), "tcp", addr, network.Host("collector").Listen)
		})
	})
	t.Run("unix", func(t *testing.T) {
		listen := func(addr string) (net.Listener, error) { return net.Listen("unix", addr) }
		testStream(t, dialtest.New(t), "unix", filepath.Join(t.TempDir(), "s"), listen)
	})
	t.Run("udp", testDatagrams)
}

func socketDevice(network, addr string) []audit.Device {
	options := map[string]string{"address": addr, "socket_type": network, "write_timeout": "1m"}
	return []audit.Device{{ID: "u9", Path: "s/", Type: "socket", Options: options}}
}

func testStream(t *testing.T, dialer dial.Dialer, network, addr string, listen func(string) (net.Listener, error)) {
	l, err := listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	got := make(chan []byte, 16)
	stop := collect(l, got)

	r := newRig(t)
	r.Close()
	r.cfg.Now, r.cfg.Dialer = time.Now, dialer
	r.newLog()
	r.Configure(1, socketDevice(network, addr))

	r.call("a")
	first := append(<-got, <-got...)
	if broken, _, err := verify("", first); broken != nil || err != nil {
		t.Error(err)
	}

	stop()
	eventually(t, "a failure", func() bool { return r.Request(&audit.Request{}, "") != nil })

	if l, err = listen(addr); err != nil {
		t.Fatal(err)
	}
	defer collect(l, got)()
	eventually(t, "the collector is used again", func() bool { return r.Request(&audit.Request{}, "") == nil })
	<-got
}

// collect sends each line of each connection to got until stop is called.
func collect(l net.Listener, got chan<- []byte) (stop func()) {
	var mu sync.Mutex
	var conns []net.Conn
	var wg sync.WaitGroup

	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			conns = append(conns, conn)
			mu.Unlock()

			wg.Go(func() {
				text := make([]byte, 64<<10)
				var rest []byte
				for {
					n, err := conn.Read(text)
					rest = append(rest, text[:n]...)
					for i := bytes.IndexByte(rest, '\n'); i >= 0; i = bytes.IndexByte(rest, '\n') {
						select {
						case got <- bytes.Clone(rest[:i+1]):
						default: // the test no longer reads
						}
						rest = rest[i+1:]
					}
					if err != nil {
						return
					}
				}
			})
		}
	})

	return func() {
		l.Close()
		mu.Lock()
		for _, conn := range conns {
			conn.Close()
		}
		mu.Unlock()
		wg.Wait()
	}
}

// testDatagrams checks that each record is sent as one datagram.
func testDatagrams(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	r := newRig(t)
	r.Configure(2, socketDevice("udp", conn.LocalAddr().String()))

	r.call("a")
	for range 2 {
		text := make([]byte, 64<<10)
		n, _, err := conn.ReadFrom(text)
		switch {
		case err != nil:
			t.Errorf("read a datagram: %v", err)
		case !json.Valid(text[:n]):
			t.Errorf("the datagram is not JSON: %s", text[:n])
		case text[n-1] != '\n':
			t.Errorf("the datagram does not end with a newline: %s", text[:n])
		}
	}

	large := &audit.Request{Path: strings.Repeat("x", 70_000)}
	switch err := r.Request(large, ""); {
	case !errors.Is(err, audit.ErrNotRecorded):
		t.Errorf("a record that fits in no datagram: got %v, want %v", err, audit.ErrNotRecorded)
	case !strings.Contains(r.serverLog.String(), "use tcp"):
		t.Errorf("the node's log lacks the advice to use tcp:\n%s", r.serverLog.String())
	}
	if err := errors.Join(r.Failing(), r.Request(&audit.Request{ID: "next"}, "")); err != nil {
		t.Errorf("that record has failed the device, or the next call: %v", err)
	}
}
