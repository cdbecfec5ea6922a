// Package dryrun finds out whether an engine would refuse a write, without a server. It runs the engine's own code, so it has all of
// its limits, on an empty store in memory and without a network.
package dryrun

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/memstore"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/lease"
)

// Check makes writes to a new mount, and returns why the last one is invalid. The others create what it depends on: if one of them
// fails, nothing is known, and the result is nil. Of each request it uses Path and Params. No target can be reached, so the writes
// must not ask to verify one.
func Check(ctx context.Context, mount lease.Mount, writes ...backend.Request) error {
	engines := backend.NewRegistry(all.List(offline{})...)
	defer engines.Close()
	mount.Type, mount.Options = engines.Resolve(mount.Type, mount.Options)
	spec, store := engines.Of(&mount), memstore.New()
	if spec == nil {
		return lease.Invalidf("there is no engine of the type %s", lease.Printable(mount.Type))
	}
	for i, w := range writes {
		if spec.NormalizePath != nil {
			w.Path = spec.NormalizePath(w.Path)
		}
		_, err := spec.Handle(ctx, &backend.Request{
			Mount: &mount, Operation: backend.Write, Path: w.Path, Params: w.Params, Store: store, Now: lease.At(time.Now()), Random: rand.Reader,
		})
		if err == nil {
			continue
		}
		if own, ok := errors.AsType[*lease.Error](err); ok && i == len(writes)-1 && (own.Code == lease.Invalid || own.Code == lease.TooLarge) {
			return own
		}
		break
	}
	return nil
}

// offline is a dial.Dialer that reaches nothing.
type offline struct{}

var errOffline = errors.New("a dry run has no network")

func (offline) Dial(_ context.Context, network, _ string, _ dial.Options) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Net: network, Err: errOffline}
}

func (offline) LookupHost(_ context.Context, host string) ([]string, error) {
	return nil, &net.DNSError{Err: errOffline.Error(), Name: host}
}
