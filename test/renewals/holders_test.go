package renewals

import (
	"context"
	"math/rand"
	"net/http"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/client"
)

const (
	token          = "t"
	useSpentHeader = "X-Leasehold-Use-Spent" // the last release of package client has no name for it
)

// holder keeps a lease until it gives it up, or ctx ends.
type holder func(ctx context.Context, l *lease, renewed func())

func newClient(t *testing.T, w *world) *client.Client {
	address := "http://n0,http://n1,http://n2"
	if w.Balancer != "" {
		address = "http://lb"
	}
	c, err := client.New(client.Config{Address: address, Token: token, Transport: w})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func ourHolder(t *testing.T, w *world) holder {
	c := newClient(t, w)
	go c.LookupSelf(t.Context()) // as an issuance would, it opens a connection and shows whether uses are limited
	return func(ctx context.Context, l *lease, renewed func()) {
		if w.LimitedUses {
			time.Sleep(7*w.Network - w.now())
		}
		secret := &client.Secret{LeaseID: l.id, LeaseDuration: int64(l.ttl / time.Second), Renewable: true}
		if l.id == "" {
			secret.Auth = &client.Auth{ClientToken: token, LeaseDuration: secret.LeaseDuration, Renewable: true}
		}
		r, err := c.KeepRenewed(ctx, secret, client.RenewerConfig{OnRenew: func(*client.Secret) { renewed() }})
		if err != nil {
			t.Error(err)
			return
		}
		<-r.Done()
	}
}

func vaultsHolder(t *testing.T, w *world) holder {
	if w.Balancer == "" { // it takes only one address
		w.Balancer = "http"
	}

	config := vault.DefaultConfig()
	config.Address, config.HttpClient = "http://lb", &http.Client{Transport: w}
	c, err := vault.NewClient(config)
	if err != nil {
		t.Fatal(err)
	}

	return func(ctx context.Context, l *lease, renewed func()) {
		secret := &vault.Secret{LeaseID: l.id, LeaseDuration: int(l.ttl / time.Second), Renewable: true}
		if l.id == "" {
			secret.Auth = &vault.SecretAuth{ClientToken: token, LeaseDuration: secret.LeaseDuration, Renewable: true}
		}

		// Its own seed is the time, which is the same for all in a bubble.
		watcher, err := c.NewLifetimeWatcher(&vault.LifetimeWatcherInput{Secret: secret, Rand: rand.New(rand.NewSource(rand.Int63()))})
		if err != nil {
			t.Error(err)
			return
		}

		go watcher.Start()
		context.AfterFunc(ctx, watcher.Stop)
		for {
			select {
			case <-watcher.RenewCh():
				renewed()
			case <-watcher.DoneCh():
				return
			}
		}
	}
}
