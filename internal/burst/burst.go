// Package burst tells whether events come so fast that it pays to wait for more, and to handle them together.
//
// The cheapest wait is to yield to the goroutines that are ready. But one of those may hash a password, and keep the processor for 10 ms.
// So only an event in a burst takes that risk.
package burst

import "time"

// A burst is at least size events within a window.
const (
	size   = 16
	window = 10 * time.Millisecond
)

// Meter notices bursts. The zero value is ready to use. It is not safe for concurrent use.
type Meter struct {
	begun         time.Time // when the present window began
	count, before int       // the events in that window, and in the one just before it
}

// Add counts events that happen now, and reports whether they are part of a burst.
func (m *Meter) Add(events int) bool {
	switch now := time.Now(); {
	case now.Sub(m.begun) >= 2*window:
		m.begun, m.count, m.before = now, 0, 0
	case now.Sub(m.begun) >= window:
		m.begun, m.count, m.before = m.begun.Add(window), 0, m.count
	}

	m.count += events
	return max(m.count, m.before) >= size
}
