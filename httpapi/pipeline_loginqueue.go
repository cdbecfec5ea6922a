package httpapi

import (
	"context"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// loginsAtOnce is how many logins of its own clients a node processes concurrently for each mount; others wait. When a whole platform
	// restarts, this leaves processor time for requests that cannot wait, such as renewals.
	loginsAtOnce = 8
	// loginQueueTimeout is how long a login waits before its client is asked to retry.
	loginQueueTimeout = 30 * time.Second
)

var errTooManyLogins = lease.Errorf(lease.Unavailable, "too many logins at once: nothing was done, try again later")

// loginQueue makes logins take turns on the node that their clients reached. Each mount has its own queue, because some
// logins wait for an outside service, which may hang. It is safe for concurrent use.
type loginQueue struct{ turns *backend.KeyedLock }

func newLoginQueue() *loginQueue {
	// The number of logins that wait needs no limit of its own, because the number of connections has one.
	return &loginQueue{backend.NewKeyedSemaphore(loginsAtOnce)}
}

// admit makes a login wait for its turn, and refuses it after loginQueueTimeout. A login that another node has forwarded has waited there.
func (q *loginQueue) admit(c *call) error {
	if c.route == nil || c.route.Class != backend.Login || c.fromPeer {
		return nil
	}

	ctx, cancel := context.WithTimeout(c.ctx, loginQueueTimeout)
	defer cancel()
	done, err := q.turns.Lock(ctx, c.mount.ID, "")
	if err != nil {
		return errTooManyLogins
	}

	// The turn may be ended twice: early, if the login has to wait for a hand-over of the leadership, and at the end of the call.
	c.slots.endLoginTurn = sync.OnceFunc(done)
	c.atEnd(c.slots.endLoginTurn)
	return nil
}
