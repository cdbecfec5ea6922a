package database_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// The server accepts connections and says nothing. Only the engine's dialer knows its name.
func TestACallToASilentServerEnds(t *testing.T) {
	const short, long = 150 * time.Millisecond, time.Hour
	for _, test := range []struct {
		plugin, url string
		limit       time.Duration // the engine's own
	}{
		{"postgresql-database-plugin", "postgresql://{{username}}:{{password}}@db.test:5000/app?sslmode=disable", 10 * time.Second},
		{"mysql-database-plugin", "{{username}}:{{password}}@tcp(db.test:5000)/", 10 * time.Second},
		{"redis-database-plugin", "redis://db.test:5000", 5 * time.Second},
	} {
		for deadline, want := range map[time.Duration]time.Duration{short: short, long: test.limit} {
			t.Run(fmt.Sprint(test.plugin, " within ", deadline), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					network := simnet.New(1)
					silent, err := network.Host("db").Listen("db.test:5000")
					must(t, err)
					defer silent.Close()

					m := &mount{t: t, store: backendtest.NewStore(),
						engine: database.New(database.Options{Dialer: dialtest.Simulated(network, "node")})}
					defer m.engine.Close()
					ctx, cancel := context.WithTimeout(t.Context(), deadline)
					defer cancel()

					begin := time.Now()
					_, err = m.engine.Handle(ctx, m.request(backend.Write, "config/main",
						map[string]any{"plugin_name": test.plugin, "connection_url": test.url, "username": "u", "password": "p"}))
					wantError(t, err, lease.Invalid, "error verifying connection")
					if took := time.Since(begin); took != want {
						t.Errorf("got %v after %v, want it after %v", err, took, want)
					}
				})
			})
		}
	}
}
