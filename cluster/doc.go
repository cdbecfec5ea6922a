// Package cluster turns several nodes into one replicated state machine. Apart from tests, only this package and those below it use
// hashicorp/raft and memberlist. Other packages see a Node, which proposes commands, knows the leader, and makes reads linearizable.
//
// What it promises:
//
//   - Propose returns a result only after the command was synced to disk on a majority and applied on this node. Among its
//     errors, lease.Unavailable means that nothing happened, and lease.Uncertain that the command may have been applied, or
//     may still be.
//   - Entries get their log time in a single line of propose.go. Log time runs on the leader's monotonic clock, and never goes back.
//     Wall clocks only correct it, in the three ways that logclock.go lists.
//   - ReadIndex returns when this node's state contains every write acknowledged before the call. For that, a majority confirms
//     its term after the call has begun (readindex.go).
//   - Duties run on the leader only. They start after the state contains all entries of earlier leaders, and after an Epoch entry
//     has invalidated unfinished work of those leaders. A node has at most one leadership at a time: the next one waits until all
//     duties of the last have returned (leadership.go, duties.go).
//   - A node whose disk was emptied does not vote or acknowledge anything until the leader, elected by the others, has admitted
//     it again. In a cluster of two, the other member admits it (admission.go).
//   - Nodes refuse each other on the peer port if their data belongs to different clusters, or has gone through different recoveries
//     (origin.go).
//   - Gossip is only a hint about which nodes to ask. A node is added to a cluster only by the leader, after it has asked for that
//     on the peer port (join.go, admit.go).
//
// # Files
//
// Node connects small types, each with one task. To follow a request, begin with propose.go or readindex.go.
//
// The node, its start and its stop:
//
//	node.go, config.go, api.go       Node and Open; its settings; most of the methods that other packages call
//	parts.go                         creates the parts of a node, in the order of their dependencies
//	raftstart.go                     checks the disk, starts raft, and filters the messages that raft gets
//	nodestop.go, stopsnapshot.go     Close; the snapshot that makes the next start faster
//	peers.go                         who the members and the leader are, according to raft
//
// Writes and reads:
//
//	propose.go, proposeall.go        pack commands into log entries; many commands of one caller
//	proposal.go, errors.go           how a caller gets its result; what raft's errors mean for it
//	commitdelay.go                   lets an entry wait for more commands under load
//	adapter.go                       applies entries and snapshots to the state
//	readindex.go, readrounds.go      linearizable reads; reads share their requests
//	stateage.go                      how old the state is, for stale reads
//
// Log time:
//
//	logclock.go                      log time on this node
//	clocksync.go, clockround.go      the leader keeps it near the wall clocks; the call that exchanges clocks
//	coldstart.go, clockconfirm.go    how it continues after all nodes were down; an operator's correction
//
// Leadership and elections:
//
//	leadership.go, duties.go         an elected node becomes ready; the work that runs on the leader
//	transfer.go                      hands leadership to another voter
//	election.go                      starts an election before raft would, for one of these reasons:
//	  firstelection.go                 all nodes have just started
//	  crashwatch.go, silencewatch.go   the leader's process has ended; the leader is silent
//	  diskyield.go                     the leader's disk hangs
//	diskwatchdog.go, auditwatch.go   a leader whose disk keeps hanging ends; one whose audit log fails hands over
//	candidate.go                     votes for a voter that joined while this node was away
//	leaderwatch.go                   logs changes of the leader, and its absence
//
// Membership:
//
//	bootstrap.go                     creates a new cluster
//	join.go, joinrequest.go          a node asks to become a member
//	admit.go, address.go             the leader admits it; checks the new address of a member that has moved
//	jointoken.go                     the tokens with which a node may join
//	removal.go, reconcile.go         the leader removes members, and the records that they leave behind
//	autopilot.go, autopilotreport.go promotes members to voters, and removes dead ones
//	feature.go                       raises the feature level when all members support it
//	floor.go                         raises older data to the lowest level that is served, once a majority supports it
//
// Guards against lost, foreign or corrupted data:
//
//	admission.go, vote.go            whether this node's disk allows it to vote; how a vote is stored
//	diskcheck.go, diskreports.go     detect a disk that was set back
//	history.go, leadershiplog.go     detect that the cluster has lost committed entries
//	origin.go, split.go              keep out the data of other clusters; notice two clusters after a recovery
//	statecheck.go                    compares the members' states
//
// Snapshots, restores and recovery:
//
//	snapshot.go, compact.go          a snapshot for an operator; when a node takes one for itself
//	clear.go, sealkeys.go            remove what a replaced seal key can decrypt; calls about seal keys
//	restore.go, restorecheck.go      replace the state by an operator's snapshot; the checks before that
//	recover.go, recoverrequest.go,   continue after the majority was lost for good
//	recovercheck.go
//
// Status:
//
//	memberreport.go                  a member's report, and how to ask for it
//	memberstatus.go, lastreports.go  this node's report and the list of members; what absent members last said
//	survey.go, setups.go             what every node regularly asks the others; differences in their settings
//	memory.go, memoryguard.go        this node's memory; keeps the state within that of every voter
//	commitwatch.go, linkwatch.go     notice that the leader commits nothing; that a member runs but cannot be connected to
//	health.go, metrics.go            this node's condition; its metrics
//	inspect.go                       asks members on behalf of a diagnosis
//
// Small helpers are in broadcast.go, cancelafter.go, future.go, pacer.go, repeatederror.go and serial.go.
//
// # Packages below this one
//
//	transport    raft's messages over the peer port
//	disk         the log, the vote, snapshots, and further records of the node
//	peer         the port between the nodes
//	socket       cheap reads and writes of TCP connections
//	members      the types that describe the members, for the API too
//	gossip       finds other nodes, and replaces the keys of gossip
//	silence      decides when a follower gives up on a silent leader
//	hclogger     logs of the libraries
//	clustertest  runs the nodes of a cluster in a test
package cluster
