package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"time"

	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/dial"
)

// sink is the destination of a device's lines. Only one goroutine calls its methods.
type sink interface {
	// open opens the sink, also again after an error. It returns the last complete line of this node in it, if the sink can
	// be read.
	open() (last []byte, err error)
	// write writes complete lines: either all of them or, as far as it can ensure that, none.
	write(lines []byte) error
	// reopen closes a file that may have been moved away and opens the path again.
	reopen() error
	close() error
	// wroteNothing reports whether the lines of a failed write are certainly absent, so that their numbers can be used
	// again.
	wroteNothing() bool
}

// newSink returns the sink for these settings, without opening it.
func (s settings) newSink(cfg Config) sink {
	switch {
	case s.address != "":
		return &socketSink{dialer: cfg.Dialer, network: s.network, address: s.address, timeout: s.timeout, awake: cfg.Awake}
	case s.path == toStdout:
		return &streamSink{os.Stdout}
	case s.path == toDiscard:
		return &streamSink{io.Discard}
	}
	return &fileSink{node: cfg.Node, path: s.path, mode: s.mode, keepMode: s.keepMode}
}

// fileSink appends to a regular file. Several nodes of one machine may share it.
type fileSink struct {
	node          string
	path          string
	mode          fs.FileMode
	keepMode      bool
	f             *os.File
	torn          bool // the file ends in an incomplete line
	partlyWritten bool // the last write failed and left a part of its lines
}

func (s *fileSink) open() ([]byte, error) {
	if err := s.openFile(); err != nil {
		return nil, s.openError(err)
	}
	info, err := s.f.Stat()
	if err != nil {
		return nil, err
	}

	last, torn, err := lastLine(s.f, info.Size(), s.isOwnLine)
	s.torn = torn
	return last, err
}

func (s *fileSink) openError(cause error) error {
	return fmt.Errorf("unable to open %q for writing: %w", s.path, cause)
}

// probe opens and closes the file, and leaves the mode of an existing one: another member on the same machine may still refuse the device
// because the file is one of its own.
func (s *fileSink) probe() error {
	err := s.openForProbe()
	return errors.Join(err, s.close())
}

// openForProbe opens the file without changing its mode, and checks that it can grow and that its mode could be set.
func (s *fileSink) openForProbe() error {
	before, err := os.Stat(s.path)
	wouldChangeMode := err == nil && s.wouldChangeMode(before)

	s.keepMode = true
	if _, err := s.open(); err != nil {
		return err
	}
	if err := s.checkSpace(); err != nil {
		return err
	}

	// Only the file's owner may set its mode, even to the present one.
	if wouldChangeMode {
		if err := s.f.Chmod(before.Mode()); err != nil {
			return s.openError(err)
		}
	}
	return nil
}

// wouldChangeMode reports whether opening a file changes its permissions.
func (s *fileSink) wouldChangeMode(info fs.FileInfo) bool {
	return !s.keepMode && info.Mode().Perm() != s.mode
}

// isOwnLine reports whether a line may belong to this node. An unreadable line may.
func (s *fileSink) isOwnLine(line []byte) bool {
	p, err := placeOf(line)
	return err != nil || p.Node == s.node
}

