//go:build servers

package programs

import (
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// createUser begins the creation statements of every role here.
const createUser = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`

// node is a real Leasehold node, and a client with its root token.
type node struct {
	*harness.Cluster
	api *client.Client
}

// startNode starts a node on ports that begin with the given two digits. Those ports are the test's own until it ends.
func startNode(t *testing.T, ports string) *node {
	t.Helper()
	cluster, err := harness.StartSteady(1, ports)
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(cluster.Logs(20))
		}
		cluster.Wipe()
	})

	// A retry would hide a request that has failed.
	api, err := client.New(client.Config{Address: cluster.Nodes[0], Token: cluster.Token, MaxRetries: client.NoRetries})
	must(t, err)
	return &node{cluster, api}
}

// command runs a command of leasehold that must succeed, and returns all that it has printed.
func (n *node) command(t *testing.T, args ...string) string {
	t.Helper()
	stdout, stderr, code := n.CLI(args...)
	if code != 0 {
		t.Fatalf("leasehold %q exits with %d:\n%s%s", args, code, stdout, stderr)
	}
	return stdout + stderr
}

// leases counts the leases of the mount postgresql, including those that wait for their revocation.
func (n *node) leases(t *testing.T) (count int) {
	t.Helper()
	for _, err := range n.api.AllLeases(t.Context(), client.Search{Prefix: "postgresql/"}, client.SearchOptions{}) {
		must(t, err)
		count++
	}
	return count
}

// environment returns the variables for a program. It inherits none, since one such as PGSERVICE could point it at another server.
func environment(t *testing.T, home string) []string {
	t.Helper()
	return []string{"PATH=" + postgresPrograms(t) + ":/usr/bin", "HOME=" + home, "LC_ALL=C.UTF-8", "TZ=UTC"}
}

// postgresPrograms returns the directory of PostgreSQL's programs. Of several versions it takes the same as dbtest.
func postgresPrograms(t *testing.T) string {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(found) == 0 {
		t.Fatal("PostgreSQL is not on this machine: run the test with scripts/servers/inside.sh")
	}
	return filepath.Dir(found[len(found)-1])
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
