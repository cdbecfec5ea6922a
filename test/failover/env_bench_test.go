//go:build system

package failover_test

import (
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/failover/faults"
	"github.com/leasehold/leasehold/test/harness"
)

// BenchmarkNextWrite measures the time until the next acknowledged write, without other load. Unlike TestFaults it runs the binary in
// LEASEHOLD_BIN, so that builds can be compared.
func BenchmarkNextWrite(b *testing.B) {
	b.Run("restart of all nodes", func(b *testing.B) {
		measureRounds(b, func(c *envNodes) time.Duration {
			if _, err := c.Script("down"); err != nil {
				b.Fatal(err)
			}

			var starting sync.WaitGroup
			defer starting.Wait()
			for _, node := range c.others() {
				starting.Go(func() {
					if err := c.Start(b.Context(), node); err != nil {
						b.Error(err)
					}
				})
			}

			for _, node := range c.others() {
				for c.Pid(node) == 0 && !b.Failed() {
					time.Sleep(time.Millisecond)
				}
			}
			return c.nextWrite(c.others())
		})
	})

	b.Run("hanging disk of the leader", func(b *testing.B) {
		measureRounds(b, func(c *envNodes) time.Duration {
			time.Sleep(4 * time.Second) // disks that hang again and again get no leadership
			leader := c.leader()
			defer c.strike("hanging disk of the leader", leader)()
			return c.nextWrite(c.others(leader))
		})
	})
}

// measureRounds reports the median and the longest of the times that round returns.
func measureRounds(b *testing.B, round func(*envNodes) time.Duration) {
	c := envStart(b, faults.Options{})
	var times []time.Duration
	for b.Loop() {
		c.holds([]string{c.write(1, envHour)})
		times = append(times, round(c).Round(time.Millisecond))
	}
	b.Log(times)
	slices.Sort(times)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(times[len(times)/2].Seconds(), "median-s")
	b.ReportMetric(times[len(times)-1].Seconds(), "max-s")
}

// nextWrite starts a write every 25 ms, through the nodes in turn, and returns the time until one is acknowledged.
func (c *envNodes) nextWrite(nodes []int) time.Duration {
	begin, acknowledged := time.Now(), make(chan time.Duration, 1)
	for i := 0; time.Since(begin) < harness.WaitLimit; i++ {
		go func() {
			if c.send(nodes[i%len(nodes)], "POST", "slots/a", envHour).status == http.StatusOK {
				select {
				case acknowledged <- time.Since(begin):
				default:
				}
			}
		}()
		select {
		case took := <-acknowledged:
			return took
		case <-time.After(25 * time.Millisecond):
		}
	}
	c.t.Fatalf("no write within %v", harness.WaitLimit)
	return 0
}
