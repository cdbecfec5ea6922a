package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/dial"
)

// defaultTimeout is how long a caller waits for a device.
const defaultTimeout = 2 * time.Second

// Config configures a Log.
type Config struct {
	Node    string      // the name of this node in the lines
	Dir     string      // directory for the heads of the chains; "" to keep none
	Dialer  dial.Dialer // for socket devices
	Now     func() time.Time
	Awake   *awake.Clock // nil: pauses of the process are not noticed
	Log     *slog.Logger
	Timeout time.Duration // how long a device may take to write a record; 0 means two seconds

	// IsDrill, which may be nil, reports whether the cluster is a drill. Its socket devices then write to files in DrillDir, or to
	// standard output if that is "".
	IsDrill  func() bool
	DrillDir string
	// OwnFiles, which may be nil, returns the files that no new device may write to.
	OwnFiles func() OwnFiles
}

// ErrNotRecorded means that no device wrote the record.
var ErrNotRecorded = errors.New("no audit device accepted the record")

// ErrNoDevice means that no device has this name.
var ErrNoDevice = errors.New("unknown audit backend")

// Log is the audit log of one node. See the package comment.
type Log struct {
	cfg     Config
	set     sync.Mutex                // held while the set of devices changes
	devices atomic.Pointer[[]*device] // never nil
	version atomic.Uint64             // of the configuration that the devices come from
	retired []*device                 // disabled devices that still write their queue; guarded by set

	requestFailures, responseFailures atomic.Uint64

	// The pools are not global, because channels and timers must stay in the testing/synctest bubble that made them.
	records, timers sync.Pool

	events events
}

