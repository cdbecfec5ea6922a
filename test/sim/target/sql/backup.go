package sql

import (
	"cmp"
	"sync"
	"time"
)

// changeWait is how long a change waits for a backup on each flavour, unless its request says otherwise.
var changeWait = [...]time.Duration{Postgres: postgresTimeout, MySQL: 25 * time.Second}

// LockForBackup makes changes to accounts wait, until unlock is called or the server stops. Logins, reads and kills still work.
// It returns nil if the server is stopped or locked already.
func (m *Model) LockForBackup() (unlock func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.process
	if p == nil || p.backup != nil {
		return nil
	}

	p.backup = make(chan struct{})
	return sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		close(p.backup)
		p.backup = nil
	})
}

// awaitBackup makes a request that changes accounts wait for a running backup, and reports whether it may go on.
func (m *Model) awaitBackup(c *client, r *request) bool {
	m.mu.Lock()
	ended := c.process.backup
	m.mu.Unlock()

	changes := r.Op == opCommit || r.Op == opLockOut || r.Op == opBulkDrop
	return !changes || ended == nil || m.await(c, ended, cmp.Or(r.Wait, changeWait[m.options.Flavour]))
}
