// Package disk stores a node's data: raft's log, vote and snapshots (stores.go), the identity of the data and what the node may
// do with it (identity.go), how far the members' logs are known to be committed (progress.go, notes.go), and readings of the node's clock
// (clockreading.go). The end of the log is in a journal until its database gets it (journal.go, journaledlog.go).
//
// It also handles faults of the disk. If the disk is full, deleting a reserved file makes room for the entries that a node needs
// in order to lead or follow (ballast.go). Appends that hang are detected (stall.go). Raft's own reaction to errors of the log is
// corrected (raftlog.go), and the log is made to fit a snapshot that was received (repair.go).
//
// All that is stored has a checksum (checksum.go), and missing files are noticed (loss.go). A damaged snapshot is replaced where that
// is safe (snapshots.go). Other damage is reported, and nothing is deleted (damage.go).
package disk
