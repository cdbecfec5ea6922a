package compare

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
)

// These are the ways in which the workers protect their set. Each is also the name of that set.
const (
	peerMutex  = "peer"        // the peer's Mutex
	bareLock   = "bare"        // a lock of Leasehold, without its fencing token
	fencedLock = "fenced"      // a lock of Leasehold, whose fencing token the database checks
	maxHolders = "max_holders" // a database login from a role that allows one holder
)

// These are the words that a worker prints, each followed by the element that it is adding.
const (
	saidRead    = "read"    // it has read the set
	saidWritten = "written" // the database has acknowledged the write
	saidRefused = "refused" // the write has failed, or has changed no row
)

// think is the time between a read and its write.
const think = 100 * time.Millisecond

// These statements read and write a set, unless it has seen a higher fencing token than $2. With the token 0, they are a plain read and a
// plain write. The read records the token too: otherwise a late write could still land between the next holder's read and its write.
const (
	readSet  = `UPDATE sets SET fence = $2 WHERE name = $1 AND fence <= $2 RETURNING elements`
	writeSet = `UPDATE sets SET fence = $2, elements = $3 WHERE name = $1 AND fence <= $2`
)

// turn is a worker's time with the lock.
type turn struct {
	database *pgx.ConnConfig // how to connect to the database during this turn
	token    uint64          // the fencing token; 0 unless the way is fencedLock
	release  func() error
}

// worker is a process that adds elements to a set: it reads the set, and writes it back with one more. Like Jepsen's, it does not ask
// whether it still has the lock, since a pause can begin just after any such check.
type worker struct {
	way      string
	database *pgx.ConnConfig
	client   *client.Client // the client of Leasehold; nil if the way is peerMutex
	peer     Locker         // nil unless the way is peerMutex
}

// workerCommand is the command of a worker's process, and databaseVariable the variable that has the URL of its database.
const workerCommand, databaseVariable = "worker", "DATABASE_URL"

// defineWorker defines the command of a worker, which runs until it is killed.
func defineWorker(flags *flag.FlagSet, peer *Peer) command.Run {
	var w worker
	flags.StringVar(&w.way, "way", bareLock, "how it protects the set")
	first := flags.Int64("first", 0, "the first element that it adds")
	node := flags.String("node", "", "the URL of the node to use")

	return func(ctx context.Context) error {
		if err := w.connect(peer, *node); err != nil {
			return err
		}

		// After a failed turn, the worker goes on with the next element.
		for element := *first; ctx.Err() == nil; element++ {
			if err := w.add(element); err != nil && !errors.Is(err, client.ErrLockHeld) {
				command.Progress("a worker (%s) tries again: %v", w.way, err)
				time.Sleep(think)
			}
		}
		return nil
	}
}

func (w *worker) connect(peer *Peer, node string) (err error) {
	if w.database, err = pgx.ParseConfig(os.Getenv(databaseVariable)); err != nil {
		return err
	}

	switch {
	case w.way != peerMutex:
		w.client, err = client.New(client.Config{Address: node, Token: os.Getenv("VAULT_TOKEN")})
	case peer == nil:
		err = errNoPeer
	default:
		w.peer, err = peer.Connect(node)
	}
	return err
}

// add takes one turn, in which it tries to add an element to the set.
func (w *worker) add(element int64) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	t, err := w.take(ctx)
	if err != nil {
		return err
	}

	// If the release fails, the lease runs out.
	defer t.release()

	db, err := pgx.ConnectConfig(ctx, t.database)
	if err != nil {
		return err
	}
	defer db.Close(ctx)

	var set []int64
	if err := db.QueryRow(ctx, readSet, w.way, t.token).Scan(&set); err != nil {
		return err
	}
	// When it reads this line, the parent process may stop the worker for longer than its lease lasts.
	fmt.Println(saidRead, element)

	time.Sleep(think)
	if tag, err := db.Exec(ctx, writeSet, w.way, t.token, append(set, element)); err == nil && tag.RowsAffected() == 1 {
		fmt.Println(saidWritten, element)
	} else {
		fmt.Println(saidRefused, element)
	}
	return nil
}

// take waits for the worker's turn.
func (w *worker) take(ctx context.Context) (turn, error) {
	t := turn{database: w.database}
	switch w.way {
	case peerMutex:
		lock, err := w.peer.Mutex(ctx, 0, w.way, shortTTL)
		if err == nil {
			t.release, err = lock(ctx)
		}
		return t, err
	// Here the database login is the lock: the next worker gets one only when this one is gone.
	case maxHolders:
		login, err := w.client.Read(ctx, "database/creds/writer", url.Values{"wait": {"20s"}})
		if err != nil {
			return t, err
		}
		t.database = w.database.Copy()
		t.database.User, t.database.Password = fmt.Sprint(login.Data["username"]), fmt.Sprint(login.Data["password"])
		t.release = func() error { return w.client.RevokeLease(ctx, login.LeaseID, client.Queued) }
		return t, nil
	}

	held, err := w.client.Lock("locks/"+w.way, client.LockConfig{TTL: shortTTL}).Acquire(ctx)
	if err != nil {
		return t, err
	}
	t.release = held.Release
	if w.way == fencedLock {
		t.token = held.FencingToken()
	}
	return t, nil
}
