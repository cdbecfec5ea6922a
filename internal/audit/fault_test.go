package audit_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/fair"
)

// valve is a sink that a test can make fail or hang.
type valve struct {
	mu     sync.Mutex // guards the fields below
	fault  error
	hang   chan struct{} // nil if it does not hang
	writes [][]byte
}

func (v *valve) Open() ([]byte, error) { return nil, nil }

func (v *valve) Write(b []byte) error {
	v.mu.Lock()
	hang := v.hang
	v.mu.Unlock()
	if hang != nil {
		<-hang
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.fault == nil {
		v.writes = append(v.writes, bytes.Clone(b))
	}
	return v.fault
}

func (v *valve) set(fault error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.fault = fault
}

// block makes the sink hang until the returned function is called.
func (v *valve) block() (release func()) {
	hang := make(chan struct{})
	v.mu.Lock()
	v.hang = hang
	v.mu.Unlock()
	return func() {
		v.mu.Lock()
		v.hang = nil
		v.mu.Unlock()
		close(hang)
	}
}

func (v *valve) lines() [][]byte {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(bytes.Lines(bytes.Join(v.writes, nil)))
}

// valves creates a log with one device per path.
func valves(t *testing.T, timeout time.Duration, paths ...string) (*rig, []*valve) {
	r := newRig(t)
	r.Close()
	r.cfg.Timeout, r.cfg.Now = timeout, time.Now
	r.cfg.Dir = "" // a writer that hangs might save its head after the end of the test
	r.newLog()
	var list []audit.Device
	for _, p := range paths {
		list = append(list, audit.Device{ID: p, Path: p, Type: "file", Key: []byte(p), Options: map[string]string{"file_path": "discard"}})
	}
	r.Configure(1, list)
	sinks := make([]*valve, len(paths))
	for i, p := range paths {
		sinks[i] = new(valve)
		r.SetSink(p, sinks[i])
	}
	return r, sinks
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("never: %s", what)
		}
	}
}

// TestS26_ADeviceThatFails checks that requests fail if the only device fails, and that one working device is enough. The
// counters identify the failed device, and the server's log reports it once.
func TestS26_ADeviceThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, 20*time.Second, "a/", "b/")
		c := &audit.Request{ID: "1"}
		if err := r.Request(c, ""); err != nil {
			t.Fatal(err)
		}

		sinks[0].set(errors.New("no space"))
		if err := r.Response(c, &audit.Response{}); err != nil {
			t.Errorf("one device of two fails: %v", err)
		}

		sinks[1].set(errors.New("no space"))
		for range 3 {
			if err := r.Request(c, ""); !errors.Is(err, audit.ErrNotRecorded) {
				t.Errorf("both devices fail: %v", err)
			}
		}
		if err := r.Response(c, &audit.Response{}); !errors.Is(err, audit.ErrNotRecorded) {
			t.Errorf("both devices fail: %v", err)
		}

		s := r.Stats()
		if s.RequestFailures != 3 {
			t.Errorf("failed requests = %d, want 3", s.RequestFailures)
		}
		if s.ResponseFailures != 1 {
			t.Errorf("failed responses = %d, want 1", s.ResponseFailures)
		}
		if s.Devices[0].Taken != 1 {
			t.Errorf("records that a/ took = %d, want 1", s.Devices[0].Taken)
		}
		if s.Devices[0].ResponseFailures != 2 {
			t.Errorf("failed responses of a/ = %d, want 2", s.Devices[0].ResponseFailures)
		}
		if s.Devices[1].Taken != 2 {
			t.Errorf("records that b/ took = %d, want 2", s.Devices[1].Taken)
		}
		if s.Devices[1].RequestFailures != 3 {
			t.Errorf("failed requests of b/ = %d, want 3", s.Devices[1].RequestFailures)
		}

		sinks[1].set(nil)
		eventually(t, "the device works again", func() bool { return r.Request(c, "") == nil })
		eventually(t, "only one device is listed as failing", func() bool { return fmt.Sprint(r.Failing()) == "a/: no space" })
		if n := strings.Count(r.serverLog.String(), "is not accepting records"); n != 2 {
			t.Errorf("told %d times, want once for each device:\n%s", n, r.serverLog.String())
		}
		if !strings.Contains(r.serverLog.String(), "is accepting records again") {
			t.Errorf("not told that it works again:\n%s", r.serverLog.String())
		}

		// The failed records left no gap in the chain.
		if broken, _, err := verify("", bytes.Join(sinks[1].lines(), nil)); broken != nil || err != nil {
			t.Error(err)
		}
	})
}

