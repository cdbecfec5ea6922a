package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// need is an object that must exist here before another is written.
type need struct {
	on      *Item // the object that is needed
	exactly bool  // it must also be as at the old server, or someone could gain rights
}

// sort puts the items into the order in which they are written.
func (p *Plan) sort() {
	slices.SortFunc(p.items, func(a, b *Item) int {
		return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.depth, b.depth), cmp.Compare(a.Path, b.Path))
	})
}

// settle finishes a plan once everything is read. It passes the status of each object on to those that need it, withholds what would give
// someone more rights, and judges whether callers can move.
func (p *Plan) settle() {
	p.reportIdentities()
	p.sort()
	p.refuseFlawsAtMounts()

	// The items are sorted, so what an item needs has been handled before it. Login roles come last, in the loop below, because the
	// policies that they need can still be withheld there.
	for _, item := range p.items {
		if item.stage != loginStage {
			item.block(p.blocker(item))
		}
	}

	grantees, folded := p.identities.grantees(), p.foldedRoutes()
	p.linked, p.listings = p.identities.linked(), map[string][]string{}
	for _, ns := range p.namespaces {
		// These checks find where Vault and this server read the same policy differently.
		if !p.from.leasehold {
			p.warnOfWiderRules(ns)
			warnOfMissingSudo(ns)
			p.findCapitals(ns, folded)
		}

		// An item without fields is a list or a role that could not be read, and cannot be examined.
		var logins []*login
		for _, m := range ns.mounts {
			for _, item := range m.logins {
				if item.old != nil {
					logins = append(logins, p.examineLogin(m, item, grantees[m.accessor]))
				}
			}
		}

		p.withholdPoliciesOfExistingPrincipals(ns, logins)
		for _, l := range logins {
			status, why := p.loginBlocker(l)
			l.block(status, why)
			l.blocked = status
		}
		p.logins = append(p.logins, logins...)
	}
	p.judgeCallers()
}

// judgeCallers says for each login role whether its callers can move, by what is known so far.
func (p *Plan) judgeCallers() {
	var gaps []gap
	for _, item := range p.items {
		gaps = append(gaps, p.gapsOf(item)...)
	}
	for _, ns := range p.namespaces {
		p.findGaps(ns, gaps)
	}
	for _, l := range p.logins {
		l.judgeCallers(p.obstacle(l.Item))
	}
}

// blocker returns the status that an object gets from what it needs, and why; "" if nothing is in its way. A missing secret counts only if
// nothing worse is found.
func (p *Plan) blocker(item *Item) (status Status, why string) {
	for _, n := range item.needs {
		switch on := n.on; {
		case on.Status == Unsupported && !n.exactly:
			return Unsupported, fmt.Sprintf("it needs %s, which is unsupported", on.Path)
		case on.Status == Failed:
			return Withheld, fmt.Sprintf("it depends on %s, which could not be read", on.Path)
		case !on.works():
			return Withheld, fmt.Sprintf("it depends on %s, which is %s", on.Path, on.Status)
		case on.Status == Differs && n.exactly && !p.options.Overwrite:
			return Withheld, fmt.Sprintf("it depends on %s, which differs here", on.Path)
		case on.Status == NeedsSecret:
			status, why = NeedsSecret, "it needs the secret of "+on.Path
		}
	}
	return status, why
}

// block gives an object a status that prevents its write. An object that exists here as it is keeps its status, and at most gets a warning.
func (item *Item) block(status Status, why string) {
	switch {
	// An object that cannot be written anyway keeps its own reason. A kv tree does not: even if it has failed, its other values would be
	// written.
	case status == "" || (!item.works() && item.Values == nil):
	case item.Status == Same, item.Status == NotCompared:
		if status != NeedsSecret {
			item.warn("it already exists here, although %s", why)
		}

	// No secret is asked for if the object could not be written even with it.
	case status != NeedsSecret:
		item.Secrets = nil
		fallthrough

	// An object that lacks a secret of its own keeps that reason.
	case item.Status != NeedsSecret:
		item.set(status, "%s", why)
		item.write = nil
	}
}

// Apply writes what is new, and with Overwrite what differs. In a plan of ReadPaused, it resumes rotations. When ctx ends, it leaves the
// rest.
func (p *Plan) Apply(ctx context.Context) {
	p.applied, p.progress = true, progress{show: p.options.Progress, doing: "writing"}

	var due []*Item
	for _, item := range p.items {
		switch {
		case item.refused:
			// It counts as if the server had refused the write, so that the import fails.
			item.Result = Refused
		case item.Values != nil && item.write != nil:
			// A kv tree decides for each of its values whether to write it.
			due = append(due, item)
		case item.Status == Differs && (!p.options.Overwrite || item.write == nil):
			item.Result = Kept
		case item.Status == New, item.Status == Differs, item.Status == Paused:
			due = append(due, item)
		}
	}

	// An object counts as skipped until its write has another result, so an interruption needs no further step.
	for _, item := range due {
		item.Result = Skipped
	}

	// Objects of the same stage and depth do not depend on each other, and are written at the same time. A kv tree is written alone, and
	// copies several of its values at a time.
	for len(due) > 0 {
		n := 1
		for n < len(due) && due[n].stage == due[0].stage && due[n].depth == due[0].depth && due[n].stage != valueStage {
			n++
		}
		p.progress.each(ctx, n, func(i int) { due[i].apply(ctx) })
		due = due[n:]
	}

	// A write may have failed, which can change whether callers can move.
	p.judgeCallers()
}

// apply writes an object and sets its result. If something that it needs was not written, or the write is interrupted, the result stays
// Skipped.
func (item *Item) apply(ctx context.Context) {
	for _, n := range item.needs {
		if n.on.Result == Skipped || n.on.Result == Refused {
			item.Reason = "it needs " + n.on.Path + ", which was not written"
			return
		}
	}

	switch err := item.write(ctx); {
	case err != nil && ctx.Err() != nil && item.Values != nil:
		item.Reason = "interrupted: more may have been written; " + item.Reason
	case err != nil && ctx.Err() != nil:
		item.Reason = "interrupted: it may have been written"
	case err != nil:
		item.Result, item.Reason = Refused, err.Error()
	case item.Values != nil:
		item.setTreeResult()
	case item.Status == Differs:
		item.Result = Overwritten
	case item.Status == Paused:
		item.Result = Resumed
	default:
		item.Result = Created
	}
}

// setTreeResult sets the result of a kv tree. It goes by what was written, not by the plan: either server may have changed since.
func (item *Item) setTreeResult() {
	switch n := item.Values; {
	case n.Overwritten > 0:
		item.Result = Overwritten
	case n.Written > 0:
		item.Result = Created
	case n.StillDiffer > 0:
		item.Result = Kept
	default:
		item.Status, item.Result = Same, ""
	}
}
