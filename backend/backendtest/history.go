package backendtest

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// Limits of a history.
const (
	historySteps = 80 // the number of random steps
	settleEvery  = 10 // the number of steps between two comparisons with the target
	maxAlive     = 6  // the most leases that are active at once
)

// history is a random sequence of the calls of lessors and revokers, with faults and crashes.
type history struct {
	*rig
	chance *rand.Rand
	faults []Fault // the faults to choose from

	living []*credential // active leases
	ending []*credential // leases that still have to be destroyed
	gone   []*credential // leases for which a Destroy has succeeded
}

// testHistory checks that after any sequence of faults and retries, the target and the inventory have exactly the objects of the
// active leases.
func testHistory(r *rig) {
	h := &history{rig: r, chance: rand.New(rand.NewPCG(testseed.Get(r.T), 0))}

	// Calls that hang are left out, because they take long and have tests of their own.
	for _, f := range append(slices.Clone(faults), r.Also...) {
		if !f.hangs() {
			h.faults = append(h.faults, f)
		}
	}

	for step := 1; step <= historySteps && !r.Failed(); step++ {
		h.step()
		if step%settleEvery == 0 {
			h.settle()
		}
	}

	// In the end all leases are revoked, and nothing may be left.
	h.ending, h.living = append(h.ending, h.living...), nil
	h.settle()
}

// step takes one random step: it issues, renews or revokes a lease, retries a destruction, or repeats one that has succeeded.
func (h *history) step() {
	// If the step that was drawn is not possible, the next one that is possible is taken, if there is one.
	switch n := h.chance.IntN(10); {
	case n < 4 && len(h.living) < maxAlive:
		h.issue()
	case n < 6 && len(h.living) > 0:
		h.prolong(h.living[h.chance.IntN(len(h.living))])
	case n < 8 && len(h.living) > 0:
		c := take(h.chance, &h.living)
		h.ending = append(h.ending, c)
		h.attempt()
	case n < 9 && len(h.ending) > 0:
		h.attempt()
	case len(h.gone) > 0:
		c := h.gone[h.chance.IntN(len(h.gone))]
		h.must("destroy once more what is gone", h.destroy(c))
	}
}

// withFault makes a call, half of the time with a fault.
func (h *history) withFault(call func() error) error {
	if h.chance.IntN(2) == 0 {
		h.Plant(h.faults[h.chance.IntN(len(h.faults))])
		defer h.Heal()
	}
	return call()
}

// issue creates the object of a new lease, which then either becomes active or has to be rolled back.
func (h *history) issue() {
	c := h.prepare()
	err := h.withFault(func() error { return h.create(c) })

	// A client may repeat a failed request with the same idempotency key.
	if err != nil && h.chance.IntN(2) == 0 {
		err = h.withFault(func() error { return h.create(c) })
	}

	// The intent is rolled back if the creation has failed, or if the leader crashes before the lease is active.
	if err != nil || h.chance.IntN(4) == 0 {
		c.internal = c.plan.Internal
		h.ending = append(h.ending, c)
		return
	}
	h.living = append(h.living, c)
}

// prolong renews a lease by a minute. If that fails, the lease keeps its former end.
func (h *history) prolong(c *credential) {
	before := *c
	c.extend(time.Minute)

	err := h.withFault(func() error { return h.renew(c) })
	if err != nil {
		*c = before
		if errors.Is(err, backend.ErrRefused) {
			h.Errorf("renew: %v ends renewability, but the target only failed", err)
		}
	}

	h.wantUntil(c)
}

// attempt tries to destroy one of the leases in ending, sometimes from two nodes at once. If one call succeeds, the object must be gone.
func (h *history) attempt() {
	c := take(h.chance, &h.ending)

	var errs []error
	if h.chance.IntN(4) == 0 {
		second := *c
		_ = h.withFault(func() error {
			errs = together(func() error { return h.destroy(c) }, func() error { return h.destroy(&second) })
			return nil
		})
	} else {
		errs = append(errs, h.withFault(func() error { return h.destroy(c) }))
	}

	for _, err := range errs {
		if backend.IsPermanent(err) {
			h.Errorf("destroy: %v is permanent, but the target only failed", err)
		}
	}

	if slices.Contains(errs, nil) {
		h.wantLiving(c, 0)
		h.gone = append(h.gone, c)
		return
	}
	h.ending = append(h.ending, c)
}

// settle completes all destructions without faults, and checks that exactly the objects of the active leases are left.
func (h *history) settle() {
	h.Helper()
	for _, c := range h.ending {
		h.must("destroy without faults", h.destroy(c))
	}
	h.gone, h.ending = append(h.gone, h.ending...), nil

	h.wantExactly("settled", h.living...)
}

// take removes a random credential from the list and returns it.
func take(chance *rand.Rand, from *[]*credential) *credential {
	i := chance.IntN(len(*from))
	c := (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	return c
}
