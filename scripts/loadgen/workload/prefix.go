package workload

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

func definePrefix(flags *flag.FlagSet, t *target) command.Run {
	leases := command.Count(flags, "leases", 100_000, "in the tree")
	clients := command.Count(flags, "clients", 16, "clients that renew other leases meanwhile")

	return t.inMount(func(ctx context.Context) error {
		ids, err := t.fill(ctx, "tree", *leases)
		if err != nil {
			return err
		}
		others, err := t.fill(ctx, "others", otherLeases)
		if err != nil {
			return err
		}
		return t.revokeBeside(ctx, tree{folder: "tree", leases: len(ids), member: ids[len(ids)-1]}, others, *clients)
	})
}

// tree is the leases in a folder of the mount.
type tree struct {
	folder string
	leases int    // their number
	member string // the ID of one of them
}

// revokeBeside revokes a tree while clients renew other leases, and prints the results of both.
func (t *target) revokeBeside(ctx context.Context, which tree, others []string, clients int) error {
	// The renewals get a moment to start.
	stop := t.renewBeside(ctx, others, clients)
	measure.Sleep(ctx, 200*time.Millisecond)

	acknowledged, gone, err := t.revokeTree(ctx, which)
	renewals := stop()
	if err != nil {
		return err
	}

	fmt.Printf("revoke-prefix over %d leases: acknowledged after %s, all gone after %s\n",
		which.leases, measure.Round(acknowledged), measure.Round(gone))
	renewals.Print("renew beside")
	return nil
}

// revokeTree revokes a tree, and returns the time until that was acknowledged, and until no node had a lease of it.
func (t *target) revokeTree(ctx context.Context, which tree) (acknowledged, gone time.Duration, err error) {
	c := t.control()
	defer c.Close()

	begin := time.Now()
	if err := c.Write(ctx, "sys/leases/revoke-prefix/"+t.mount+"/"+which.folder, api.Fields{"sync": false}); err != nil {
		return 0, 0, err
	}
	acknowledged = time.Since(begin)

	// From now on a renewal of any of the leases must fail, even if the sweep has not marked it yet.
	if status := api.Status(c.Renew(ctx, which.member)); status != http.StatusBadRequest {
		return 0, 0, fmt.Errorf("the renewal of a lease of the revoked tree got the status %d instead of 400", status)
	}

	err = t.awaitEmpty(ctx, which.folder)
	return acknowledged, time.Since(begin), err
}

// awaitEmpty waits until no node in t.addresses lists a lease in a folder of the mount.
func (t *target) awaitEmpty(ctx context.Context, folder string) error {
	nodes := t.pool(len(t.addresses), t.addresses...)
	defer nodes.close()

	for _, c := range nodes {
		list := func(ctx context.Context) error {
			_, err := c.Send(ctx, http.MethodGet, "sys/leases/lookup/"+t.mount+"/"+folder+"?list=true&limit=1", nil)
			return err
		}

		// An empty list has the status 404.
		if err := awaitStatus(ctx, 5*time.Minute, 10*time.Millisecond, http.StatusNotFound, list); err != nil {
			return fmt.Errorf("wait for the end of %s/%s: %w", t.mount, folder, err)
		}
	}
	return nil
}
