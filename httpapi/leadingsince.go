package httpapi

import (
	"sync"
	"time"
)

// leadingSince records when this node became the leader.
type leadingSince struct {
	mu   sync.Mutex // guards the fields below
	term uint64     // the last term in which it was seen to lead
	at   time.Time  // when that was first seen
}

// in returns when the leadership of term was first noticed. For a new term, that is now.
func (l *leadingSince) in(term uint64, now time.Time) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term != term {
		l.term, l.at = term, now
	}
	return l.at
}
