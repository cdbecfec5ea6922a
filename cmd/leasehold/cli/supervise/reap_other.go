//go:build !linux

package supervise

// ReapOrphans does nothing: only in a Linux container is this program process 1.
func ReapOrphans() (stop func()) { return func() {} }