// openFile opens the file. It refuses pipes and devices, which could block the writer for ever and cannot be read again.
func (s *fileSink) openFile() error {
	_ = s.close()

	info, err := os.Stat(s.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	exists := err == nil
	if exists && !info.Mode().IsRegular() {
		return errors.New("it is not a regular file: give a file, \"stdout\" or \"discard\"")
	}

	f, err := os.OpenFile(s.path, os.O_CREATE|os.O_APPEND|os.O_RDWR, s.mode)
	if err != nil {
		return err
	}
	if err := s.applyMode(f); err != nil {
		return errors.Join(err, f.Close())
	}

	s.f = f
	s.torn = false
	return nil
}

// applyMode gives an open file the configured permissions, unless it is to keep its own.
func (s *fileSink) applyMode(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !s.wouldChangeMode(info) {
		return nil
	}
	return f.Chmod(s.mode)
}

func (s *fileSink) write(lines []byte) error {
	// An incomplete line is ended first, so that it does not spoil the next record.
	if s.torn {
		lines = append([]byte{'\n'}, lines...)
	}

	n, err := s.f.Write(lines)
	s.partlyWritten = false
	if err == nil {
		s.torn = false
		return nil
	}

	// On a full disk a part may have been written. It is removed, since a partial line must not be taken for a record.
	if n > 0 {
		removed := s.removeWritten(lines[:n])
		if !removed {
			s.partlyWritten = true
			s.torn = true
		}
	}
	return err
}

// removeWritten removes text from the end of the file if it is still there: other processes may also write to the file or
// truncate it. It reports whether it has.
func (s *fileSink) removeWritten(text []byte) bool {
	info, err := s.f.Stat()
	if err != nil {
		return false
	}
	start := info.Size() - int64(len(text))
	if start < 0 {
		return false
	}

	found := make([]byte, len(text))
	_, err = s.f.ReadAt(found, start)
	if err != nil || !bytes.Equal(found, text) {
		return false
	}
	return s.f.Truncate(start) == nil
}

// wasDeleted reports whether the open file is gone. One that was only renamed is not.
func (s *fileSink) wasDeleted() bool {
	info, err := s.f.Stat()
	if err != nil || !hasNoName(info) {
		return false
	}

	// Some file systems do not count links, so the path must have lost the file too.
	atPath, err := os.Stat(s.path)
	return err != nil || !os.SameFile(info, atPath)
}

func (s *fileSink) reopen() error {
	_, err := s.open()
	return err
}

func (s *fileSink) close() error {
	if s.f == nil {
		return nil
	}
	f := s.f
	s.f = nil
	return f.Close()
}

func (s *fileSink) wroteNothing() bool { return !s.partlyWritten }

// streamSink writes to a stream that is always open.
type streamSink struct{ w io.Writer }

func (s *streamSink) open() ([]byte, error) { return nil, nil }

func (s *streamSink) write(lines []byte) error {
	_, err := s.w.Write(lines)
	return err
}

func (s *streamSink) reopen() error      { return nil }
func (s *streamSink) close() error       { return nil }
func (s *streamSink) wroteNothing() bool { return false }

// maxDatagram is the maximum size of a datagram, in bytes.
const maxDatagram = 65507

// socketSink sends lines to a collector.
type socketSink struct {
	dialer           dial.Dialer
	network, address string
	timeout          time.Duration
	awake            *awake.Clock
	conn             net.Conn
}

func (s *socketSink) open() ([]byte, error) {
	_ = s.close()
	return nil, s.repeatAfterPause(s.connect)
}

func (s *socketSink) connect() error {
	options := dial.Options{Timeout: s.timeout}
	conn, err := s.dialer.Dial(context.Background(), s.network, s.address, options)
	if err != nil {
		return err
	}
	s.conn = conn
	return nil
}

// repeatAfterPause tries once more if the first attempt has failed and the process was paused for most of it.
func (s *socketSink) repeatAfterPause(attempt func() error) error {
	watch := s.awake.Start()
	err := attempt()
	if err != nil && watch.MostlyPaused() {
		return attempt()
	}
	return err
}

// send writes data within the timeout. After a pause it continues with the rest, so that no line is cut or sent twice.
func (s *socketSink) send(data []byte) error {
	return s.repeatAfterPause(func() error {
		deadline := time.Now().Add(s.timeout)
		if err := s.conn.SetWriteDeadline(deadline); err != nil {
			return err
		}

		n, err := s.conn.Write(data)
		data = data[n:]
		return err
	})
}

func (s *socketSink) write(lines []byte) error {
	if s.network != "udp" {
		return s.send(lines)
	}

	// Each line is a datagram of its own.
	for line := range bytes.Lines(lines) {
		if err := s.send(line); err != nil {
			return err
		}
	}
	return nil
}

func (s *socketSink) reopen() error {
	_, err := s.open()
	return err
}

func (s *socketSink) close() error {
	if s.conn == nil {
		return nil
	}
	conn := s.conn
	s.conn = nil
	return conn.Close()
}

func (s *socketSink) wroteNothing() bool { return false }
