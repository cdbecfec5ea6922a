//go:build integration

package redis_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// The suite for all targets, with faults between the engine and a real server that saves its users (S12, S13).
func TestConformance(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedisWithACLFile(t)
	change := []string{"SETUSER", "DELUSER", "WHOAMI"}
	faults := map[backendtest.Fault]dbtest.Fault{
		backendtest.FailHalf:     {At: []string{"SAVE", "WHOAMI"}},
		backendtest.LoseResponse: {At: change, After: true},
		backendtest.HangBefore:   {Hang: true},
		backendtest.HangAfter:    {At: change, After: true, Hang: true},
	}

	backendtest.Run(t, func(t *testing.T) *backendtest.Harness {
		proxy := dbtest.StartProxy(t, srv.Addr)
		m := newMount(t, params{"plugin_name": "valkey-database-plugin", "nodes": proxy.Addr, "persistence": "aclfile"})
		return &backendtest.Harness{
			Backend: m.engine,
			Request: func() *backend.Request { return m.Router.BackendRequest(m.Request(m.mount, backend.Read, "creds/app")) },
			Living:  func() []string { return srv.Users("lh-suite-") },
			Plant:   func(f backendtest.Fault) { proxy.Plant(faults[f]) },
			Heal:    proxy.Heal,
			Hangs:   proxy.Hangs,
			Forget: func() {
				_, err := m.Router.Handle(t.Context(), m.Request(m.mount, backend.Delete, "roles/app"))
				must(t, err)
			},
			Secrets: []string{dbtest.RedisPassword}, RenewsLocally: true,
		}
	})
}