// TestS26_ADeviceThatHangs checks that a hanging device delays a call by at most the timeout, and only the first call if
// another device works.
func TestS26_ADeviceThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, 50*time.Millisecond, "a/")
		release := sinks[0].block()
		c := &audit.Request{ID: "1"}
		if err := r.Request(c, ""); !errors.Is(err, audit.ErrNotRecorded) {
			t.Errorf("the only device hangs: %v", err)
		}
		if r.Failing() == nil {
			t.Error("the device that hangs is not listed as failing")
		}
		release()
		eventually(t, "the device works again", func() bool { return r.Request(c, "") == nil })

		const timeout = time.Second
		r, sinks = valves(t, timeout, "a/", "b/")
		defer sinks[0].block()()
		begin := time.Now()
		for i := range 100 {
			if err := r.Request(c, ""); err != nil {
				t.Fatalf("call %d: %v", i, err)
			}
		}
		if took := time.Since(begin); took != timeout {
			t.Errorf("100 calls took %s, want that only the first waits %s for the device that hangs", took, timeout)
		}
		s := r.Stats()
		if s.Devices[0].RequestFailures != 100 {
			t.Errorf("failed requests of the device that hangs = %d, want 100", s.Devices[0].RequestFailures)
		}
		if s.RequestFailures != 0 {
			t.Errorf("failed requests = %d, want 0", s.RequestFailures)
		}
	})
}

// TestTheQueueOfADeviceIsBounded checks that a device that hangs for long does not use up the memory.
func TestTheQueueOfADeviceIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, time.Nanosecond, "a/")
		release := sinks[0].block()
		c := &audit.Request{ID: "1"}
		const calls = 2*audit.MaxQueued + 10 // the writer may already have one batch
		for range calls {
			if err := r.Request(c, ""); err == nil {
				t.Fatal("a device that hangs took a record")
			}
		}

		release()
		eventually(t, "the device takes a new call", func() bool { // the callers of the earlier records may have timed out
			_ = r.Request(&audit.Request{ID: "2"}, "")
			return bytes.Contains(bytes.Join(sinks[0].lines(), nil), []byte(`"id":"2"`))
		})

		s := r.Stats()
		if s.RequestFailures < calls {
			t.Errorf("failed requests = %d, want at least %d", s.RequestFailures, calls)
		}
		if s.Devices[0].Taken > 2*audit.MaxQueued+100 {
			t.Errorf("the device took %d records of %d calls, want at most %d", s.Devices[0].Taken, calls, 2*audit.MaxQueued+100)
		}
	})
}

// TestATenantThatFillsTheQueueLeavesRoomForOthers holds the writer up for less than the timeout, so that only a full queue fails a call.
func TestATenantThatFillsTheQueueLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, time.Minute, "a/")
		release := sinks[0].block()
		record := func(tenant, id string, results chan<- error) {
			owner := fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: tenant}}
			results <- r.Request(&audit.Request{ID: id, Owner: owner}, "")
		}

		// The writer takes the first record, and the queue fills behind it.
		loud, quiet := make(chan error, audit.MaxQueued), make(chan error, 1)
		large := strings.Repeat("x", 1<<20)
		for range 40 {
			go record("loud/", large, loud)
			synctest.Wait()
		}
		for refused := len(loud); len(loud) == refused; synctest.Wait() {
			go record("loud/", "short", loud)
		}
		go record("quiet/", "short", quiet)
		synctest.Wait()

		release()
		if err := <-loud; err == nil {
			t.Error("the tenant that has filled the queue was not refused")
		}
		if err := <-quiet; err != nil {
			t.Errorf("the record of another tenant: %v", err)
		}
	})
}

// TestS26_EventsWaitForADevice checks that events are kept while no device accepts them, up to a limit and with an alarm.
// Later the kept events are recorded, and the number of lost ones.
func TestS26_EventsWaitForADevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, 20*time.Second, "a/")
		sinks[0].set(errors.New("no space"))

		const beyond = 100
		for i := range (audit.MaxEvents + beyond) / 4 {
			r.Record(audit.Event{Kind: audit.Revoked, LeaseID: fmt.Sprint("x", i)}, audit.Event{}, audit.Event{}, audit.Event{})
		}
		eventually(t, "an alarm", func() bool { s := r.Stats(); return s.EventsLost == beyond && s.EventsPending == audit.MaxEvents })
		if err := r.Request(&audit.Request{}, ""); !errors.Is(err, audit.ErrNotRecorded) {
			t.Errorf("a call beside it: %v", err)
		}

		sinks[0].set(nil)
		eventually(t, "all is recorded", func() bool { return r.Stats().EventsPending == 0 })
		r.Close()

		lines := sinks[0].lines()
		lost := 0
		for _, line := range lines {
			var e struct {
				Event struct {
					Kind  string
					Count int
				}
			}
			if err := json.Unmarshal(line, &e); err != nil {
				t.Fatal(err)
			}
			if e.Event.Kind == audit.Lost {
				lost += e.Event.Count
			}
		}

		if len(lines) < audit.MaxEvents+1 {
			t.Errorf("%d lines, want at least %d", len(lines), audit.MaxEvents+1)
		}
		if lost != beyond {
			t.Errorf("%d events are said to be lost, want %d", lost, beyond)
		}
		if !strings.Contains(r.serverLog.String(), "events") {
			t.Errorf("no alarm in the server's log: %s", r.serverLog.String())
		}
		if broken, _, err := verify("", bytes.Join(lines, nil)); broken != nil || err != nil {
			t.Error(err)
		}
	})
}

