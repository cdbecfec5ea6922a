//go:build faults

package failover_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/failover/faults"
	"github.com/leasehold/leasehold/test/harness"
)

var (
	electionsFor    = flag.Duration("elections.for", 10*time.Minute, "how long each condition lasts")
	electionsBinary = flag.String("elections.binary", "", "binary of the nodes; the load always comes from LEASEHOLD_BIN")
	electionsPorts  = flag.String("elections.ports", envPorts, "first two digits of every port")
	electionsBusy   = flag.Int("elections.busy", 2, "processes that keep the processors of the starved machine busy")
)

// BenchmarkElections counts the elections of a cluster whose leader never fails, under conditions that make it look as if it had.
// scripts/elections.sh runs it for two builds.
func BenchmarkElections(b *testing.B) {
	// The compiler must not run beside the nodes.
	loadgen := harness.BuildLoadgen(b)

	for _, condition := range []struct {
		name     string
		settings []string
		begin    func(c *envNodes)
	}{
		{name: "load", begin: func(c *envNodes) { c.loadFully(loadgen) }},
		{name: "delay", begin: func(c *envNodes) { c.strike("delay of 200 ms", 0) }},
		{name: "loss", begin: func(c *envNodes) { c.strike("loss of 30 % of the packets", 0) }},
		{name: "starved", begin: (*envNodes).starve},
		{name: "snapshots", settings: []string{"LEASEHOLD_STORAGE__SNAPSHOT_INTERVAL=10s", "LEASEHOLD_STORAGE__SNAPSHOT_THRESHOLD=100"}},
	} {

		b.Run(condition.name, func(b *testing.B) {
			c := envStart(b, faults.Options{Binary: *electionsBinary, Ports: *electionsPorts, DiskSize: 4 << 30}, condition.settings...)
			if condition.name == "snapshots" {
				c.fill(1_000_000)
			}
			time.Sleep(5 * time.Second) // a condition that begins on a quiet cluster is the harder case: nothing was learned before

			term, early, snapshots := c.term(), c.logged("finds the leader silent"), c.logged("snapshot complete")
			writers := c.keepWriting()
			if condition.begin != nil {
				condition.begin(c)
			}
			time.Sleep(*electionsFor)
			ids, gap := writers.end()

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(c.term()-term), "elections")
			b.ReportMetric(float64(c.logged("finds the leader silent")-early), "early")
			b.ReportMetric(float64(c.logged("snapshot complete")-snapshots), "snapshots")
			b.ReportMetric(float64(len(ids)), "writes")
			b.ReportMetric(gap.Seconds(), "s-longest-gap")
		})
	}
}

var termMetric = regexp.MustCompile(`(?m)^leasehold_raft_term (\d+)`)

// term returns the highest term of the nodes. Each election raises it, also one that nobody wins.
func (c *envNodes) term() (highest int) {
	for node := 1; node <= 3; node++ {
		c.eventually("a node reports its term", func() bool {
			m := termMetric.FindStringSubmatch(c.send(node, "GET", "sys/metrics?format=prometheus", "").body)
			if m == nil {
				return false
			}
			term, err := strconv.Atoi(m[1])
			highest = max(highest, term)
			return err == nil
		})
	}
	return highest
}

// logged returns how often the nodes' logs have a text.
func (c *envNodes) logged(text string) int {
	return strings.Count(c.log(1)+c.log(2)+c.log(3), text)
}

// fill issues leases that outlive the benchmark, a thousand with each request.
func (c *envNodes) fill(leases int) {
	const item = `{"operation":"issue","path":"slots/fill","ttl":"24h"}`
	batch := `{"items":[` + strings.Repeat(item+",", 999) + item + `]}`
	for leases > 0 {
		c.eventually("a batch is issued", func() bool {
			issued := strings.Count(c.send(c.leader(), "POST", "sys/leases/batch", batch).body, `"lease_id":"slots/fill/`)
			leases -= issued
			return issued > 0
		})
	}
}

// loadFully lets 64 clients work through all nodes, without a pause, until the end of the benchmark.
func (c *envNodes) loadFully(loadgen string) {
	var load sync.WaitGroup
	c.t.Cleanup(load.Wait)
	load.Go(func() {
		for ctx := c.t.Context(); ctx.Err() == nil; {
			ops := exec.CommandContext(ctx, loadgen, "ops", "-spread", "-duration=5s", "-node="+strings.Join(c.Nodes, ","))
			ops.Env = c.Env()
			if out, err := ops.CombinedOutput(); err != nil && ctx.Err() == nil {
				c.t.Logf("loadgen ops: %v\n%s", err, out)
			}
		}
	})
}

// starve keeps the processors busy, and gives the nodes a tenth of the weight of any other process.
func (c *envNodes) starve() {
	const nice = 10
	for node := 1; node <= 3; node++ {
		if err := syscall.Setpriority(syscall.PRIO_PGRP, c.Pid(node), nice); err != nil {
			c.t.Fatal(err)
		}
		// A kernel that has this file weighs sessions against each other, and each node has its own.
		err := os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", c.Pid(node)), []byte(strconv.Itoa(nice)), 0)
		if err != nil && !os.IsNotExist(err) {
			c.t.Fatal(err)
		}
	}
	for range *electionsBusy {
		busy := exec.CommandContext(c.t.Context(), "timeout", fmt.Sprint(electionsFor.Seconds()), "sh", "-c", "while :; do :; done")
		busy.Cancel = func() error { return busy.Process.Signal(syscall.SIGTERM) }
		if err := busy.Start(); err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { _ = busy.Wait() }) // it never ends with success
	}
}
