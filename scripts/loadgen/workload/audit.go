package workload

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const auditDetails = `The runs alternate, so that both see the same machine. Every node writes the device's file.`

// auditDevice is the path of the audit device for the measurement.
const auditDevice = "sys/audit/leasehold-bench"

func defineAudit(flags *flag.FlagSet, t *target) command.Run {
	clients := command.Count(flags, "clients", 64, "connections")
	rounds := command.Count(flags, "rounds", 3, "runs of each kind")
	duration := command.Length(flags, "duration", 5*time.Second, "of each run")
	file := flags.String("file", "", "file of the audit device, on each node (default: a temporary one)")

	return t.inMount(func(ctx context.Context) error {
		if *file == "" {
			dir, err := os.MkdirTemp("", "leasehold-bench-")
			if err != nil {
				return err
			}
			defer os.RemoveAll(dir)
			*file = filepath.Join(dir, "audit.log")
		}

		p := t.pool(*clients, t.addresses[0])
		issue := func() *measure.Sample {
			load := measure.Load{Clients: *clients, Duration: *duration, Nodes: t.nodes}
			return load.Run(ctx, func(ctx context.Context, client, _ int) error {
				_, err := p[client].Issue(ctx, t.mount+"/audit", api.LongTTL)
				return err
			})
		}

		cost, err := measureCost(*rounds,
			&variant{name: "issue", run: func() (*measure.Sample, error) { return issue(), nil }},
			&variant{name: "with audit", run: func() (*measure.Sample, error) { return t.audited(ctx, *file, issue) }})
		if err != nil {
			return err
		}
		fmt.Printf("of the issues of %d clients, a file device costs %s\n", *clients, cost)
		return nil
	})
}

// audited runs a load while an audit device writes to file.
func (t *target) audited(ctx context.Context, file string, load func() *measure.Sample) (*measure.Sample, error) {
	c := t.control()
	defer c.Close()
	if err := c.Write(ctx, auditDevice, api.Fields{"type": "file", "options": api.Fields{"file_path": file}}); err != nil {
		return nil, err
	}

	// The device is disabled again even after an interrupt.
	s := load()
	return s, c.Delete(context.WithoutCancel(ctx), auditDevice)
}
