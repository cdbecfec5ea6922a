// Package importer copies the configuration and the kv values of a Vault, an OpenBao or another Leasehold into a Leasehold cluster.
// It works through the API of both, as a client.
//
//	plan, err := importer.Read(ctx, options) // changes nothing
//	plan.Apply(ctx)                          // may be interrupted; a new plan finds what is left
//	report := plan.Report()
//
// It promises:
//
//   - From the mounts that it copies, it reads only the paths in the table of kinds and those of kv engines, so it never creates
//     a credential.
//   - An object that could give someone more rights, such as one with an unknown setting, is withheld, and so is what depends on it.
//     But where this server reads a policy more widely than Vault does, the policy may get only a warning.
//   - What it cannot copy or compare, it names.
//   - A report lists the fields that differ by name, without their values.
//   - An error is reported for the object that it hit, and the rest goes on.
//
// What this server accepts comes from its own route declarations (API).
package importer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
)

// API says what a Leasehold server accepts.
type API struct {
	// Engines describe all types of engines and auth methods.
	Engines []*backend.Spec
	// Paths are those of the routes outside of mounts, with their parameters in braces.
	Paths []string
	// Route reports whether a path outside of mounts exists, and returns the parameters of a write to it.
	Route func(path string) (fields *field.Table, exists bool)
	// Lists reports whether a path outside of mounts can be listed.
	Lists func(path string) bool
	// SudoLists are those of Paths whose list needs sudo.
	SudoLists []string
	// CheckBody returns why a JSON body exceeds the limits of a request.
	CheckBody func(body []byte) error
	// CheckWrite returns why a write outside of mounts would be refused, for the routes that it can check. namespace is a path with its
	// final slash, or empty.
	CheckWrite func(namespace, path string, params map[string]any) error
	// DryRun makes writes to an empty mount in memory, and returns an error if the last one is too large or unsafe.
	DryRun func(ctx context.Context, mount lease.Mount, writes ...backend.Request) error
	// Plugins are the values that plugin_name of a database connection can have.
	Plugins []string
}

// Options describe an import.
type Options struct {
	From, To  client.Config // the old server and this one
	API       API
	Secrets   Secrets // what the old server does not show, from the secrets file
	Overwrite bool    // replace what differs
	// RetryFor is how long calls are retried while a rate limit refuses all of them.
	RetryFor time.Duration
	// Progress is called by one goroutine at a time. The total grows as lists are read. It may be nil.
	Progress func(doing string, done, total int)
}

// ErrSameServer means that an import would read from and write to the same location.
var ErrSameServer = errors.New("the old server and the new one are the same")

// Plan is what an import would do. It is not safe for concurrent use.
type Plan struct {
	options  Options
	from, to *server
	progress progress
	applied  bool     // Apply has been called
	warnings []string // the warnings that concern no single object

	namespaces []*namespace        // all namespaces of the import, each before its children
	byAccessor map[string]*mount   // the mounts, by their accessor at the old server
	identities identities          // the groups and entities of the old server
	logins     []*login            // the login roles and users of all namespaces
	linked     map[[2]string]bool  // the pairs of auth methods, by accessor, at both of which an entity has an alias
	listings   map[string][]string // the results of compareListing, since many roles have the same policies

	mu    sync.Mutex // guards items in add; all other uses are by one goroutine, while nothing is added
	items []*Item
}

// Read compares the two servers. It fails only if it cannot begin, or if ctx ends.
func Read(ctx context.Context, options Options) (*Plan, error) {
	p, err := connect(ctx, options)
	if err != nil {
		return nil, err
	}
	if err := p.checkSource(ctx); err != nil {
		return nil, err
	}
	if err := errors.Join(p.from.checkAccess(ctx), p.to.checkAccess(ctx)); err != nil {
		return nil, err
	}

	// The top namespace stands for the one in which the import begins. It exists here, and has no item of its own.
	p.readNamespace(ctx, &namespace{location: location{here: true, fields: p.routeFields}})
	p.settle()

	// This warning is given for every Vault or OpenBao, because the import cannot see which clients are in use.
	if !p.from.leasehold {
		p.warnings = append(p.warnings, "if Java or Node clients revoke leases, set vault_status_codes on every node: "+
			"they fail on the status 202 of a revocation without sync")
	}
	if unused := options.Secrets.unused(p.items); len(unused) > 0 {
		p.warnings = append(p.warnings, "the secrets file has paths that are not in the plan: "+some(unused))
	}
	return p, ctx.Err()
}

// connect returns an empty plan with the clients of both servers. It checks that the new server is a Leasehold before any token is sent,
// because VAULT_ADDR may still name the old one.
func connect(ctx context.Context, options Options) (p *Plan, err error) {
	p = &Plan{options: options, byAccessor: map[string]*mount{}, progress: progress{show: options.Progress, doing: "reading"}}
	if p.from, err = newServer("the old server", options.From, options.RetryFor); err != nil {
		return nil, err
	}
	if p.to, err = newServer("the new server", options.To, options.RetryFor); err != nil {
		return nil, err
	}

	if err := p.to.identify(ctx); err != nil {
		return nil, err
	}
	if !p.to.leasehold {
		return nil, fmt.Errorf("%s is not a Leasehold: -address or VAULT_ADDR must name the new server", p.to.client.Address())
	}
	return p, nil
}

// checkSource identifies the old server, and returns ErrSameServer if the import would copy a namespace onto itself.
func (p *Plan) checkSource(ctx context.Context) error {
	if err := p.from.identify(ctx); err != nil {
		return err
	}

	// Two addresses can lead to the same cluster, which its ID shows.
	same := p.from.client.Address() == p.to.client.Address() || (p.from.cluster != "" && p.from.cluster == p.to.cluster)
	if same && strings.Trim(p.options.From.Namespace, "/") == strings.Trim(p.options.To.Namespace, "/") {
		return ErrSameServer
	}
	return nil
}

// routeFields returns the parameters of a write to a path outside of mounts; nil if there is no such write.
func (p *Plan) routeFields(path string) *field.Table {
	fields, _ := p.options.API.Route(path)
	return fields
}

// add adds an item to the plan, and returns it. Several goroutines may call it at once.
func (p *Plan) add(item *Item) *Item {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.items = append(p.items, item)
	return item
}

// workers is the number of calls that are made at the same time.
const workers = 16

// progress counts the objects of a phase.
type progress struct {
	show func(doing string, done, total int)

	mu          sync.Mutex // guards the fields below, and the calls of show
	doing       string
	done, total int
}

// count adds to the numbers of finished and of known objects, and shows the result.
func (p *progress) count(done, total int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done, p.total = p.done+done, p.total+total
	if p.show != nil {
		p.show(p.doing, p.done, p.total)
	}
}

// each calls do with the numbers below n, several at a time, and waits for the calls. Once ctx has ended, it leaves out the rest.
func (p *progress) each(ctx context.Context, n int, do func(i int)) {
	p.count(0, n)

	var calls errgroup.Group
	calls.SetLimit(workers)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		calls.Go(func() error {
			// The context may have ended while this call waited for its turn.
			if ctx.Err() == nil {
				do(i)
				p.count(1, 0)
			}
			return nil
		})
	}

	// There is no error to check, because do records its own.
	_ = calls.Wait()
}
