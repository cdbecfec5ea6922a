package audit

import (
	"errors"
	"fmt"
	"sync/atomic"
)

// lastError is an error that a device's writer sets and others read.
type lastError struct{ atomic.Pointer[error] }

func (l *lastError) set(err error) {
	if err == nil {
		l.Store(nil)
		return
	}
	l.Store(new(err)) // a copy, so that only failures allocate
}

func (l *lastError) get() error {
	if err := l.Load(); err != nil {
		return *err
	}
	return nil
}

// Failing returns an error that names the devices whose last write failed or still hangs, nil if there are none.
func (l *Log) Failing() error { return l.deviceErrors((*device).failure) }

// failure returns the error of the device's last write, or errTimeout if that still hangs.
func (d *device) failure() error {
	if d.stalled.Load() {
		return errTimeout
	}
	return d.failing.get()
}

// Altered returns an error that names the devices whose log was found to have an altered or missing end when it was opened.
func (l *Log) Altered() error {
	return l.deviceErrors(func(d *device) error { return d.altered.get() })
}

// Files returns the paths of the files that the devices write to.
func (l *Log) Files() []string {
	var paths []string
	for _, d := range *l.devices.Load() {
		if file, ok := d.sink.(*fileSink); ok {
			paths = append(paths, file.path)
		}
	}
	return paths
}

// deviceErrors joins the errors that check returns for the devices, each with the device's path.
func (l *Log) deviceErrors(check func(*device) error) error {
	var errs []error
	for _, d := range *l.devices.Load() {
		if err := check(d); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", d.Path, err))
		}
	}
	return errors.Join(errs...)
}
