package audit_test

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/audit"
)

// pausedSink is a device during whose writes the process is paused for a minute. The timeout wakes before the write does.
type pausedSink struct{ paused *atomic.Int64 }

func (pausedSink) Open() ([]byte, error) { return nil, nil }

func (s pausedSink) Write([]byte) error {
	time.Sleep(time.Millisecond)
	s.paused.Add(int64(time.Minute))
	time.Sleep(time.Second)
	return nil
}

func TestL16_APauseIsNotTheDevicesFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var paused atomic.Int64
		l := audit.New(audit.Config{Node: "n1", Log: slog.New(slog.DiscardHandler), Timeout: time.Second,
			Now: func() time.Time { return time.Now().Add(time.Duration(paused.Load())) }})
		defer l.Close()
		l.Configure(1, []audit.Device{{ID: "a", Path: "a/", Type: "file", Key: []byte("a"), Options: map[string]string{"file_path": "discard"}}})
		l.SetSink("a/", pausedSink{&paused})
		if err := l.Request(&audit.Request{ID: "1"}, ""); err != nil {
			t.Errorf("a record during a pause: %v", err)
		}
	})
}
