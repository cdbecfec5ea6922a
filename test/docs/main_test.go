//go:build system

package docs

import (
	"fmt"
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

var cluster *harness.Cluster

func TestMain(m *testing.M) {
	var err error
	if cluster, err = harness.StartSteady(3, "85"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if code != 0 {
		fmt.Fprintln(os.Stderr, cluster.Logs(15))
	}
	cluster.Wipe()
	os.Exit(code)
}
