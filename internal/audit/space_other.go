//go:build !linux

package audit

// checkSpace is not implemented for this system. A full disk is noticed when a write fails.
func (s *fileSink) checkSpace() error { return nil }
