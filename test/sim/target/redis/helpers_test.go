package redis_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/redis"
)

func TestMain(m *testing.M) {
	logging.Disable()
	m.Run()
}

// admin is a user that all servers of the tests have saved.
var admin = redis.User{Name: "admin", Password: "admin-password", Rules: "~* &* +@all"}

// server is a node or a sentinel, real or modelled.
type server struct {
	t           *testing.T
	ip          string
	dial        func() (net.Conn, error)
	stop, start func()
}

// simulated is a model on a network of its own.
type simulated struct {
	t     *testing.T
	env   target.Env
	model *redis.Model
}

func simulate(t *testing.T, options redis.Options) *simulated {
	env := target.NewEnv(simnet.New(1))
	options.Users = append(options.Users, admin)
	model, err := redis.New(env, options)
	must(t, err)
	t.Cleanup(model.Close)
	return &simulated{t, env, model}
}

func (s *simulated) server(name string) *server {
	return &server{
		t: s.t, ip: s.env.Net.Host(name).IP().String(),
		dial:  func() (net.Conn, error) { return s.env.Net.Host("client").Dial(s.t.Context(), s.model.Addr(name)) },
		stop:  func() { s.model.Stop(name, false) },
		start: func() { s.model.Start(name) },
	}
}

// account returns what the ledger has; the zero value if nothing.
func (s *simulated) account(node, name string) target.Account {
	for _, a := range s.env.Ledger.Accounts(node) {
		if a.Name == name {
			return a
		}
	}
	return target.Account{}
}

// session is one connection, which is never opened again.
type session struct {
	t      *testing.T
	client *goredis.Client
}

// closed stands for the reply on a connection that has ended.
const closed = "(closed)"

func (s *server) connect() *session {
	s.t.Helper()
	conn, err := s.dial()
	must(s.t, err)
	var taken atomic.Bool
	client := goredis.NewClient(&goredis.Options{
		Protocol: 2, DisableIdentity: true, MaxRetries: -1, DialerRetries: 1, PoolSize: 1, PipelinePoolSize: -1, ReadTimeout: time.Minute,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			if taken.Swap(true) {
				return nil, net.ErrClosed
			}
			return conn, nil
		},
	})
	s.t.Cleanup(func() {
		client.Close()
		conn.Close()
	})
	return &session{s.t, client}
}

func (s *server) logIn(user, password string) *session {
	s.t.Helper()
	c := s.connect()
	c.want("AUTH "+user+" "+password, "OK")
	return c
}

func (s *server) admin() *session {
	s.t.Helper()
	return s.logIn(admin.Name, admin.Password)
}

func (s *server) restart() {
	s.stop()
	s.start()
}

func (s *server) wantLogin(user, password string, want bool) {
	s.t.Helper()
	reply := "-WRONGPASS …"
	if want {
		reply = "OK"
	}
	s.connect().want("AUTH "+user+" "+password, reply)
}

// pipeline sends commands together, and returns the replies as fmt prints them, errors after a "-". In a command, _ is a space
// within an argument.
func (c *session) pipeline(commands ...string) (replies []string) {
	pipe := c.client.Pipeline()
	var sent []*goredis.Cmd
	for _, command := range commands {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, strings.ReplaceAll(word, "_", " "))
		}
		sent = append(sent, pipe.Do(c.t.Context(), args...))
	}
	_, _ = pipe.Exec(c.t.Context())

	for _, cmd := range sent {
		_, isReply := errors.AsType[goredis.Error](cmd.Err())
		switch {
		case cmd.Err() == goredis.Nil:
			replies = append(replies, "(nil)")
		case isReply:
			replies = append(replies, "-"+cmd.Err().Error())
		case cmd.Err() != nil || cmd.Val() == nil:
			replies = append(replies, closed)
		default:
			replies = append(replies, fmt.Sprint(cmd.Val()))
		}
	}
	return replies
}

func (c *session) do(command string) string { return c.pipeline(command)[0] }

// want checks a reply against a pattern, in which … stands for any text.
func (c *session) want(command, pattern string) {
	c.t.Helper()
	if got := c.do(command); !matches(got, pattern) {
		c.t.Errorf("%s: got %q, want %q", command, got, pattern)
	}
}

func matches(text, pattern string) bool {
	head, tail, wild := strings.Cut(pattern, "…")
	text, found := strings.CutPrefix(text, head)
	if !found || !wild {
		return found && text == ""
	}
	for i := range len(text) + 1 {
		if matches(text[i:], tail) {
			return true
		}
	}
	return false
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for begun := time.Now(); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Since(begun) > time.Minute {
			t.Fatalf("never: %s", what)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
