package workload

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// local is a target whose nodes a script on this machine stops and starts.
type local struct {
	*target
	script  string
	members []string // the addresses of the nodes, in the order in which the script numbers them
}

// defineLocal adds the flag for the script.
func defineLocal(flags *flag.FlagSet, t *target) *local {
	l := &local{target: t}
	flags.StringVar(&l.script, "script", "scripts/cluster.sh", "script that runs the local cluster")
	return l
}

// inMount is that of the target, after all members have been found.
func (l *local) inMount(run command.Run) command.Run {
	return func(ctx context.Context) (err error) {
		if l.members, err = l.allNodes(ctx); err != nil {
			return err
		}
		l.addresses = l.members
		return l.target.inMount(run)(ctx)
	}
}

// runScript runs a verb of the script for one node. node counts from 0, and the script counts from 1.
func (l *local) runScript(ctx context.Context, verb string, node int) error {
	if out, err := exec.CommandContext(ctx, l.script, verb, strconv.Itoa(node+1)).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s %d: %w: %s", l.script, verb, node+1, err, out)
	}
	return nil
}

// awaitSettled waits until one member leads and all others follow, and returns the leader's index.
func (l *local) awaitSettled(ctx context.Context) (leader int, err error) {
	if leader, err = api.AwaitLeader(ctx, l.config, l.members); err != nil {
		return 0, fmt.Errorf("the cluster did not recover: %w", err)
	}

	// A node that was just restarted gets another second to catch up.
	measure.Sleep(ctx, time.Second)
	return leader, nil
}
