// Package cluster turns several nodes into one replicated state machine. Only this package and those below it use hashicorp/raft
// and memberlist. Other packages see a Node, which proposes commands, knows the leader, and makes reads linearizable.
//
// What it promises:
//
//   - Propose returns a result only after the command was synced to disk on a majority and applied on this node. Its errors
//     distinguish two cases: with lease.Unavailable nothing happened, with lease.Uncertain the command may have been applied, or
//     may still be.
//   - Log time enters commands in a single line of propose.go. It is computed from the last applied log time and this node's
//     monotonic clock, so that no wall clock decides when a lease ends, and it never goes back (logclock.go).
//   - ReadIndex returns when this node's state contains every write acknowledged before the call. For that, a majority confirms
//     its term after the call has begun (readindex.go).
//   - Duties run on the leader only. They start after the state contains all entries of earlier leaders, and after an Epoch entry
//     has invalidated unfinished work of those leaders. A node has at most one leadership at a time: the next one waits until all
//     duties of the last have returned (leadership.go).
//   - A node whose disk was emptied does not vote or acknowledge anything until the leader, elected by the others, has admitted
//     it again (admission.go).
//   - Nodes communicate only if their data belongs to the same cluster and has gone through the same recoveries (origin.go).
//   - Gossip is only a hint about which nodes to ask. The membership is changed only by the leader, after a request between nodes
//     on the peer port (join.go, admit.go).
//
// Node connects small types, each with one task; parts.go creates them in the order of their dependencies. The packages below this one:
//
//	transport    raft's messages over the peer port
//	disk         the log, the vote, snapshots, and further records of the node
//	peer         the port between the nodes
//	socket       cheap reads and writes of TCP connections
//	members      the types that describe the members, for the API too
//	gossip       finds other nodes, and replaces the keys of gossip
//	hclogger     logs of the libraries
package cluster
