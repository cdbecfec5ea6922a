//go:build !race && !locktime

package fsm

// show calls fn with a view. In builds with the race detector, it also detects nested reads.
func show(fn func(*View), v *View) { fn(v) }