// New returns a Log without devices. Close must be called to end it.
func New(cfg Config) *Log {
	if cfg.Timeout == 0 {
		cfg.Timeout = defaultTimeout
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	l := &Log{cfg: cfg}
	l.records.New = func() any { return &record{done: make(chan error, 1), pool: &l.records} }
	l.timers.New = func() any { return time.NewTimer(cfg.Timeout) }
	l.devices.Store(new([]*device))
	l.events.open(l)
	return l
}

// Version returns the version of the last Configure.
func (l *Log) Version() uint64 { return l.version.Load() }

// Configure makes list the devices of this node: it starts new ones and stops those that are gone. version identifies the
// configuration. If a device is unusable, the first record for it fails.
func (l *Log) Configure(version uint64, list []Device) {
	l.set.Lock()
	defer l.set.Unlock()
	if version <= l.version.Load() {
		return
	}
	var next []*device
	old := *l.devices.Load()
	for _, d := range list {
		i := slices.IndexFunc(old, func(dev *device) bool { return dev.ID == d.ID && dev.diverted == l.cfg.diverts(d) })
		if i >= 0 {
			next = append(next, old[i])
			continue
		}
		next = append(next, start(d, l.cfg))
	}
	l.devices.Store(&next)
	l.version.Store(version)
	for _, dev := range old {
		if !slices.Contains(next, dev) {
			dev.stop(true)
			l.retired = append(l.retired, dev)
		}
	}
	l.retired = slices.DeleteFunc(l.retired, (*device).hasEnded)
	l.events.wakeUp()
}

// ProbeNew is Probe for a device that is about to be enabled. It also refuses the node's own files, and does not open them.
func (l *Log) ProbeNew(d Device) error {
	s, err := read(d)
	if err != nil {
		return err
	}
	if file, ok := s.sink(l.cfg).(*fileSink); ok && l.cfg.OwnFiles != nil {
		if err := l.cfg.OwnFiles().check(file.path); err != nil {
			return fmt.Errorf("file_path: %w", err)
		}
	}
	return l.Probe(d)
}

// Probe opens and closes a device, and returns why it cannot be used.
func (l *Log) Probe(d Device) error {
	s, err := read(d)
	if err != nil || l.cfg.diverts(d) {
		return err
	}
	done := make(chan error, 1)
	go func() {
		k := s.sink(l.cfg)
		if file, ok := k.(*fileSink); ok {
			done <- file.probe()
			return
		}
		_, err := k.open()
		done <- errors.Join(err, k.close())
	}()
	timer := time.NewTimer(l.cfg.Timeout)
	defer timer.Stop()
	select {
	case err = <-done:
	case <-timer.C:
		err = fmt.Errorf("%s did not open within %s", d.Type, l.cfg.Timeout)
	}
	if err != nil {
		return fmt.Errorf("sanity check failed; %w", err)
	}
	return nil
}

// Enabled reports whether there is any device.
func (l *Log) Enabled() bool { return len(*l.devices.Load()) > 0 }

// Request records a request that is about to be carried out, or that is refused for reason. After the error ErrNotRecorded the
// request must not be carried out.
func (l *Log) Request(c *Request, reason string) error {
	devices := *l.devices.Load()
	if len(devices) == 0 {
		return nil
	}
	at := l.cfg.Now()
	err := l.deliver(devices, func(ln line) []byte { return ln.request(c, reason, l.cfg.Node, at) },
		func(d *device) { d.requestFailures.Add(1) })
	if err != nil {
		l.requestFailures.Add(1)
	}
	return err
}

// Response records a response that is about to be sent. After the error ErrNotRecorded it must not be sent.
func (l *Log) Response(c *Request, resp *Response) error {
	devices := *l.devices.Load()
	if len(devices) == 0 {
		return nil
	}
	at := l.cfg.Now()
	err := l.deliver(devices, func(ln line) []byte { return ln.response(c, resp, l.cfg.Node, at) },
		func(d *device) { d.responseFailures.Add(1) })
	c.freeParts()
	if err != nil {
		l.responseFailures.Add(1)
	}
	return err
}

// sending is a record on its way to one device.
type sending struct {
	*device
	r       *record // nil if there is no result to wait for
	failing bool
}

// deliver sends a record, written by encode, to all devices, and returns nil if at least one has written it. It waits for a
// device that fails or hangs only if no other has: each attempt to reach a collector that is gone may take the whole timeout.
func (l *Log) deliver(devices []*device, encode func(line) []byte, failed func(*device)) error {
	var room [4]sending
	sent := room[:0]
	for _, d := range devices {
		r := l.records.Get().(*record)
		r.text = encode(line{d, r.text[:0]})
		if err := d.put(r); err != nil {
			failed(d)
			r.free()
			continue
		}
		sent = append(sent, sending{d, r, d.failure() != nil})
	}
	timer := l.timers.Get().(*time.Timer)
	timer.Reset(l.cfg.Timeout)
	defer l.timers.Put(timer)
	defer timer.Stop()
	timeout, taken := &writeTimeout{cfg: &l.cfg, timer: timer, watch: l.cfg.Awake.Start()}, false
	for _, failing := range [...]bool{false, true} {
		for _, to := range sent {
			if to.failing != failing {
				continue
			}
			err := errTimeout
			if !failing || !taken {
				err = to.await(to.r, timeout)
			}
			taken = taken || err == nil
			if err != nil {
				failed(to.device)
			}
		}
	}
	if !taken {
		return ErrNotRecorded
	}
	return nil
}

// await returns the result for a record.
func (d *device) await(r *record, timeout *writeTimeout) error {
	ok, err := timeout.wait(r.done)
	if !ok {
		d.stalled.Store(true)
		return errTimeout // the writer still uses the record
	}
	r.free()
	return err
}

// Hash returns the hash of text in the lines of the device at path. The error is ErrNoDevice.
func (l *Log) Hash(path, text string) (string, error) {
	for _, d := range *l.devices.Load() {
		if d.Path == path {
			return string(d.hash.append(nil, text)), nil
		}
	}
	return "", ErrNoDevice
}

// Reopen makes each device reopen its file or connection. After a rotation this creates a new file.
func (l *Log) Reopen() error {
	var errs []error
	for _, d := range *l.devices.Load() {
		if err := d.askReopen(l.cfg.Timeout); err != nil {
			errs = append(errs, fmt.Errorf("audit device %s: %w", d.Path, err))
		}
	}
	return errors.Join(errs...)
}

// Close waits until the devices, including disabled ones, have written their queues, for at most the timeout each, and ends
// them. One that hangs is an error only if no other has the records.
func (l *Log) Close() error {
	l.events.close()
	l.set.Lock()
	defer l.set.Unlock()
	devices := *l.devices.Load()
	for _, d := range devices {
		d.stop(false)
	}
	var errs []error
	recorded := false
	for i, d := range slices.Concat(devices, l.retired) {
		timer := time.NewTimer(l.cfg.Timeout)
		select {
		case <-d.ended:
			recorded = recorded || (i < len(devices) && d.fault == nil)
		case <-timer.C:
			errs = append(errs, fmt.Errorf("audit device %s hangs: its pending records are lost", d.Path))
		}
		timer.Stop()
	}
	if recorded && errs != nil {
		l.cfg.Log.Warn("an audit device was not closed", "err", errors.Join(errs...))
		return nil
	}
	return errors.Join(errs...)
}

// DeviceStats counts the records of one device.
type DeviceStats struct {
	Path, Type                                              string
	Taken, RequestFailures, ResponseFailures, EventFailures uint64 // records
}

// Stats counts the records of all current devices. RequestFailures and ResponseFailures count records that no device wrote.
// Pending is the number of events that wait for a device; Lost counts events that did not fit in the queue.
type Stats struct {
	Devices                           []DeviceStats
	RequestFailures, ResponseFailures uint64
	EventsPending                     int
	EventsLost                        uint64
}

// Stats returns the counters since the start of this node.
func (l *Log) Stats() Stats {
	s := Stats{RequestFailures: l.requestFailures.Load(), ResponseFailures: l.responseFailures.Load()}
	s.EventsPending, s.EventsLost = l.events.counts()
	for _, d := range *l.devices.Load() {
		s.Devices = append(s.Devices, DeviceStats{d.Path, d.Type, d.taken.Load(), d.requestFailures.Load(),
			d.responseFailures.Load(), d.eventFailures.Load()})
	}
	return s
}
