package fair

// Share is what one request holds of a Limit. It is safe for concurrent use.
type Share struct {
	limit    *Limit
	part     *part // nil once it is released
	held     int64
	reserved int64 // how much of held is from the reserve
}

// TryGrow adds an amount without waiting, and reports whether that was possible. It is not after Release.
func (s *Share) TryGrow(amount int64) bool {
	s.limit.mu.Lock()
	defer s.limit.mu.Unlock()
	return s.part != nil && s.limit.tryGrow(s, amount)
}

// Adjust adds an amount, which may be negative, even if that exceeds the limit. It is for correcting an estimate when the resource is in
// use already. It does nothing after Release.
func (s *Share) Adjust(amount int64) {
	l := s.limit
	l.mu.Lock()
	defer l.mu.Unlock()

	switch {
	case s.part == nil:
	case amount >= 0:
		l.charge(s, amount, 0)
	default:
		l.giveBack(s, min(-amount, s.held))
	}
}

// Held returns how much the share holds. A nil share holds nothing.
func (s *Share) Held() int64 {
	if s == nil {
		return 0
	}

	s.limit.mu.Lock()
	defer s.limit.mu.Unlock()
	return s.held
}

// Release gives all of the share back. It may be called again, and for a nil share.
func (s *Share) Release() {
	if s == nil {
		return
	}

	l := s.limit
	l.mu.Lock()
	defer l.mu.Unlock()

	if s.part != nil {
		l.giveBack(s, s.held)
		l.forget(s)
	}
}

// giveBack takes an amount from a share, first of what it has from the reserve, and lets waiting requests have it.
func (l *Limit) giveBack(s *Share, amount int64) {
	reserved := min(amount, s.reserved)
	l.charge(s, reserved-amount, -reserved)
	l.serve()
}
