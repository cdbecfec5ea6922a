//go:build faults

package siteloss

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/client"
)

const (
	drillLeases = 100_000 // including the logins
	drillLogins = 500
	shortLeases = 2_000 // they and the logins are renewed all the time, and have expired in the backup when the hold is released
	shortTTL    = 30 * time.Second
	batchSize   = 1_000

	intentDeadline = 5 * time.Second
)

// TestSiteLossDrill deletes the data of all three nodes under load, and recovers them from the bucket. It logs the times.
//
//	make build && go test -tags=faults -count=1 -run=TestSiteLossDrill -v ./test/siteloss
func TestSiteLossDrill(t *testing.T) {
	t.Run("with KMS", func(t *testing.T) { drill(t, false) })
	t.Run("KMS gone", func(t *testing.T) { drill(t, true) })
}

type login struct{ lease, user, password string }

func drill(t *testing.T, kmsGone bool) {
	database, c := dbtest.StartPostgres(t), newOutside(t).machines(3)
	c.every, c.env = "10s", []string{"LEASEHOLD_INTENT_DEADLINE=" + intentDeadline.String()}
	c.configure(c.kmsBlock, c.ageBlock)
	c.start(c.nodes...)
	c.initialize()
	hash, api := c.keyStatus().Hash, c.client(c.nodes[0])
	c.mountEngines(database)
	long := issueLeases(t, api, drillLeases-drillLogins-shortLeases, time.Hour)
	var logins []login
	for range drillLogins {
		made, err := issueLogin(t.Context(), api)
		must(t, err)
		logins = append(logins, made)
	}
	short := issueLeases(t, api, shortLeases, shortTTL)
	for _, l := range logins {
		short = append(short, l.lease)
	}
	stop := load(t, api, short)
	c.awaitBackup(func(b listed) bool { return b.Leases > drillLeases })
	time.Sleep(3 * time.Second) // for logins that the backup does not know
	c.lose()
	lost := time.Now()
	stop()

	args := []string{"-hash=" + hash}
	if kmsGone {
		c.kms.DeleteKeys()
		c.configure(c.transitBlock, c.ageBlock)
		args = append(args, "-identity="+c.identity)
	}
	c.prepare(args...)
	started := time.Now()
	c.start(c.nodes...)
	c.recover()
	api = c.client(c.nodes[0])
	issueLeases(t, api, 1, time.Hour)
	t.Logf("first write: %.1f s after the nodes' start, %.1f s after the loss", time.Since(started).Seconds(), time.Since(lost).Seconds())

	time.Sleep(time.Until(lost.Add(shortTTL)))
	if !expired(t, api, short[0]) {
		t.Fatal("the short leases have not expired in the backup, so the drill would prove nothing about -extend")
	}
	c.succeeds(snapshot("release", "-extend", "-yes")...)
	early := len(short) - countOK(t, api, client.BatchRenew, short)
	early += len(long) - countOK(t, api, client.BatchLookup, long)
	found := len(orphans(t, api, database))
	c.succeeds("lease", "reconcile", "-fix", "db")
	countOK(t, api, client.BatchRenew, short)
	time.Sleep(intentDeadline + time.Second) // PostgreSQL does not say how old a login is
	c.succeeds("lease", "reconcile", "-fix", "db")
	left := orphans(t, api, database)
	for _, l := range logins {
		if session, err := database.Login(t.Context(), l.user, l.password); err != nil {
			early++
		} else {
			session.Close()
		}
	}

	t.Logf("ended early: %d of %d; orphans: %d before the comparison, %d after", early, len(long)+len(short), found, len(left))
	if early > 0 {
		t.Errorf("%d ended early, want none", early)
	}
	if found == 0 {
		t.Error("found no orphan before the comparison, want some")
	}
	if len(left) > 0 {
		t.Errorf("orphans after the comparison = %v, want none", left)
	}
}

func (c *cluster) mountEngines(database *dbtest.Server) {
	c.succeeds("secrets", "enable", "-path=slots", "lease")
	c.succeeds("secrets", "enable", "-path=db", "database")
	c.succeeds("write", "db/config/main", "plugin_name=postgresql-database-plugin", "connection_url="+database.URL(database.Addr),
		"username="+database.User, "password="+database.Password, "allowed_roles=*")
	c.succeeds("write", "db/roles/app", "db_name=main", "default_ttl=5m", "max_ttl=1h",
		`creation_statements=CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`)
}

func issueLogin(ctx context.Context, api *client.Client) (login, error) {
	secret, err := api.Read(ctx, "db/creds/app", nil)
	if err != nil {
		return login{}, err
	}
	return login{secret.LeaseID, fmt.Sprint(secret.Data["username"]), fmt.Sprint(secret.Data["password"])}, nil
}

func issueLeases(t *testing.T, api *client.Client, count int, ttl time.Duration) (ids []string) {
	item := client.BatchItem{Operation: client.BatchIssue, Path: "slots/a", Parameters: map[string]any{"ttl": ttl.String()}}
	for len(ids) < count {
		results, err := api.Batch(t.Context(), slices.Repeat([]client.BatchItem{item}, min(batchSize, count-len(ids))))
		must(t, err)
		for _, r := range results {
			must(t, r.Err())
			ids = append(ids, r.LeaseID)
		}
	}
	return ids
}

func batchOf(operation string, ids []string) (items []client.BatchItem) {
	for _, id := range ids {
		item := client.BatchItem{Operation: operation, LeaseID: id}
		if operation == client.BatchRenew {
			item.Increment = new(int64(shortTTL / time.Second))
		}
		items = append(items, item)
	}
	return items
}

func countOK(t *testing.T, api *client.Client, operation string, ids []string) (n int) {
	for part := range slices.Chunk(ids, batchSize) {
		results, err := api.Batch(t.Context(), batchOf(operation, part))
		must(t, err)
		n += len(slices.DeleteFunc(results, func(r client.BatchResult) bool { return r.Err() != nil }))
	}
	return n
}

func expired(t *testing.T, api *client.Client, id string) bool {
	found, err := api.LookupLease(t.Context(), id)
	return err != nil || found.Data.TTL <= 0
}

// load renews leases and issues logins until it is stopped. It ignores errors, since the nodes are killed meanwhile.
func load(t *testing.T, api *client.Client, renewed []string) (stop func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	var clients sync.WaitGroup
	repeat := func(pause time.Duration, call func()) {
		clients.Go(func() {
			for ctx.Err() == nil {
				call()
				select {
				case <-ctx.Done():
				case <-time.After(pause):
				}
			}
		})
	}

	renew := func() {
		for part := range slices.Chunk(renewed, batchSize) {
			_, _ = api.Batch(ctx, batchOf(client.BatchRenew, part))
		}
	}

	renew() // before any backup that has all leases
	repeat(time.Second, renew)
	repeat(20*time.Millisecond, func() { _, _ = issueLogin(ctx, api) })
	return func() { cancel(); clients.Wait() }
}

// orphans returns the logins at the database that have no lease.
func orphans(t *testing.T, api *client.Client, database *dbtest.Server) []string {
	users := database.Column(t, `SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'`)
	listed, err := api.ListLeases(t.Context(), "db/creds/app", client.Page{})
	must(t, err)
	return slices.DeleteFunc(users, func(user string) bool {
		return slices.ContainsFunc(listed.Data.Keys, func(id string) bool { return strings.HasSuffix(user, id) })
	})
}
