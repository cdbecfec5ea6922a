//go:build faults

package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/test/failover/faults"
)

// TestEveryFault is TestFaults with all kinds of faults. scripts/failover.sh sets its options.
func TestEveryFault(t *testing.T) {
	o := Options{
		Compose: os.Getenv("LEASEHOLD_COMPOSE") == "1",
		Long:    os.Getenv("LEASEHOLD_LONG") == "1",
		Kills:   envInt(t, "LEASEHOLD_KILLS", 20),
		Others:  envInt(t, "LEASEHOLD_OTHERS", 1),
		Only:    os.Getenv("LEASEHOLD_ONLY"),
		Out:     os.Getenv("LEASEHOLD_RESULTS"),
		Command: os.Getenv("LEASEHOLD_COMMAND"),
		Measure: true,
	}

	switch {
	case o.Compose:
		c, env := startContainers(t)
		play(t, o, c, env)
	case os.Getenv("LEASEHOLD_SIGNALS") == "1":
		play(t, o, startPlain(t), nil)
	default:
		c, env := startInEnvironment(t)
		play(t, o, c, env)
	}
}

// startContainers starts the nodes of docker-compose.yml.
func startContainers(t *testing.T) (Cluster, faults.Environment) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	if err := faults.MissingForContainers(); err != nil {
		t.Logf("NOT RUN: partitions: %v", err)
	}
	c, err := startCompose(root)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Wipe)
	return c, &faults.Containers{Network: composeNetwork, Alias: func(node int) string { return fmt.Sprintf("n%d", node) }}
}
