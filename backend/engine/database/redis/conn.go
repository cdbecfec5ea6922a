package redis

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/leasehold/leasehold/internal/dial"
)

// Account is the username and the passwords with which a connection logs in at a node. Without passwords, it does not log in.
type Account struct {
	Username  string
	Passwords []string // in the order in which to try them: nodes may differ after a rotation
}

// conn is one connection to a node. It has a go-redis client of its own, which is handed the socket and never dials. So this package
// decides where a password is sent, and a call whose context ends can be interrupted without harm to other calls.
type conn struct {
	addr   string
	socket *limitedConn
	client *goredis.Client
	opened time.Time // when the connection was made
	idle   time.Time // when it last returned to the pool
}

// silence keeps go-redis from writing to stderr, which would bypass the server's log.
var silence = sync.OnceFunc(logging.Disable)

// connect opens a connection and logs in.
func (n *node) connect(ctx context.Context, account Account) (*conn, *Error) {
	addr := n.addr
	config := n.config.TLS
	socket, err := n.config.Dialer.Dial(ctx, "tcp", addr, dial.Options{Check: n.checkAddr})
	if err != nil {
		return nil, transportError(addr, err)
	}

	if config != nil {
		if socket, err = handshake(ctx, socket, addr, config); err != nil {
			failure := transportError(addr, err)
			failure.inHandshake = true
			return nil, failure
		}
	}

	silence()
	c := &conn{addr: addr, socket: &limitedConn{Conn: socket}, opened: time.Now()}

	// The client gets the socket once, so it cannot reconnect. Its retries and timeouts are off, since node has its own.
	var taken atomic.Bool
	c.client = goredis.NewClient(&goredis.Options{
		Addr: addr, Protocol: 2, DisableIdentity: true, MaxRetries: -1, DialerRetries: 1, PoolSize: 1, PipelinePoolSize: -1,
		ReadTimeout: -1, WriteTimeout: -1, ConnMaxIdleTime: -1,
		// With these notifications on, the library would resolve the host's name itself, for every connection.
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			if taken.Swap(true) {
				return nil, net.ErrClosed
			}
			return c.socket, nil
		},
	})

	refused, failure := c.logIn(ctx, account)
	if failure != nil {
		c.close()
		return nil, failure
	}
	if refused > 0 {
		n.users.accountInDoubt.Store(true)
	}
	return c, nil
}

// handshake starts TLS on a socket, and closes the socket if that fails.
func handshake(ctx context.Context, socket net.Conn, addr string, config *tls.Config) (net.Conn, error) {
	// The configuration is shared by all nodes, so the name of this one goes into a copy.
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr)
	}

	secure := tls.Client(socket, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		socket.Close()
		return nil, err
	}
	return secure, nil
}

// logIn tries the account's passwords in order, until one is accepted, and counts the refused ones. If all fail, it returns the last error.
func (c *conn) logIn(ctx context.Context, account Account) (refused int, failure *Error) {
	for _, password := range account.Passwords {
		cmd := command{"AUTH", account.Username, password}
		if account.Username == "" {
			cmd = command{"AUTH", password}
		}

		// Another password is tried only if this one was refused.
		if _, failure = c.send(ctx, []command{cmd}); failure == nil || failure.Kind != Login {
			break
		}
		refused++
	}
	return refused, failure
}

// send sends commands as one pipeline. The error is that of the first one that failed, unless that is ignored (see excuses). If there are
// no replies, the connection must not be used again.
func (c *conn) send(ctx context.Context, cmds []command) ([]*goredis.Cmd, *Error) {
	c.socket.reset()

	// The client has no timeouts, so closing the socket is what interrupts the call.
	stop := context.AfterFunc(ctx, func() { c.socket.Close() })

	pipe := c.client.Pipeline()
	replies := make([]*goredis.Cmd, len(cmds))
	for i, cmd := range cmds {
		replies[i] = pipe.Do(ctx, cmd...)
	}
	_, err := pipe.Exec(ctx)

	// If the context has ended, the socket may be closed, whatever replies have arrived.
	if !stop() || ctx.Err() != nil {
		return nil, transportError(c.addr, ctx.Err())
	}

	// An error that the server has sent leaves the connection usable. Any other error does not.
	var failure *Error
	excused := false
	for i, reply := range replies {
		switch err := reply.Err(); {
		case err == nil:
		case !isReply(err):
			return nil, transportError(c.addr, err)
		case cmds[i].excuses(err):
			excused = true
		case failure == nil:
			failure = replyError(c.addr, cmds[i], err)
		}
	}

	// Exec may have failed for a reason that none of the replies shows.
	if failure == nil && err != nil && !excused {
		return nil, transportError(c.addr, err)
	}
	return replies, failure
}

func (c *conn) close() {
	c.client.Close()
	c.socket.Close()
}
