//go:build system

package docs

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// ownNetworkVariable is set in the process that runInOwnNetwork starts.
const ownNetworkVariable = "DOCS_TEST_HAS_OWN_NETWORK"

func hasOwnNetwork() bool { return os.Getenv(ownNetworkVariable) != "" }

// runInOwnNetwork runs the calling test, with all its subtests at once, in a process with a network namespace and a cluster of its own.
// There it can change the firewall without touching the machine's. The namespace has only loopback, with one more address.
func runInOwnNetwork(t *testing.T, address string) {
	t.Helper()

	// The lock on the cluster's ports is a temporary file, which this process holds. Unprivileged servers need to enter the directory.
	temporary, err := os.MkdirTemp("", "leasehold-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(temporary)
	if err := os.Chmod(temporary, 0o755); err != nil {
		t.Fatal(err)
	}

	const script = `ip link set lo up && ip address add "$0" dev lo && exec "$@"`
	cmd := exec.Command("sh", "-c", script, address, os.Args[0], "-test.run=^"+t.Name()+"$", "-test.parallel=8", "-test.timeout=15m", "-test.v")
	cmd.Env = append(os.Environ(), ownNetworkVariable+"=1", "TMPDIR="+temporary)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		harness.NeedRoot(t, err)
	}

	t.Logf("in its own network:\n%s", out)
	if err != nil {
		t.Error(err)
	}
}
