package accessapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// accessorSteps is the number of tokens visited under one read lock, so that a long list does not delay writers.
const accessorSteps = 1000

// listAccessors serves auth/token/accessors: the valid tokens of the call's namespace.
func (h *tokenHandlers) listAccessors(c route.Call) (route.Response, error) {
	p, err := route.ReadPage(c)
	if err != nil {
		return route.Response{}, err
	}
	keys, more := h.liveAccessors(c, p)
	return p.Response(c, keys, more)
}

// liveAccessors returns one page, in order of accessors, and whether there are more. It skips tokens that have ended, which
// remain until everything that depends on them is gone.
func (h *tokenHandlers) liveAccessors(c route.Call, p route.Page) (keys []string, more bool) {
	// The loop looks for one accessor more than the page holds, which shows that there are more. rest means that the state has further
	// ones.
	after, rest := p.After, true
	for rest && len(keys) <= p.Limit {
		h.state.Read(func(v *fsm.View) {
			var step []string
			step, rest = v.Accessors(c.Namespace().ID, after, accessorSteps)
			for _, accessor := range step {
				after = accessor
				if t := v.TokenByAccessor(accessor); v.TokenAlive(t, c.Now()) && t.NumUses != lease.SpentUses {
					keys = append(keys, accessor)
				}
			}
		})
	}

	if len(keys) > p.Limit {
		return keys[:p.Limit], true
	}
	return keys, false
}
