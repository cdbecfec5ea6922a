//go:build faults

package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/failover/faults"
)

// plantedSlips make the nodes forget what protects the leases from a fault. spoil is called for each node while all nodes are
// down; lost is the node whose disk was lost. before is called when the fault begins.
var plantedSlips = []struct {
	fault  string
	before func(data string) error
	spoil  func(data string, lost bool) error
}{
	{fault: emptiedDisk, spoil: func(data string, lost bool) error {
		if !lost {
			return nil
		}
		// The node believes that it has never acknowledged anything.
		return os.WriteFile(filepath.Join(data, "identity.json"), []byte(`{"standing": "founder"}`), 0o600)
	}},
	{fault: oldDisk, spoil: func(data string, lost bool) error {
		if lost {
			return nil
		}
		return os.Remove(filepath.Join(data, "notes")) // how far the others' disks were
	}},
	{
		fault: faults.CorrectedClocks,
		before: func(data string) error {
			return copyFile(filepath.Join(data, "clock"), filepath.Join(data, "clock.old"))
		},
		spoil: func(data string, _ bool) error {
			return os.Rename(filepath.Join(data, "clock.old"), filepath.Join(data, "clock"))
		},
	},
}

func copyFile(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o600)
}

// TestPlantedSlipsAreFound: when the nodes lack the records that protect them from an emptied disk, from a disk that was set back, or
// from clocks that were corrected, leases are lost, and a run must find this.
func TestPlantedSlipsAreFound(t *testing.T) {
	for _, p := range plantedSlips {
		t.Run(strings.ReplaceAll(p.fault, " ", "_"), func(t *testing.T) {
			o := Options{Others: 1, Only: p.fault, Seed: 1, Dir: t.TempDir(), Log: t.Logf}
			c, env := startInEnvironment(t)
			data := func(node int) string { return filepath.Join(c.Dir(node), "data") }

			o.plant = func(r *Run, f faults.Fault) faults.Fault {
				strike := f.Strike
				f.Strike = func(ctx context.Context, struck int) (func() error, error) {
					leader, err := r.leader(ctx)
					for node := 1; node <= c.Size() && p.before != nil; node++ {
						err = errors.Join(err, p.before(data(node)))
					}
					if err != nil {
						return nil, err
					}

					heal, err := strike(ctx, struck)
					if err != nil {
						return nil, err
					}

					for node := 1; node <= c.Size(); node++ {
						err = errors.Join(err, p.spoil(data(node), node == struck))
					}
					if struck != 0 { // otherwise this node would notice the loss, and stop
						err = errors.Join(err, replaceData(data(leader), ""))
					}
					if err != nil {
						return nil, errors.Join(err, heal())
					}
					return heal, nil
				}
				return f
			}

			report, err := Play(t.Context(), o, c, env)
			if err != nil {
				t.Fatal(err)
			}
			if found := fmt.Sprint(report.Violations); !strings.Contains(found, "S1") {
				t.Errorf("leases were lost, and the run found %q", found)
			}
		})
	}
}
