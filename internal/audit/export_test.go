package audit

import "os"

// Sink is the destination of a device.
type Sink interface {
	Open() (last []byte, err error)
	Write(lines []byte) error
}

type testSink struct{ Sink }

func (s testSink) open() ([]byte, error) { return s.Open() }
func (s testSink) write(b []byte) error  { return s.Write(b) }
func (s testSink) reopen() error         { return nil }
func (s testSink) close() error          { return nil }

// wroteNothing is true, unless the Sink has a method WroteSome that says otherwise.
func (s testSink) wroteNothing() bool {
	partial, ok := s.Sink.(interface{ WroteSome() bool })
	return !ok || !partial.WroteSome()
}

// SetSink replaces the sink of the device at a path. It must be called before anything is recorded.
func (l *Log) SetSink(path string, s Sink) {
	for _, d := range *l.devices.Load() {
		if d.Path == path {
			d.sink = testSink{s}
		}
	}
}

// Cloak returns data as a line contains it.
func Cloak(key, text []byte) []byte {
	c := jsonHasher{hash: newHasher(key)}
	return c.append(nil, text)
}

// AppendText returns text that is not hashed as a line contains it.
func AppendText(s string) []byte { return appendText(nil, s) }

// LastLine returns the last complete line of a file.
func LastLine(f *os.File, size int64) ([]byte, bool, error) {
	return lastLine(f, size, func([]byte) bool { return true })
}

// These are limits that the tests use.
const (
	MaxQueued = maxQueued
	MaxEvents = maxEvents
)
