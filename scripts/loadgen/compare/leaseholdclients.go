package compare

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// This file makes Leasehold a Leaser and a Queuer. Package client serves where a program would use it: for locks and for kept leases.

// leasePath is where the measured leases are issued.
const leasePath = "bench/lease"

// config returns how to call node i modulo 3 with a token.
func (l *leasehold) config(i int, token string) api.Config {
	return api.Config{Address: l.urls[i%len(l.urls)], Token: token, TLS: l.setting.ClientTLS(), HTTP2: l.setting.http2}
}

// connect creates the clients, which open their connections when they are first used.
func (l *leasehold) connect() error {
	ca, _, _ := l.setting.Certificate(0)
	for i := range Clients {
		config := l.config(i, l.token)
		config.OneConnection = l.setting.production && l.setting.http2
		l.clients = append(l.clients, api.New(config))

		c, err := client.New(client.Config{Address: config.Address, Token: l.token, TLS: client.TLSConfig{CACert: ca}})
		if err != nil {
			return err
		}
		l.programs = append(l.programs, c)
	}
	return nil
}

func (l *leasehold) Client(i int) measure.LeaseClient[string] {
	return api.Singles{Client: l.clients[i%Clients], Path: leasePath}
}

func (l *leasehold) PlainClient(node int) PlainClient { return l.Client(node) }

func (l *leasehold) Keep(ctx context.Context, node int, ttl time.Duration, renewed func()) error {
	c := l.programs[node]
	secret, err := c.Write(ctx, leasePath, api.Fields{"ttl": ttl.String()})
	if err != nil {
		return err
	}

	renewer, err := c.KeepRenewed(ctx, secret, client.RenewerConfig{OnRenew: func(*client.Secret) { renewed() }})
	if err != nil {
		return err
	}
	<-renewer.Done()
	return renewer.Err()
}

func (l *leasehold) Leases(ctx context.Context) ([]string, error) {
	admin := l.admin()
	defer admin.Close()
	table, err := admin.Send(ctx, http.MethodGet, "sys/leases/search?mount=bench&format=csv&fields=id&limit=100000", nil)
	if err != nil {
		return nil, err
	}

	// The first line is the header.
	return strings.Fields(string(table))[1:], nil
}

func (l *leasehold) Mutex(_ context.Context, i int, name string, ttl time.Duration) (Mutex, error) {
	lock := l.programs[i%Clients].Lock("locks/"+name, client.LockConfig{TTL: ttl})
	return func(ctx context.Context) (func() error, error) {
		held, err := lock.Acquire(ctx)
		if err != nil {
			return nil, err
		}
		return held.Release, nil
	}, nil
}

func (l *leasehold) Abandon(ctx context.Context, i int, name string, ttl time.Duration) error {
	_, err := l.programs[i%Clients].Write(ctx, "locks/"+name, api.Fields{"ttl": ttl.String()})
	return err
}

func (l *leasehold) Waiters(ctx context.Context, name string) (int, error) {
	state, err := l.programs[0].ReadLock(ctx, "locks/"+name)
	if err != nil {
		return 0, err
	}
	return state.Data.Waiters, nil
}

// EndCalls has nothing to do, since every call ends with its context.
func (*leasehold) EndCalls() {}
