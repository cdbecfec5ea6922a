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

// defaultTimeout is the default of Config.Timeout and of a socket device's option write_timeout.
const defaultTimeout = 2 * time.Second

// Config configures a Log.
type Config struct {
	Node    string      // the name of this node in the lines
	Dir     string      // directory for the heads of the chains; "" to keep none
	Dialer  dial.Dialer // connects socket devices to their collectors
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

// ErrNotRecorded means that no device is known to have written the record.
var ErrNotRecorded = errors.New("no audit device accepted the record")

// ErrNoDevice means that no device has this name.
var ErrNoDevice = errors.New("unknown audit backend")

// Log is the audit log of one node. See the package comment.
type Log struct {
	cfg     Config
	devices atomic.Pointer[[]*device] // never nil
	version atomic.Uint64             // the version of the configuration that the devices come from

	mu      sync.Mutex // guards retired, and is held while the set of devices changes
	retired []*device  // stopped devices that may still be writing their queue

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

// Version returns the version of the current configuration.
func (l *Log) Version() uint64 { return l.version.Load() }

// Configure makes list the devices of this node: it starts new ones and stops those that are gone. It does nothing unless version is higher
// than the current one. If a device is unusable, the first record for it fails.
func (l *Log) Configure(version uint64, list []Device) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if version <= l.version.Load() {
		return
	}

	old := *l.devices.Load()
	var next []*device
	for _, d := range list {
		next = append(next, l.keepOrStart(d, old))
	}
	l.devices.Store(&next)
	l.version.Store(version)

	// The old devices stop only now, so that new records go to the new ones.
	for _, dev := range old {
		if !slices.Contains(next, dev) {
			dev.stop(true)
			l.retired = append(l.retired, dev)
		}
	}
	l.retired = slices.DeleteFunc(l.retired, (*device).hasEnded)

	l.events.wakeUp()
}

// keepOrStart returns the one of the running devices that d configures, or starts one. A device is started again if a drill now
// diverts it, or no longer does.
func (l *Log) keepOrStart(d Device, running []*device) *device {
	for _, dev := range running {
		if dev.ID == d.ID && dev.diverted == l.cfg.diverts(d) {
			return dev
		}
	}
	return startDevice(d, l.cfg)
}

// ProbeNew is Probe for a device that is about to be enabled. It also refuses the node's own files, and does not open them.
func (l *Log) ProbeNew(d Device) error {
	s, err := parseSettings(d)
	if err != nil {
		return err
	}

	file, isFile := s.newSink(l.cfg).(*fileSink)
	if isFile && l.cfg.OwnFiles != nil {
		own := l.cfg.OwnFiles()
		if err := own.check(file.path); err != nil {
			return fmt.Errorf("file_path: %w", err)
		}
	}
	return l.Probe(d)
}

// Probe opens and closes a device, and returns why it cannot be used. It does not open a device that a drill diverts.
func (l *Log) Probe(d Device) error {
	s, err := parseSettings(d)
	if err != nil {
		return err
	}
	if l.cfg.diverts(d) {
		return nil
	}

	// Opening can hang, so it has a goroutine of its own, which is left behind after the timeout.
	done := make(chan error, 1)
	go func() { done <- probeSink(s.newSink(l.cfg)) }()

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

// probeSink opens and closes a sink.
func probeSink(s sink) error {
	if file, ok := s.(*fileSink); ok {
		return file.probe()
	}
	_, err := s.open()
	return errors.Join(err, s.close())
}

// Enabled reports whether there is any device.
func (l *Log) Enabled() bool { return len(*l.devices.Load()) > 0 }

// Hash returns the hash of text in the lines of the device at path, or ErrNoDevice if there is no such device.
func (l *Log) Hash(path, text string) (string, error) {
	for _, d := range *l.devices.Load() {
		if d.Path == path {
			return string(d.hash.append(nil, text)), nil
		}
	}
	return "", ErrNoDevice
}

// Reopen makes each device reopen its file or connection, or open it if it is not open. After a rotation this creates a new file.
func (l *Log) Reopen() error {
	var errs []error
	for _, d := range *l.devices.Load() {
		if err := d.askReopen(l.cfg.Timeout); err != nil {
			errs = append(errs, fmt.Errorf("audit device %s: %w", d.Path, err))
		}
	}
	return errors.Join(errs...)
}

// Close waits until the devices, including disabled ones, have written their queues, for at most the timeout each, and ends them. One that
// hangs is an error only if no other enabled device works.
func (l *Log) Close() error {
	l.events.close()

	l.mu.Lock()
	defer l.mu.Unlock()
	devices := *l.devices.Load()
	for _, d := range devices {
		d.stop(false)
	}

	// Only a device that is still enabled counts as having the records. Its fault may be read once its writer has ended.
	var errs []error
	recorded := false
	for _, d := range devices {
		if err := d.awaitEnd(l.cfg.Timeout); err != nil {
			errs = append(errs, err)
		} else if d.fault == nil {
			recorded = true
		}
	}
	for _, d := range l.retired {
		if err := d.awaitEnd(l.cfg.Timeout); err != nil {
			errs = append(errs, err)
		}
	}

	err := errors.Join(errs...)
	if err != nil && recorded {
		l.cfg.Log.Warn("an audit device was not closed", "err", err)
		return nil
	}
	return err
}

// DeviceStats counts the records of one device.
type DeviceStats struct {
	Path, Type                                              string
	Taken, RequestFailures, ResponseFailures, EventFailures uint64 // numbers of records
}

// Stats counts the records of all current devices. RequestFailures and ResponseFailures count records that no device accepted.
// EventsPending is the number of events that wait for a device; EventsLost counts events that did not fit in the queue.
type Stats struct {
	Devices                           []DeviceStats
	RequestFailures, ResponseFailures uint64
	EventsPending                     int
	EventsLost                        uint64
}

// Stats returns the counters. Those of a device begin when it is started on this node.
func (l *Log) Stats() Stats {
	stats := Stats{RequestFailures: l.requestFailures.Load(), ResponseFailures: l.responseFailures.Load()}
	stats.EventsPending, stats.EventsLost = l.events.counts()

	for _, d := range *l.devices.Load() {
		stats.Devices = append(stats.Devices, DeviceStats{
			Path:             d.Path,
			Type:             d.Type,
			Taken:            d.taken.Load(),
			RequestFailures:  d.requestFailures.Load(),
			ResponseFailures: d.responseFailures.Load(),
			EventFailures:    d.eventFailures.Load(),
		})
	}
	return stats
}
