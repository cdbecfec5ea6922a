package backend

import (
	"errors"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/lease"
)

// Registry finds backends by mount type. The server reaches the targets of engines only through it. Callers look an engine up for
// each piece of work and do not keep it, because a drill may begin in between. Tasks and Rotators are the exceptions.
type Registry struct {
	byType  map[string]*Spec // the engines, by mount type
	isDrill func() bool      // reports whether the cluster is a drill; nil if it never is
	calls   *CallLog         // where targets record their calls; may be nil
}

// NewRegistry makes a Registry of list.
func NewRegistry(list ...Backend) Registry {
	r := Registry{byType: make(map[string]*Spec, len(list))}
	for _, b := range list {
		r.Add(b)
	}
	return r
}

// Add adds a backend, or replaces that of its type, in all copies of r. It must not be called while they are in use.
func (r Registry) Add(b Backend) {
	s := b.Spec()
	r.byType[s.Type] = s
}

// WithDrill returns a Registry whose engines cannot reach their targets while isDrill returns true.
func (r Registry) WithDrill(isDrill func() bool) Registry {
	r.isDrill = isDrill
	return r
}

// WithCalls returns a Registry whose targets record their calls in a log.
func (r Registry) WithCalls(calls *CallLog) Registry {
	r.calls = calls
	return r
}

// Calls returns the log of WithCalls, nil if there is none.
func (r Registry) Calls() *CallLog { return r.calls }

// OfType returns the backend of a mount type, nil if there is none.
func (r Registry) OfType(mountType string) *Spec { return r.gate(r.byType[mountType]) }

// Of returns the backend that serves a mount, nil if there is none.
func (r Registry) Of(m *lease.Mount) *Spec {
	if s := r.OfType(m.Type); s != nil {
		return s.For(m.Options)
	}
	return nil
}

// Target returns the target side of a mount type, and whether it has one.
func (r Registry) Target(mountType string) (Target, bool) {
	s := r.OfType(mountType)
	if s == nil || s.Target == nil {
		return nil, false
	}

	if r.calls == nil {
		return s.Target, true
	}
	return observedTarget{s.Target, r.calls}, true
}

// HasTarget reports whether a mount type has a target. It does not read the state, so it may be called inside a view.
func (r Registry) HasTarget(mountType string) bool {
	s := r.byType[mountType]
	return s != nil && s.Target != nil
}

// Disabler returns the target of a mount type if it implements Disabler, which none does in a drill. Its calls are not recorded in the
// CallLog: a lockout that fails does not show that the target is down, and one that succeeds does not show that it can destroy.
func (r Registry) Disabler(mountType string) (Disabler, bool) {
	s := r.OfType(mountType)
	if s == nil {
		return nil, false
	}
	d, ok := s.Target.(Disabler)
	return d, ok
}

// MayShareTarget returns the mounts in all that may have objects at the target of m: first m itself, as it is in all, then those of its
// type, and then all others with a target. Other engines can reach the same target too, for example through a webhook.
func (r Registry) MayShareTarget(m *lease.Mount, all []*lease.Mount) []*lease.Mount {
	var itself, alike, others []*lease.Mount
	for _, other := range all {
		switch _, hasTarget := r.Target(other.Type); {
		case other.ID == m.ID:
			itself = append(itself, other)
		case other.Type == m.Type:
			alike = append(alike, other)
		case hasTarget:
			others = append(others, other)
		}
	}
	return slices.Concat(itself, alike, others)
}

// gate returns s, or in a drill its disconnected copy if it has a target. Auth methods stay connected: they only ask their providers
// whether a login is valid.
func (r Registry) gate(s *Spec) *Spec {
	if s != nil && s.Target != nil && r.isDrill != nil && r.isDrill() {
		return disconnect(s)
	}
	return s
}

// Tasks returns the tasks by mount type, also in a drill: whoever runs them must check for that.
func (r Registry) Tasks() map[string][]Task {
	tasks := make(map[string][]Task)
	for _, s := range r.byType {
		tasks[s.Type] = s.Tasks
	}
	return tasks
}

// Rotators returns the rotators by mount type, also in a drill: whoever runs them must check for that.
func (r Registry) Rotators() map[string][]Rotator {
	rotators := make(map[string][]Rotator)
	for _, s := range r.byType {
		rotators[s.Type] = s.Rotators
	}
	return rotators
}

// Resolve returns the type and the options of a mount that is enabled by a name, which may be an alias.
func (r Registry) Resolve(name string, options map[string]string) (string, map[string]string) {
	for _, engine := range r.byType {
		for _, s := range append([]*Spec{engine}, engine.Variants...) {
			if slices.Contains(s.Aliases, name) {
				// The options that the alias stands for override those that were sent.
				all := make(map[string]string)
				maps.Copy(all, options)
				maps.Copy(all, s.Options)
				return engine.Type, all
			}
		}
	}
	return name, options
}

// aliasOption is the option of a mount that records the ShownAlias by which it was enabled.
const aliasOption = ConfigOption + "type"

// ResolveShown returns the type and the options of a mount that is enabled by the ShownAlias of an engine. The options are those that were
// sent, and aliasOption. For any other name, the type is "".
func (r Registry) ResolveShown(name string, options map[string]string) (string, map[string]string) {
	for _, engine := range r.byType {
		if name != "" && engine.ShownAlias == name {
			all := map[string]string{aliasOption: name}
			maps.Copy(all, options)
			return engine.Type, all
		}
	}
	return "", nil
}

// ShownType returns the type of a mount as reads of it return it.
func (r Registry) ShownType(m *lease.Mount) string {
	if s := r.byType[m.Type]; s != nil && s.ShownAlias != "" && m.Options[aliasOption] == s.ShownAlias {
		return s.ShownAlias
	}
	return m.Type
}

// Close closes the backends that keep connections.
func (r Registry) Close() (err error) {
	for _, s := range r.byType {
		if s.Close != nil {
			err = errors.Join(err, s.Close())
		}
	}
	return err
}
