package audit_test

import (
	"context"
	"log/slog"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
)

// lateCollector is a dialer and its connection. The first call of one kind times out, just after the caller's wait for the device.
type lateCollector struct {
	dial.Dialer
	net.Conn
	late     string // "dial" or "write"
	received []byte
}

func (c *lateCollector) timesOut(call string) bool {
	if c.late != call {
		return false
	}
	c.late = ""
	time.Sleep(2*time.Second + time.Millisecond)
	return true
}

func (c *lateCollector) Dial(context.Context, string, string, dial.Options) (net.Conn, error) {
	if c.timesOut("dial") {
		return nil, os.ErrDeadlineExceeded
	}
	return c, nil
}

func (c *lateCollector) Write(p []byte) (n int, err error) {
	if c.timesOut("write") {
		p, err = p[:len(p)/2], os.ErrDeadlineExceeded
	}
	c.received = append(c.received, p...)
	return len(p), err
}

func (*lateCollector) SetWriteDeadline(time.Time) error { return nil }
func (*lateCollector) Close() error                     { return nil }

func TestL16_APauseIsNotTheDevicesFault(t *testing.T) {
	for _, late := range []string{"dial", "write"} {
		for _, paused := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				collector := &lateCollector{late: late}
				l := audit.New(audit.Config{Node: "n1", Log: slog.New(slog.DiscardHandler), Dialer: collector, Now: time.Now,
					Awake: awaketest.Clock(paused)})
				defer l.Close()
				l.Configure(1, socketDevice("tcp", "collector.test:9090"))

				err := l.Request(&audit.Request{ID: "1"}, "")
				time.Sleep(time.Second)
				problem := l.Failing()
				if (err == nil) != paused {
					t.Fatalf("%s, paused %v: got the error %v, want one only without a pause", late, paused, err)
				}
				if (problem == nil) != paused {
					t.Fatalf("%s, paused %v: got the problem %v, want one only without a pause", late, paused, problem)
				}

				if !paused {
					return
				}
				if broken, _, err := verify("", collector.received); broken != nil || err != nil {
					t.Errorf("%s: the collector got %q: %v, %v", late, collector.received, broken, err)
				}
			})
		}
	}
}
