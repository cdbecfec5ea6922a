// Package clustertest runs the nodes of a cluster in one test process, in virtual time, over a simulated network whose faults the
// test sets: cut in one direction or both, slow, or breaking connections.
//
//	clustertest.Bubble(t, func(t *testing.T) {
//		c := clustertest.Start(t, 3, clustertest.Options{})
//		leader := c.WaitLeader()
//		c.Isolate(leader.ID())
//		...
//		c.Heal()
//	})
//
// The nodes are real, and have the timeouts of production. Time passes only while all goroutines wait, so a busy machine causes no
// election, and a test may sleep and measure durations. A goroutine that waits for a mutex or a real socket stops the clock.
//
// Options.TCP runs the nodes on real sockets instead, outside of a bubble. Wait and Logger serve any test.
package clustertest
