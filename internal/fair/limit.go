package fair

import "sync"

// Config describes a Limit. Its amounts have the unit of the resource, such as calls or bytes.
type Config struct {
	// Size is how much an account can have if it is alone.
	Size int64
	// Reserve is how much there is beyond Size for accounts that hold little. Zero means a quarter of Size, and at least 1. See also
	// NoReserve.
	Reserve int64
	// PartMayGrow protects the parts of an account from each other: a part gets no more while it returns false. held is what the part has,
	// total what its account could have at most by now, and left how much of that is not taken. If it is nil, one part may have all.
	PartMayGrow func(held, left, total int64) bool
	// Pool, unless it is nil, lowers Size and Reserve to what it has left for this limit.
	Pool *Pool
	// Keeps is how much of Size, and of Reserve, the limit has however little the pool has left. What it holds still leaves less for
	// the other limits of the pool.
	Keeps int64
}

// NoReserve is the Config.Reserve of a resource whose turns are short, and of which there is not one more to give.
const NoReserve = -1

// ProtectTargets is the Config.PartMayGrow for calls that wait for targets. The less is left, the less one target may have: the first that
// hangs gets about three eighths, and the next one about half as much.
func ProtectTargets(held, left, total int64) bool {
	// A target gets more while its fraction of the total is below the square of the fraction that is left.
	return held*total < left*left
}

// Limit divides one resource between accounts, by the rules in the package comment. It is safe for concurrent use.
type Limit struct {
	cfg Config

	mu                   sync.Mutex           // guards the fields below, and those of all accounts, parts and shares
	size, reserve        int64                // those of cfg, or less in a pool; see refit
	used                 int64                // what is taken of Size; may exceed it
	reserved             int64                // what is taken of Reserve
	reservedWithoutToken int64                // how much of that the accounts without a token hold
	accounts             map[Account]*account // those that hold something or wait
	waiting              []*account           // those that wait, in the order in which equals get their turn
}

// account is what a limit knows of one Account.
type account struct {
	name     Account
	held     int64            // what it has in all
	reserved int64            // how much of that is from the reserve
	parts    map[string]*part // those that have a share, even one that waits
	waiting  []*part          // those that wait, in the order in which equals get their turn
}

// part is what a limit knows of one Owner.
type part struct {
	account *account
	name    string
	held    int64
	shares  int       // how many shares refer to it
	waiting []*waiter // in their order of arrival
}

// New returns a limit of which nothing is taken.
func New(cfg Config) *Limit {
	switch cfg.Reserve {
	case 0:
		cfg.Reserve = max(cfg.Size/4, 1)
	case NoReserve:
		cfg.Reserve = 0
	}
	return &Limit{cfg: cfg, size: cfg.Size, reserve: cfg.Reserve, accounts: make(map[Account]*account)}
}

// Size returns Config.Size.
func (l *Limit) Size() int64 { return l.cfg.Size }

// Most returns Size and Reserve together.
func (l *Limit) Most() int64 { return l.cfg.Size + l.cfg.Reserve }

// Used returns how much all accounts hold.
func (l *Limit) Used() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used + l.reserved
}

// Usage returns how much an account holds, and how much more it can take if no other takes anything first and no request waits.
func (l *Limit) Usage(name Account) (held, room int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refit()

	a := l.accounts[name]
	if a == nil {
		a = &account{name: name}
	}
	return a.held, l.roomFor(a)
}

// TryAcquire takes an amount for owner without waiting. It returns nil if the owner cannot have it now.
func (l *Limit) TryAcquire(owner Owner, amount int64) *Share {
	l.mu.Lock()
	defer l.mu.Unlock()

	s := l.newShare(owner)
	if !l.tryGrow(s, amount) {
		l.forget(s)
		return nil
	}
	return s
}

// Empty returns a share of nothing, for an owner that learns only later how much it needs.
func (l *Limit) Empty(owner Owner) *Share {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newShare(owner)
}

// newShare returns a share of nothing, and creates its account and its part if needed.
func (l *Limit) newShare(owner Owner) *Share {
	a := l.accounts[owner.Account]
	if a == nil {
		a = &account{name: owner.Account, parts: make(map[string]*part)}
		l.accounts[a.name] = a
	}

	p := a.parts[owner.Part]
	if p == nil {
		p = &part{account: a, name: owner.Part}
		a.parts[p.name] = p
	}

	p.shares++
	return &Share{limit: l, part: p}
}

// forget undoes newShare for a share that holds nothing.
func (l *Limit) forget(s *Share) {
	p, a := s.part, s.part.account
	s.part = nil

	if p.shares--; p.shares == 0 {
		delete(a.parts, p.name)
	}
	if len(a.parts) == 0 {
		delete(l.accounts, a.name)
	}
}

// tryGrow adds an amount to a share, if the rules allow that without waiting.
func (l *Limit) tryGrow(s *Share, amount int64) bool {
	l.refit()
	if !l.mayGrow(s.part) {
		return false
	}

	// A request that cannot wait may pass those of its own account, but not those of an account that holds less.
	a, next := s.part.account, l.nextAccount()
	othersFirst := next != nil && next.held < a.held

	switch {
	case !othersFirst && l.fits(amount):
		l.charge(s, amount, 0)
	case max(amount, 1) <= l.reserveFor(a):
		l.charge(s, 0, amount)
	default:
		return false
	}
	return true
}

// mayGrow reports whether Config.PartMayGrow lets a part have more.
func (l *Limit) mayGrow(p *part) bool {
	if l.cfg.PartMayGrow == nil {
		return true
	}
	left := l.roomFor(p.account)
	return l.cfg.PartMayGrow(p.held, left, p.account.held+left)
}

// fits reports whether an amount is idle. Any amount fits while less than a quarter is taken. Otherwise one that is larger than the size
// could never be had, and a large one only when nobody else has anything.
func (l *Limit) fits(amount int64) bool {
	return l.used+amount <= l.size || 4*l.used < l.size
}

// roomFor returns how much more an account can have: what is idle, or its part of the reserve if that is more.
func (l *Limit) roomFor(a *account) int64 { return max(l.size-l.used, l.reserveFor(a)) }

// reserveFor returns how much more of the reserve an account may have.
func (l *Limit) reserveFor(a *account) int64 {
	if 2*(a.held-a.reserved) >= l.size {
		return 0
	}

	// The half is rounded up, so that the last unit can be used too.
	leftByOthers := l.reserve - (l.reserved - a.reserved)
	room := (leftByOthers+1)/2 - a.reserved

	// Anybody can act for all accounts that need no token, and could otherwise halve the reserve once for each tenant. So they have
	// a quarter of it, which they divide by the same rule.
	if a.name.needsNoToken() {
		leftByOthers = (l.reserve+3)/4 - (l.reservedWithoutToken - a.reserved)
		room = min(room, (leftByOthers+1)/2-a.reserved)
	}
	return max(room, 0)
}

// charge changes what a share holds of the size and of the reserve. The amounts may be negative.
func (l *Limit) charge(s *Share, used, reserved int64) {
	l.used += used
	l.reserved += reserved
	if l.cfg.Pool != nil {
		l.cfg.Pool.used.Add(used + reserved)
	}
	if s.part.account.name.needsNoToken() {
		l.reservedWithoutToken += reserved
	}

	s.held += used + reserved
	s.reserved += reserved
	s.part.held += used + reserved
	s.part.account.held += used + reserved
	s.part.account.reserved += reserved
}