func TestALossIsLoggedRightAfterTheAlarmAboutQueuedEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, 20*time.Second, "a/")
		sinks[0].set(errors.New("no space"))
		r.Record(audit.Event{})
		synctest.Wait()

		r.Record(make([]audit.Event, audit.MaxEvents)...)
		r.Close()
		for _, alarm := range []string{"audit events are queued", "audit events are lost"} {
			if !strings.Contains(r.serverLog.String(), alarm) {
				t.Errorf("%q is not in the server's log: %s", alarm, r.serverLog.String())
			}
		}
	})
}

// TestDevicesComeAndGo checks that a disabled device gets no more records, and that nothing fails without devices.
func TestDevicesComeAndGo(t *testing.T) {
	r := newRig(t)
	r.call("a")
	if !r.Enabled() {
		t.Error("not enabled")
	}

	r.Configure(5, nil)
	r.Configure(4, []audit.Device{r.device()}) // an older version
	if r.Enabled() {
		t.Error("enabled by an older version of the devices")
	}
	if r.Version() != 5 {
		t.Errorf("version = %d, want 5", r.Version())
	}

	r.call("b")
	r.Record(audit.Event{Kind: audit.Revoked})
	s := r.Stats()
	if len(s.Devices) != 0 {
		t.Errorf("the devices are %+v, want none", s.Devices)
	}
	if s.EventsPending != 0 {
		t.Errorf("%d events are pending, want 0", s.EventsPending)
	}
	eventually(t, "its head is forgotten", func() bool { _, err := os.Stat(r.head()); return errors.Is(err, os.ErrNotExist) })
	if n := bytes.Count(r.read(r.file), []byte("\n")); n != 2 {
		t.Errorf("%d lines, want 2", n)
	}

	if err := r.Close(); err != nil {
		t.Error(err)
	}
	if err := r.Close(); err != nil {
		t.Errorf("a second Close: %v", err)
	}
}

func TestClosingFailsOnlyIfEveryDeviceHangs(t *testing.T) {
	for _, paths := range [][]string{{"a/"}, {"a/", "b/"}} {
		synctest.Test(t, func(t *testing.T) {
			r, sinks := valves(t, time.Second, paths...)
			defer sinks[0].block()()
			r.Record(audit.Event{Kind: audit.Lost})
			synctest.Wait()
			if err := r.Close(); (err != nil) != (len(paths) == 1) {
				t.Errorf("with %d devices: got %v", len(paths), err)
			}
		})
	}
}

// leaky is a sink whose failed writes arrive all the same, as when a connection breaks after it has delivered them.
type leaky struct{ valve }

func (l *leaky) WroteSome() bool { return true }

func (l *leaky) Write(b []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, bytes.Clone(b))
	return l.fault
}

// Two records with one number would look like a forgery to whoever verifies the log.
func TestTheNumbersOfABatchThatMayHaveArrivedAreNotUsedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := valves(t, 20*time.Second, "a/")
		sink := new(leaky)
		r.SetSink("a/", sink)

		for i, fault := range []error{nil, errors.New("broken pipe"), nil} {
			sink.set(fault)
			if err := r.Request(&audit.Request{ID: fmt.Sprint(i)}, ""); (err != nil) != (fault != nil) {
				t.Fatalf("record %d: got %v with the fault %v", i, err, fault)
			}

			// A device pauses after a failure.
			time.Sleep(time.Minute)
		}

		var numbers []int
		for _, line := range sink.lines() {
			var record struct{ Leasehold struct{ Seq int } }
			if err := json.Unmarshal(line, &record); err != nil {
				t.Fatal(err)
			}
			numbers = append(numbers, record.Leasehold.Seq)
		}
		if !slices.Equal(numbers, []int{1, 2, 3}) {
			t.Errorf("got the numbers %v in %s", numbers, sink.lines())
		}
	})
}
