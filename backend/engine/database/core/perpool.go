package core

import "sync"

// PerPool keeps a value for each pool until that is closed. A part of the engine keeps there what it remembers about one version of a
// connection. It is safe for concurrent use, and its zero value is ready.
type PerPool[T any] struct {
	mu     sync.Mutex // guards values
	values map[*Pool]*T
}

// Of returns the value of a pool, which begins as the zero value. The pool must be in use.
func (pp *PerPool[T]) Of(p *Pool) *T {
	pp.mu.Lock()
	defer pp.mu.Unlock()

	if value := pp.values[p]; value != nil {
		return value
	}

	if pp.values == nil {
		pp.values = map[*Pool]*T{}
	}
	pp.values[p] = new(T)
	p.atClose(func() { pp.forget(p) })
	return pp.values[p]
}

func (pp *PerPool[T]) forget(p *Pool) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	delete(pp.values, p)
}

// atClose has fn called when the pool is closed.
func (p *Pool) atClose(fn func()) {
	p.closeMu.Lock()
	defer p.closeMu.Unlock()
	p.onClose = append(p.onClose, fn)
}

// close closes the pool's server. No call may be using the pool.
func (p *Pool) close() {
	p.Server.Close()

	p.closeMu.Lock()
	pending := p.onClose
	p.onClose = nil
	p.closeMu.Unlock()

	for _, fn := range pending {
		fn()
	}
}
