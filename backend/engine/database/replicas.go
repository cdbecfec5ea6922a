package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/backend/field"
)

// MaxReplicas is the maximum number of addresses in a connection's replicas.
const MaxReplicas = 16

// Limits of the work at one replica. After it took too long, the next calls are less patient for a while: otherwise a replica that
// hangs would slow down the closing of all other logins.
const (
	replicaTimeout     = 5 * time.Second
	slowReplicaTimeout = 500 * time.Millisecond
	slowReplicaPeriod  = 30 * time.Second
)

// replica is another server at which logins can have sessions. It is reached with the connection's account and settings.
type replica struct {
	addr string
	db   *sql.DB
	// inURL means that it is one of several hosts in the URL. These are alternatives, of which some may be stopped.
	inURL bool

	slowUntil atomic.Pointer[time.Time]
	// primary identifies the server at addr while that is the primary itself, so that it is not visited twice.
	primary atomic.Pointer[string]
}

type replicas []*replica

func (list replicas) close() {
	for _, r := range list {
		r.db.Close()
	}
}

// each runs fn for all replicas at once, and returns its error for each.
func (list replicas) each(ctx context.Context, fn func(context.Context, *replica) error) []error {
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i, r := range list {
		wg.Go(func() { errs[i] = r.visit(ctx, fn) })
	}
	wg.Wait()
	return errs
}

func (r *replica) visit(ctx context.Context, fn func(context.Context, *replica) error) error {
	limit := replicaTimeout
	if until := r.slowUntil.Load(); until != nil && time.Now().Before(*until) {
		limit = slowReplicaTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := fn(ctx, r)
	switch {
	case err == nil:
		r.slowUntil.Store(nil)
	case ctx.Err() != nil:
		if until := time.Now().Add(slowReplicaPeriod); limit == replicaTimeout {
			r.slowUntil.Store(&until)
		}
		return errors.New("it does not respond, or lags behind")
	}
	return err
}

// stopped reports whether err shows that a host of the URL does not run, and so has no sessions. A replica that is named for its
// sessions has to answer: something in between may refuse the connection.
func (r *replica) stopped(err error) bool { return r.inURL && errors.Is(err, syscall.ECONNREFUSED) }

// endSessions ends a closed login's sessions at all replicas. end does so at one, and reports whether that replica had learned
// before that the login is closed; until then, new sessions can be opened there.
func (list replicas) endSessions(ctx context.Context, d dialect, end func(context.Context, *replica) (closed bool, err error)) error {
	errs := list.each(ctx, func(ctx context.Context, r *replica) error {
		for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
			closed, err := end(ctx, r)
			if r.stopped(err) {
				return nil
			}
			if closed || err != nil {
				return err
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	for i, err := range errs {
		switch {
		case err == nil:
		case errors.As(err, new(*operatorError)) || d.classify(err).permanent:
			errs[i] = &operatorError{fmt.Errorf("at replica %s: %w", list[i].addr, err)}
		default:
			errs[i] = &waitError{fmt.Errorf("it is disabled, but its sessions at replica %s are not ended yet (if that replica is gone, "+
				"remove it from the connection): %w", list[i].addr, err)}
		}
	}
	return errors.Join(errs...)
}

// checkReplicas refuses entries that are not of the form host:port.
func checkReplicas(in *field.Reader, addrs []string) {
	if len(addrs) > MaxReplicas {
		in.Failf("replicas: %d entries, at most %d are allowed", len(addrs), MaxReplicas)
	}
	// The entry is not shown: it may be a URL with a password.
	if i := slices.IndexFunc(addrs, func(addr string) bool { _, _, ok := splitAddr(addr); return !ok }); i >= 0 {
		in.Failf("replicas: entry %d is not an address: write it as host:port; the account and the settings are those of connection_url", i+1)
	}
}

func splitAddr(addr string) (host string, port uint16, ok bool) {
	host, digits, err := net.SplitHostPort(addr)
	n, badPort := strconv.ParseUint(digits, 10, 16)
	return host, uint16(n), err == nil && badPort == nil && n > 0 && host != "" && len(host) <= 255 && !strings.ContainsAny(host, "/@({= ")
}
