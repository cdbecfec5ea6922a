//go:build integration

package credentials

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/test/harness"
)

// reconnectEvery is the pause between the logins of a client, and between its attempts to read.
const reconnectEvery = 250 * time.Millisecond

// staticLogin is a response of static-creds.
type staticLogin struct {
	Username, Password string
	TTL                int
	Rotated            time.Time `json:"last_vault_rotation"`
}

// staticClients are the clients of some static roles, one for each.
type staticClients struct {
	*cluster
	srv      *dbtest.Server
	roles    []string
	promised time.Duration // for how long after its rotation a password must work

	reads, rotations, logins, failed atomic.Int64
}

func (g *staticClients) read(ctx context.Context, role string) *staticLogin {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var response struct{ Data *staticLogin }
	if r := g.sendWithin(ctx, int(g.reads.Add(1))%len(g.Nodes)+1, "GET", "db/static-creds/"+role, ""); r.status == http.StatusOK {
		if err := json.Unmarshal([]byte(r.body), &response); err != nil {
			g.t.Errorf("%s: %v", role, err)
		}
	}
	return response.Data
}

// follow reads as consul-template does: a second after the ttl, and again soon after an error or a ttl of 0. A failed login does not
// make it read.
func (g *staticClients) follow(ctx context.Context, role string, held *atomic.Pointer[staticLogin]) {
	for pause := time.Duration(0); sleep(ctx, pause); {
		pause = reconnectEvery
		if got := g.read(ctx, role); got != nil && got.TTL > 0 {
			if before := held.Swap(got); before != nil && before.Password != got.Password {
				g.rotations.Add(1)
			}
			pause = time.Duration(got.TTL+1) * time.Second
		}
	}
}

func (g *staticClients) reconnect(ctx context.Context, held *atomic.Pointer[staticLogin]) {
	for sleep(ctx, reconnectEvery) {
		login := held.Load()
		if login == nil {
			continue
		}
		g.logins.Add(1)
		if err := g.logIn(login); err != nil {
			if g.failed.Add(1) <= 20 {
				g.t.Logf("%s, %v after its rotation: %v", login.Username, time.Since(login.Rotated), err)
			}
			if age := time.Since(login.Rotated); age < g.promised && refusedByMariaDB(err) {
				g.t.Errorf("%s is refused %v after its rotation: %v", login.Username, age, err)
			}
		}
	}
}

func refusedByMariaDB(err error) bool { return strings.Contains(err.Error(), "Access denied") }

func (g *staticClients) logIn(login *staticLogin) error {
	session, err := g.srv.Login(context.Background(), login.Username, login.Password)
	if err == nil {
		session.Close()
	}
	return err
}

// TestStaticRolesAcrossLeaderKills counts the failed logins of clients that reconnect all the time, with an overlap and without, while
// the leader is killed. Afterwards each role shows a password that works. The figure in docs/internals/reliability.md comes from
//
//	LEASEHOLD_ROTATIONS=500 go test -tags=integration -run=TestStaticRoles -v ./test/credentials
//
// Only such a run demands that none fails with an overlap: a client that a busy machine stalls for that long is locked out by design.
func TestStaticRolesAcrossLeaderKills(t *testing.T) {
	rotations, period, overlap := 2, 6*time.Second, 5*time.Second
	full := envInt(t, "LEASEHOLD_ROTATIONS", 0)
	if full > 0 {
		rotations, period, overlap = full, 20*time.Second, 15*time.Second
	}
	kills, roles := max(1, rotations/10), min(max(2, rotations/9), 56)
	chance := rand.New(rand.NewPCG(testseed.Get(t), 0))

	c, srv := startWith(t), dbtest.StartMariaDB(t)
	e := &engine{cluster: c}
	e.mount("db", map[string]any{"type": "database"})
	e.write("db/config/main", map[string]any{"plugin_name": "mysql-database-plugin", "connection_url": srv.URL(srv.Addr),
		"username": srv.User, "password": srv.Password, "allowed_roles": "*"})

	with := &staticClients{cluster: c, srv: srv, promised: period + overlap - time.Second}
	without := &staticClients{cluster: c, srv: srv, promised: period - time.Second}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()

	for i := range roles {
		a, b, single := fmt.Sprint("a", i), fmt.Sprint("b", i), fmt.Sprint("single", i)
		for _, name := range []string{a, b, single} {
			srv.Exec(t, "CREATE USER "+name, "GRANT SELECT ON "+srv.Database+".* TO "+name)
		}
		e.write("db/static-roles/"+a, map[string]any{"db_name": "main", "usernames": []string{a, b},
			"rotation_period": period.String(), "overlap": overlap.String()})
		e.write("db/static-roles/"+single, map[string]any{"db_name": "main", "username": single, "rotation_period": period.String()})
		for g, role := range map[*staticClients]string{with: a, without: single} {
			held := new(atomic.Pointer[staticLogin])
			g.roles = append(g.roles, role)
			clients.Go(func() { g.follow(ctx, role, held) })
			clients.Go(func() { g.reconnect(ctx, held) })
		}
		time.Sleep(period / 4 / time.Duration(roles)) // spreads the dates
	}

	for kill := range kills {
		harness.Eventually(t, "rotations go on", func() bool { return int(with.rotations.Load()) >= kill*rotations/(2*kills) })
		time.Sleep(time.Duration(chance.Int64N(int64(2 * time.Second))))
		lead := c.leader()
		c.strike(lead)
		c.script("start", strconv.Itoa(lead))
	}
	for done := 1; done <= rotations; done++ {
		harness.Eventually(t, "rotations go on", func() bool { return int(min(with.rotations.Load(), without.rotations.Load())) >= done })
	}
	stop()
	clients.Wait()

	for name, g := range map[string]*staticClients{"with overlap": with, "without overlap": without} {
		t.Logf("%s: %d of %d logins failed, over %d rotations of %d roles and %d kills of the leader",
			name, g.failed.Load(), g.logins.Load(), g.rotations.Load(), roles, kills)
		for _, role := range g.roles {
			harness.Eventually(t, role+" shows a password that works", func() bool {
				login := g.read(t.Context(), role)
				return login != nil && g.logIn(login) == nil
			})
		}
	}
	if n := with.failed.Load(); full > 0 && n > 0 {
		t.Errorf("%d logins failed in spite of the overlap", n)
	}
}
