//go:build manual

package neighbours

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// BenchmarkAnAuditor measures reads of all namespaces with the command line, on one node, while a neighbour renews a lease. The tenant
// "one" has 1,000,000 leases, "many" has them in 1,000 namespaces, and "tenth" has 100,000 in 100.
//
//	go test -tags=manual -run=NONE -bench=AnAuditor -benchtime=1x -timeout=1h -v ./test/neighbours
func BenchmarkAnAuditor(b *testing.B) {
	nodes, err := harness.StartSteady(1, ports)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(nodes.Wipe)
	c := &cluster{Cluster: nodes, b: b, leader: nodes.Nodes[0]}
	c.operator = c.newAdmin("", nodes.Token)

	c.fillTenant("one", 1, 1_000_000)
	c.fillTenant("many", 1000, 1000)
	c.fillTenant("tenth", 100, 1000)
	c.fillTenant("neighbour", 1, 0)
	neighbour := c.newAdmin("neighbour/0", nodes.Token)
	kept := neighbour.issue("workers/kept", 1, time.Hour)[0]

	reads := []struct {
		what, tenant string
		lines        int // how many the output has at least
		args         []string
	}{
		{"the file", "one", 1_000_000, []string{"search", "-format=csv"}},
		{"the file", "many", 1_000_000, []string{"search", "-format=csv"}},
		{"the file", "tenth", 100_000, []string{"search", "-format=csv"}},
		{"a user name", "many", 0, []string{"search", "-username=v-app-lh-0a1b2c3d-sRYMvfr0Jt"}},
		{"the statistics", "many", 1000, []string{"stats"}},
		{"the statistics by role", "many", 1, []string{"stats", "-by=role"}},
	}

	fmt.Println("| read | tenant | time | the node's extra memory | the command's memory | slowest renewal |\n|---|---|---|---|---|---|")
	for range 3 {
		for _, r := range reads {
			stop := c.watchNeighbour(neighbour, kept)
			args := slices.Concat([]string{"lease"}, r.args, []string{"-all-namespaces", "-namespace=" + r.tenant})
			took, commandMiB := c.timeCommand(r.lines, args)
			slowest, nodeMiB := stop()
			fmt.Printf("| %s | `%s` | %s | %d MiB | %d MiB | %s |\n", r.what, r.tenant, milliseconds(took), nodeMiB, commandMiB,
				milliseconds(slowest))
		}
	}
}

// fillTenant creates a tenant with some namespaces below it, and as many leases in each.
func (c *cluster) fillTenant(name string, namespaces, leases int) {
	c.operator.write("sys/namespaces/"+name, nil)
	for i := range namespaces {
		c.operator.write(fmt.Sprint(name, "/sys/namespaces/", i), nil)
		path := fmt.Sprint(name, "/", i)
		c.operator.write(path+"/sys/mounts/workers", fields{"type": "lease"})
		c.operator.issue(path+"/workers/build", leases, 2*time.Hour)
	}
}

// watchNeighbour renews a lease a hundred times a second. stop returns the slowest renewal, and by how many MiB the node has grown at most.
func (c *cluster) watchNeighbour(neighbour *admin, id string) (stop func() (slowest time.Duration, grown int)) {
	ctx, cancel := context.WithCancel(c.b.Context())
	before := c.memoryOf(0, "RssAnon")
	var slowest time.Duration
	var grown int

	var watching sync.WaitGroup
	watching.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			begin := time.Now()
			if _, err := neighbour.api.Batch(c.b.Context(), []client.BatchItem{{Operation: client.BatchRenew, LeaseID: id}}); err != nil {
				c.b.Error(err)
			}
			slowest = max(slowest, time.Since(begin))
			grown = max(grown, c.memoryOf(0, "RssAnon")-before)
		}
	})

	return func() (time.Duration, int) {
		cancel()
		watching.Wait()
		return slowest, grown
	}
}

// commandOutput counts the lines that a command prints, and notes its memory meanwhile. The peak that the system reports at the end would
// be that of this process, from which the command was forked.
type commandOutput struct {
	cmd        *exec.Cmd
	lines, mib int
}

func (o *commandOutput) Write(b []byte) (int, error) {
	before := o.lines
	o.lines += bytes.Count(b, []byte("\n"))

	if before == 0 || before/10_000 != o.lines/10_000 {
		o.mib = max(o.mib, memoryOfProcess(strconv.Itoa(o.cmd.Process.Pid), "VmHWM"))
	}
	return len(b), nil
}

// timeCommand runs the command line, which must print at least some lines. It returns its duration, and its peak memory in MiB if
// that could be read before it ended.
func (c *cluster) timeCommand(lines int, args []string) (time.Duration, int) {
	var stderr bytes.Buffer
	cmd := exec.Command(c.Bin, args...)
	cmd.Env = c.Env()
	printed := commandOutput{cmd: cmd}
	cmd.Stdout, cmd.Stderr = &printed, &stderr

	begin := time.Now()
	if err := cmd.Run(); err != nil {
		c.b.Fatalf("%q has failed after %d lines: %v\n%s", args, printed.lines, err, &stderr)
	}
	if printed.lines < lines {
		c.b.Fatalf("%q has printed %d lines, want %d\n%s", args, printed.lines, lines, &stderr)
	}
	return time.Since(begin), printed.mib
}
