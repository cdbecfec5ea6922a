//go:build integration

package rabbitmq_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/test/sim/target/httphost/hosttest"
	"github.com/leasehold/leasehold/test/sim/target/rabbitmq"
)

func TestContractOfARealBroker(t *testing.T) {
	srv := rabbittest.Start(t)
	srv.Must(t, http.MethodPut, "vhosts/"+rabbitmq.OtherVhost, nil, nil)
	for name, test := range contract {
		t.Run(name, func(t *testing.T) {
			srv.PutUser(t, rabbitmq.Admin, rabbitmq.AdminPassword, "administrator")
			dialer := dialtest.New(t)
			r := &realBroker{t: t, srv: srv, conns: make(map[string][]connection)}
			test(&broker{
				T: t, mount: hosttest.NewMount(t, kind.Engine(dialer), rabbitmq.Setup{URL: srv.URL}), url: srv.URL, dialer: dialer,
				logIn: r.logIn, rights: r.rights, sessions: r.sessions,
			})
		})
	}
}

type connection interface{ IsClosed() bool }

type realBroker struct {
	t     *testing.T
	srv   *rabbittest.Server
	conns map[string][]connection // by user
}

func (r *realBroker) logIn(user, password string) bool {
	conn, err := r.srv.Login(user, password, "/")
	if err != nil {
		accepted, err := r.srv.CanLogIn(user, password) // tells a refusal from other errors
		hosttest.Must(r.t, err)
		return accepted
	}
	r.t.Cleanup(func() { conn.Close() })
	r.conns[user] = append(r.conns[user], conn)
	return true
}

// sessions waits, because the broker registers and closes connections in the background.
func (r *realBroker) sessions(user string, expected int) int {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		var registered []any
		r.srv.Must(r.t, http.MethodGet, "connections/username/"+user, nil, &registered)
		r.conns[user] = slices.DeleteFunc(r.conns[user], connection.IsClosed)
		if open := len(r.conns[user]); (open == expected && len(registered) == open) || time.Now().After(deadline) {
			return open
		}
	}
}

// rights returns what the broker shows, in the form of the ledger.
func (r *realBroker) rights(user string) string {
	var shown struct{ Tags []string }
	var vhosts, topics []struct{ Vhost, Exchange, Configure, Write, Read string }
	r.srv.Must(r.t, http.MethodGet, "users/"+user, nil, &shown)
	r.srv.Must(r.t, http.MethodGet, "users/"+user+"/permissions", nil, &vhosts)
	r.srv.Must(r.t, http.MethodGet, "users/"+user+"/topic-permissions", nil, &topics)
	var parts []string
	for _, p := range vhosts {
		parts = append(parts, fmt.Sprintf("%s configure=%s write=%s read=%s", p.Vhost, p.Configure, p.Write, p.Read))
	}
	slices.Sort(parts)
	for _, p := range topics {
		parts = append(parts, fmt.Sprintf("%s %s write=%s read=%s", p.Vhost, p.Exchange, p.Write, p.Read))
	}
	return "tags=" + strings.Join(shown.Tags, ",") + "; " + strings.Join(parts, "; ")
}
