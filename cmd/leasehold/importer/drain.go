package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/client"
)

// Remaining is what still lives at the old server.
type Remaining struct {
	Mounts []*Leases `json:"mounts"`
	Leases
	Errors  []string `json:"errors,omitempty"` // what could not be read; the counts are too low then
	Summary string   `json:"summary"`
}

// Leases counts the leases of a mount, or of all.
type Leases struct {
	Mount     string    `json:"mount,omitempty"`
	Count     int       `json:"leases"`
	Renewable int       `json:"renewable"`
	Endless   int       `json:"without_end"`
	LastEnd   time.Time `json:"last_end,omitzero"` // unless a lease is renewed
}

// add counts a lease by the response to its lookup, which is nil if that failed.
func (l *Leases) add(lease values) {
	l.Count++
	if lease.has("renewable") {
		l.Renewable++
	}
	if end := lease.time("expire_time"); end.After(l.LastEnd) {
		l.LastEnd = end.UTC()
	} else if end.IsZero() && lease != nil {
		l.Endless++
	}
}

// namespaces returns the path of a namespace and of all below it.
func (s *server) namespaces(ctx context.Context, path string, failed func(path string, err error)) []string {
	all := []string{path}
	children, _, err := s.list(ctx, path+namespaces.path)
	if err != nil {
		failed(path+namespaces.path, err)
	}
	for _, child := range children {
		child = strings.Trim(child, "/")
		if child != "" && strings.Count(path, "/") < maxDepth {
			all = append(all, s.namespaces(ctx, path+child+"/", failed)...)
		}
	}
	return all
}

// drain counts leases.
type drain struct {
	from     *server
	progress progress

	mu      sync.Mutex // guards the fields below
	total   Leases
	byMount map[string]*Leases
	errors  map[string]bool
}

// Drain counts the leases of the old server. It does not use the new one.
func Drain(ctx context.Context, options Options) (*Remaining, error) {
	from, err := newServer("the old server", options.From, options.RetryFor)
	if err == nil {
		err = from.identify(ctx)
	}
	if err == nil {
		err = from.checkAccess(ctx)
	}
	if err != nil && client.CodeOf(err) != client.Denied { // leases can be counted without the list of mounts
		return nil, err
	}
	d := &drain{from: from, progress: progress{show: options.Progress, doing: "counting"}, byMount: map[string]*Leases{},
		errors: map[string]bool{}}
	for _, ns := range from.namespaces(ctx, "", d.fail) {
		d.countNamespace(ctx, ns)
	}
	r := &Remaining{Mounts: []*Leases{}, Leases: d.total, Errors: slices.Sorted(maps.Keys(d.errors))}
	for _, mount := range slices.Sorted(maps.Keys(d.byMount)) {
		r.Mounts = append(r.Mounts, d.byMount[mount])
	}
	r.Summary = r.summarize()
	return r, ctx.Err()
}

func (d *drain) fail(path string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.errors[fmt.Sprintf("%s: %v", path, err)] = true
}

func (d *drain) countNamespace(ctx context.Context, ns string) {
	var mounts []string
	complete := true
	for _, table := range mountTables {
		entries, err := d.from.read(ctx, ns+table.path) // without them, mountOfLease guesses
		complete = complete && err == nil
		for _, path := range entries.names() {
			mounts = append(mounts, table.prefix+path)
		}
	}
	lookup := ns + "sys/leases/lookup/"
	ids := d.listLeases(ctx, lookup, mounts, complete)
	notFound := make([]bool, len(ids))
	d.progress.each(ctx, len(ids), func(i int) {
		mount := ns + mountOfLease(mounts, ids[i])
		var lease values
		switch response, err := d.from.write(ctx, lookup, values{"lease_id": ids[i]}); {
		case errors.Is(err, client.ErrLeaseNotFound):
			notFound[i] = true
			return
		case err != nil:
			d.fail(mount, err)
		default:
			lease = response.Data
		}
		d.add(mount, lease)
	})
	// A lease that was not found has ended meanwhile, or is hidden from the token. Only then is it still listed.
	byFolder := map[string]map[string]bool{}
	for i, id := range ids {
		if notFound[i] {
			folder, name := path.Split(id)
			if byFolder[folder] == nil {
				byFolder[folder] = map[string]bool{}
			}
			byFolder[folder][name] = true
		}
	}
	for folder, missed := range byFolder {
		names, _, err := d.from.list(ctx, lookup+folder)
		if err != nil {
			d.fail(lookup+folder, err)
		}
		for _, name := range names {
			if missed[name] {
				mount := ns + mountOfLease(mounts, folder+name)
				d.fail(mount, errHidden)
				d.add(mount, nil)
			}
		}
	}
}

// listLeases returns the IDs of a namespace's leases. Vault decides a LIST of the top folder by the rule for sys/leases/lookup, which
// even the default policy has, and not by one for sys/leases/lookup/*. If it refuses, a complete list of mounts has the same folders.
func (d *drain) listLeases(ctx context.Context, lookup string, mounts []string, complete bool) []string {
	var refused error
	ids := d.from.walk(ctx, &d.progress, lookup, func(folder string, err error) {
		if folder == "" && client.CodeOf(err) == client.Denied {
			refused = err
		} else {
			d.fail(lookup+folder, err)
		}
	})
	if refused == nil {
		return ids
	}
	if !complete {
		d.fail(lookup, fmt.Errorf("%w: the token needs list and sudo on exactly this path, with its slash", refused))
	}
	for _, mount := range mounts {
		failFolder := func(folder string, err error) { d.fail(lookup+mount+folder, err) }
		for _, id := range d.from.walk(ctx, &d.progress, lookup+mount, failFolder) {
			ids = append(ids, mount+id)
		}
	}
	return ids
}

var errHidden = errors.New("leases are listed, but looking them up fails: the token needs update on sys/leases/lookup")

func (d *drain) add(mount string, lease values) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byMount[mount] == nil {
		d.byMount[mount] = &Leases{Mount: mount}
	}
	d.byMount[mount].add(lease)
	d.total.add(lease)
}

func mountOfLease(mounts []string, id string) string {
	for _, mount := range mounts {
		if strings.HasPrefix(id, mount) {
			return mount
		}
	}
	rest, auth := strings.CutPrefix(id, "auth/")
	first, _, _ := strings.Cut(rest, "/")
	if auth {
		return "auth/" + first + "/"
	}
	return first + "/"
}

func (r *Remaining) summarize() string {
	text := fmt.Sprintf("Leases at the old server: %d", r.Count)
	if len(r.Errors) > 0 {
		text += " or more, since not all could be read"
	}
	if !r.LastEnd.IsZero() {
		text += ". The last one expires at " + r.LastEnd.Format(time.RFC3339)
	}
	if r.Renewable > 0 {
		text += fmt.Sprintf(", unless it or another is renewed (renewable: %d)", r.Renewable)
	}
	if r.Endless > 0 {
		text += fmt.Sprintf(". Never expiring: %d", r.Endless)
	}
	return text + "."
}
