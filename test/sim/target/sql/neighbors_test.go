package sql_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// Each of the team's connections has a host of its own, which accepts connections and says nothing.
func TestHangingConnectionsDelayNoCheckOfAnotherTeam(t *testing.T) {
	const connections = 100
	for name, mounts := range map[string]int{"in one mount": 1, "in a mount each": connections} {
		t.Run(name, func(t *testing.T) {
			withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
				m := newWatched(t, s)
				m.issue()
				m.pass(time.Second)

				var team []*lease.Mount
				for i := range mounts {
					team = append(team, m.EnableIn("team/", fmt.Sprint("db", i), "database"))
				}
				for i := range connections {
					m.addHangingConnection(team[i%mounts], i)
				}

				// A new leader checks every connection. The model's call "run" is a part of each check.
				began := time.Now()
				calls := m.callsDuring(func() {
					m.newLeader()
					m.pass(21 * time.Second)
				})

				var checks []time.Duration
				for _, call := range calls {
					if call.What == "run" {
						checks = append(checks, call.At.Sub(began))
					}
				}
				if want := []time.Duration{0, 10 * time.Second, 20 * time.Second}; !slices.Equal(checks, want) {
					t.Errorf("the other team's server got checks after %v, want %v", checks, want)
				}
			})
		})
	}
}

func (m *watched) addHangingConnection(to *lease.Mount, number int) {
	host := fmt.Sprint("silent", number)
	address := host + ".test:5432"
	listener, err := m.s.env.Net.Host(host).Listen(address)
	must(m.t, err)
	m.t.Cleanup(func() { listener.Close() })

	req := m.Request(to, backend.Write, "config/"+host)
	req.Params = map[string]any{
		"plugin_name": "postgresql-database-plugin", "connection_url": "postgresql://{{username}}:{{password}}@" + address + "/app",
		"username": "keeper", "password": "secret", "verify_connection": false,
	}
	_, err = m.Router.Handle(m.t.Context(), req)
	must(m.t, err)
}

// Another server lets Leasehold log in, but never responds to the query for its users. The request has the API's 90 s.
func TestAServerWhoseListHangsHidesNoOther(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour})
		defer other.Close()
		m := newWatched(t, s)
		m.write("config/billing1", other.Connection())
		m.write("config/billing2", other.Connection())
		m.issue()
		m.pass(time.Second)

		lists := func(c target.Call) bool { return strings.HasPrefix(c.What, "list") }
		defer s.env.Gate.Inject(target.Fault{Hosts: []string{"other"}, Only: lists, Hang: true})()
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()

		report, err := m.Reconciler.Reconcile(ctx, "", "sql/", false)
		if report == nil {
			t.Fatalf("got no report, and %v", err)
		}
		if report.Items != 1 {
			t.Errorf("got %d items (%v), want the login at the healthy server", report.Items, err)
		}
		if len(report.Failures) != 2 {
			t.Errorf("got the failures %+v (%v), want two", report.Failures, err)
		}
	})
}
