package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
)

// description is the description of the mounts that a measurement enables. A mount with another description is never disabled.
const description = "leasehold bench"

// mount is what a measurement needs to know of a mount.
type mount struct {
	Type        string `json:"type"`
	Description string `json:"description"`
}

// ownMount is the mount for the leases.
var ownMount = mount{Type: "lease", Description: description}

// inMount returns a workload that finds the leader, and enables the mount or takes over the one that an earlier run has left. It then
// calls run, and disables the mount. After a failure the mount stays, so that one can look at it.
func (t *target) inMount(run command.Run) command.Run {
	return func(ctx context.Context) error {
		m, err := t.enable(ctx)
		if err != nil {
			return err
		}
		if m != ownMount {
			return t.errForeign()
		}

		// An interrupted run is no failure of the cluster, and is tidied up too.
		err = run(ctx)
		if err != nil && ctx.Err() == nil {
			return err
		}
		return errors.Join(err, t.removeOwn(ctx, "sys/mounts/"+t.mount))
	}
}

// enable puts the leader first, and enables ownMount at t.mount. It returns that, or the mount that was there already.
func (t *target) enable(ctx context.Context) (mount, error) {
	if err := t.leaderFirst(ctx); err != nil {
		return mount{}, err
	}
	c := t.control()
	defer c.Close()

	refusal := c.Write(ctx, "sys/mounts/"+t.mount, ownMount)
	if refusal == nil {
		return ownMount, nil
	}

	// If the path is in use, the status is 400. That has other causes too, so the refusal is reported unless a mount can be read there.
	var existing mount
	if api.Status(refusal) != http.StatusBadRequest || c.Read(ctx, "sys/mounts/"+t.mount, &existing) != nil {
		return mount{}, fmt.Errorf("enable the mount %s/: %w", t.mount, refusal)
	}
	return existing, nil
}

// errForeign returns the error for a mount that the measurement must not use.
func (t *target) errForeign() error {
	return fmt.Errorf("the mount %s/ was not enabled by the load generator, and is left alone: choose a free path with -mount", t.mount)
}

// write is a step of the set-up of a workload.
type write struct {
	path string
	body any
}

// setUp makes the writes in order, and ends at the first that fails.
func (t *target) setUp(ctx context.Context, writes ...write) error {
	c := t.control()
	defer c.Close()

	for _, w := range writes {
		if err := c.Write(ctx, w.path, w.body); err != nil {
			return err
		}
	}
	return nil
}

// removeOwn disables the engine or auth method at an API path, if a measurement has enabled it, even if ctx has ended. It reads the
// description again first, since a run is long enough for somebody to replace the mount.
func (t *target) removeOwn(ctx context.Context, path string) error {
	ctx = context.WithoutCancel(ctx)
	c := t.control()
	defer c.Close()

	var m mount
	if err := c.Read(ctx, path, &m); err != nil {
		return err
	}
	if m.Description != description {
		return fmt.Errorf("%s no longer has the description %q, and is left alone", path, description)
	}
	return c.Delete(ctx, path)
}
