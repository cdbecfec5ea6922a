package compare

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const (
	workers    = 5               // the number of workers for each way of protecting the set
	pauseFor   = 5 * time.Second // how long a worker is stopped; longer than its lease lasts
	pauseEvery = 8 * time.Second // the shortest time between the beginnings of two pauses in a trial
)

// trial is the workers of one way, and what they have reported.
type trial struct {
	way, title string
	fences     bool // this way is meant to lose no update

	mu        sync.Mutex // guards the fields below while the workers run
	nextPause time.Time  // from when on the next worker that has read the set is paused
	pauses    int        // the number of pauses so far
	refused   int        // the number of writes that were not acknowledged
	written   []int64    // the elements whose writes were acknowledged
}

func defineLost(flags *flag.FlagSet, s *Setting) command.Run {
	length := command.Length(flags, "for", 90*time.Second, "how long the workers run")

	return func(ctx context.Context) error {
		ours, theirs, err := s.startBoth(ctx)
		if err != nil {
			return err
		}
		return countLostUpdates(ctx, ours, theirs, *length)
	}
}

// countLostUpdates repeats the experiment of Jepsen's analysis of etcd 3.4.3, for all ways at the same time, and prints a table.
func countLostUpdates(ctx context.Context, ours *leasehold, theirs Cluster, length time.Duration) error {
	server, err := dbtest.OpenPostgres()
	if err != nil {
		return err
	}
	defer server.Close()

	address := url.URL{Scheme: "postgres", User: url.UserPassword(server.User, server.Password), Host: server.Addr,
		Path: server.Database, RawQuery: "sslmode=disable"}
	db, err := pgx.Connect(ctx, address.String())
	if err != nil {
		return err
	}
	defer db.Close(ctx)

	if err := prepare(ctx, ours, server, db); err != nil {
		return err
	}

	trials := []*trial{
		{way: peerMutex, title: theirs.String() + "'s mutex"},
		{way: bareLock, title: "a bare lock"},
		{way: fencedLock, title: "a lock whose fencing token the read and the write record and check", fences: true},
		{way: maxHolders, title: "`max_holders=1`", fences: true},
	}

	running, stop := context.WithTimeout(ctx, length)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()

	for _, t := range trials {
		if _, err := db.Exec(ctx, `INSERT INTO sets (name) VALUES ($1)`, t.way); err != nil {
			return err
		}

		t.nextPause = time.Now().Add(pauseEvery - pauseFor)
		for i := range workers {
			node := ours.urls[i%3]
			if t.way == peerMutex {
				node = theirs.URLs()[i%3]
			}

			// Each worker has its own range of elements, so that no element is added twice. Other users can read arguments, so the
			// secrets are in its environment.
			cmd := command.Child(workerCommand, "-way="+t.way, fmt.Sprint("-first=", i*1e9), "-node="+node)
			cmd.Env = append(os.Environ(), "VAULT_TOKEN="+ours.root, databaseVariable+"="+address.String())
			if err := t.start(running, &wg, cmd); err != nil {
				return err
			}
		}
	}

	command.Progress("the workers run for %v", length)
	wg.Wait()
	return printLost(ctx, db, trials)
}

// prepare creates the table, and the role whose logins may write to it.
func prepare(ctx context.Context, l *leasehold, server *dbtest.Server, db *pgx.Conn) error {
	_, err := db.Exec(ctx, `
		CREATE TABLE sets (name text PRIMARY KEY, fence bigint NOT NULL DEFAULT 0, elements bigint[] NOT NULL DEFAULT '{}');
		CREATE ROLE writers;
		GRANT SELECT, UPDATE ON sets TO writers`)

	admin := l.admin()
	defer admin.Close()
	return errors.Join(err,
		admin.Write(ctx, "sys/mounts/database", api.Fields{"type": "database"}),
		admin.Write(ctx, "database/config/postgres", api.Fields{
			"plugin_name": "postgresql-database-plugin", "connection_url": server.URL(server.Addr),
			"username": server.User, "password": server.Password, "allowed_roles": "writer",
		}),
		admin.Write(ctx, "database/roles/writer", api.Fields{
			"db_name": "postgres", "default_ttl": shortTTL.String(), "max_holders": 1,
			"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' IN ROLE writers`,
		}))
}

// start starts a worker, which is killed when ctx ends.
func (t *trial) start(ctx context.Context, wg *sync.WaitGroup, cmd *exec.Cmd) error {
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}

	context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })
	wg.Go(func() {
		t.follow(ctx, cmd.Process, out)
		// The error is ignored: the worker was killed, or has printed its error itself.
		_ = cmd.Wait()
	})
	return nil
}

// follow records what a worker prints. When a pause is due, it stops the worker between its read and its write.
func (t *trial) follow(ctx context.Context, worker *os.Process, out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var said string
		var element int64
		if _, err := fmt.Sscan(lines.Text(), &said, &element); err == nil && t.record(said, element) {
			// The worker may have been killed, so the signals may fail.
			_ = worker.Signal(syscall.SIGSTOP)
			measure.Sleep(ctx, pauseFor)
			_ = worker.Signal(syscall.SIGCONT)
		}
	}
}

// record counts what a worker has said, and reports whether to pause that worker now.
func (t *trial) record(said string, element int64) (pause bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case said == saidWritten:
		t.written = append(t.written, element)
	case said == saidRefused:
		t.refused++
	// The worker has just read the set.
	case time.Now().After(t.nextPause):
		t.nextPause = time.Now().Add(pauseEvery)
		t.pauses++
		return true
	}
	return false
}

// printLost prints the table. It fails if a way that fences has lost an update, or if a trial shows no late write at all.
func printLost(ctx context.Context, db *pgx.Conn, trials []*trial) (failed error) {
	fmt.Print("| protection | pauses | updates acknowledged | of them lost | late writes refused |\n|---|---|---|---|---|\n")
	for _, t := range trials {
		var set []int64
		if err := db.QueryRow(ctx, `SELECT elements FROM sets WHERE name = $1`, t.way).Scan(&set); err != nil {
			return err
		}

		// An update is lost if its write was acknowledged, but its element is not in the final set.
		lost := len(slices.DeleteFunc(slices.Clone(t.written), func(e int64) bool { return slices.Contains(set, e) }))
		fmt.Printf("| %s | %d | %d | %d (%d %%) | %d |\n",
			t.title, t.pauses, len(t.written), lost, 100*lost/max(len(t.written), 1), t.refused)

		switch {
		case t.fences && lost > 0:
			failed = errors.Join(failed, fmt.Errorf("%s has lost %d updates", t.title, lost))
		case len(t.written) == 0 || lost+t.refused == 0:
			failed = errors.Join(failed, fmt.Errorf("the run proves nothing about %s: no write came after another holder's", t.title))
		}
	}
	return failed
}
