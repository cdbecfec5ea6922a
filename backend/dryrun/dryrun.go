// Package dryrun finds out whether an engine would refuse a write as too large or unsafe, without a server. It runs the engine's own code,
// on an empty store in memory and without a network, so that the rules need not be written down a second time.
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
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// sizeLimit matches the engines' messages about a size or a count. The text is needed because these errors have the same code as any other
// invalid input. Some checks have one message for both the size and the form of a text, so a wrong form matches too. That does no harm,
// since it also depends on nothing but the request. TestPlanNamesEveryFieldThatIsTooLarge in cmd/leasehold tries the pattern on the
// messages about many fields of roles.
var sizeLimit = lazy.Regexp(`at most \d|more than the \d|longer than \d+ bytes|only uses the first \d|up to \d+ bytes|` +
	`(give|send) \d+ to \d|is not a valid (group name|Kubernetes name|ARN)|is not an (IAM path|ARN|MFA device)`)

// Check makes writes to a new mount, and returns an error if the last one exceeds a size limit or is unsafe. Other refusals are ignored:
// they may depend on this machine's files and environment, or on objects that only a server has.
//
// The earlier writes create what the last one depends on. If one of them fails, or the type of the mount is unknown, nothing can be said
// and the result is nil. Only Path and Params of each request are used. No target can be reached, so the writes must not ask to verify one.
func Check(ctx context.Context, mount lease.Mount, writes ...backend.Request) error {
	engines := backend.NewRegistry(all.List(offline{})...)
	defer engines.Close()

	mount.Type, mount.Options = engines.Resolve(mount.Type, mount.Options)
	spec, store := engines.Of(&mount), memstore.New()
	if spec == nil {
		return nil
	}

	for i, w := range writes {
		// A server, too, normalizes the path before the engine sees it.
		if spec.NormalizePath != nil {
			w.Path = spec.NormalizePath(w.Path)
		}

		req := &backend.Request{
			Mount: &mount, Operation: backend.Write, Path: w.Path, Params: w.Params, Store: store, Now: lease.At(time.Now()),
			Random: rand.Reader,
		}
		err := spec.Admit(ctx, req)
		if err == nil {
			_, err = spec.Handle(ctx, req)
		}
		if err == nil {
			continue
		}

		// The first error ends the run, and counts only if it is that of the last write.
		if own, ok := errors.AsType[*lease.Error](err); ok && i == len(writes)-1 && (own.Unsafe || isAboutSize(own)) {
			return own
		}
		break
	}
	return nil
}

// isAboutSize reports whether an engine has refused a write because something in it is too large.
func isAboutSize(err *lease.Error) bool {
	return err.Code == lease.TooLarge || (err.Code == lease.Invalid && sizeLimit().MatchString(err.Error()))
}

// offline is a dial.Dialer that reaches nothing.
type offline struct{}

var errOffline = errors.New("a dry run has no network")

// Dial implements dial.Dialer. It always fails.
func (offline) Dial(_ context.Context, network, _ string, _ dial.Options) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Net: network, Err: errOffline}
}

// LookupHost implements dial.Dialer. It always fails.
func (offline) LookupHost(_ context.Context, host string) ([]string, error) {
	return nil, &net.DNSError{Err: errOffline.Error(), Name: host}
}
