package core

import "time"

const (
	// After an SQL server has refused a connection's password, LogInUnasked pauses, each time refusalGrowth times as long.
	firstRefusalPause        = 5 * time.Minute
	firstLockingRefusalPause = 30 * time.Minute // the first pause if the dialect has Traits.LocksAccounts
	maxRefusalPause          = 6 * time.Hour
	refusalGrowth            = 4

	// maxWrongPasswords is how many wrong passwords in a row LogInUnasked sends for one pool to a server that locks accounts. Five is a
	// common limit of servers.
	maxWrongPasswords = 4
)

// refusal is a series of wrong passwords for a connection's account. Any successful login of its pool ends it.
type refusal struct {
	err   error         // the error of the last attempt
	at    time.Time     // when that attempt ended
	pause time.Duration // how long after that no password is sent
	count int           // the number of refused logins in the series
}

// LogInUnasked logs in for background work, which must not get the account locked. It calls logIn with the connection's passwords until one
// is not refused. If they are wrong, later calls return the same error without a login, until a pause is over.
func (p *Pool) LogInUnasked(logIn func(password string) error) error {
	passwords, locks := p.Conn.KnownPasswords(), p.Dialect.Traits().LocksAccounts

	// At a server that locks accounts, the pause does not end by itself once maxWrongPasswords is reached.
	last, next := p.refusal.Load(), refusal{pause: firstRefusalPause}
	if last != nil {
		if time.Since(last.at) < last.pause || (locks && last.count >= maxWrongPasswords) {
			return last.err
		}
		next = refusal{pause: min(refusalGrowth*last.pause, maxRefusalPause), count: last.count}
	}

	// A server that locks accounts gets only a few wrong passwords. The first call keeps one try for later, and each later call tries one
	// password.
	if locks && last == nil {
		passwords, next.pause = passwords[:min(len(passwords), maxWrongPasswords-1)], firstLockingRefusalPause
	} else if locks {
		passwords = passwords[:1]
	}

	for _, password := range passwords {
		if next.err = logIn(password); !p.Dialect.Classify(next.err).Login {
			break
		}
		next.count++
	}

	// Only a wrong password begins a pause. Other errors leave the series as it is.
	if next.err == nil {
		p.refusal.Store(nil)
	} else if p.Dialect.Classify(next.err).WrongPassword {
		next.at = time.Now()
		p.refusal.Store(&next)
	}
	return next.err
}
