package server

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/sleep"
)

// snapshotWait is the longest that a change of the seal key waits for the snapshot that follows it.
const snapshotWait = 10 * time.Second

// keyedNode adapts a node to keystore.Node.
type keyedNode struct{ *Node }

// SetSealKeys implements keystore.Node.
func (n keyedNode) SetSealKeys(keys seal.StaticKeys) error { return n.core.Barrier.SetSealKeys(keys) }

// KeyInUse implements keystore.Node.
func (n keyedNode) KeyInUse() string { return n.core.Barrier.SealKeyID() }

// FinishedKey implements keystore.Node.
func (n keyedNode) FinishedKey(ctx context.Context) (string, error) {
	// It is worth waiting for the leader here: the first check of the keys runs before this node has found the leader, and the next
	// check comes much later.
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	for !n.isCurrent(ctx) {
		if err := sleep.For(ctx, verifyPause); err != nil {
			return "", err
		}
	}

	var c fsm.Cluster
	n.state.Read(func(v *fsm.View) { c = v.Cluster() })

	// No key counts as finished if the seal key was never changed, or while a change is still in progress.
	if c.SealChange == nil || c.SealChange.Finished == 0 {
		return "", nil
	}
	return seal.WrappedBy(c.Keyring)
}

// CallMembers implements keystore.Node.
func (n keyedNode) CallMembers(ctx context.Context, request []byte) (replies []keystore.Reply) {
	for _, r := range n.cluster.CallSealKeys(ctx, request) {
		replies = append(replies, keystore.Reply(r))
	}
	return replies
}

// sealKeys adapts a node's store to clusterapi.SealKeys.
type sealKeys struct {
	*keystore.Store
	node *Node
}

// Storage implements clusterapi.SealKeys.
func (k sealKeys) Storage(ctx context.Context) map[string]client.SealKeyMember {
	members := make(map[string]client.SealKeyMember)
	for _, r := range k.Reports(ctx) {
		m := client.SealKeyMember{Wrapped: !r.KeyFile}
		for _, source := range r.Sources {
			m.Sources = append(m.Sources, client.SealKeySource(source))
		}
		members[r.Member] = m
	}
	return members
}

// Wrap implements clusterapi.SealKeys.
func (k sealKeys) Wrap(ctx context.Context) (warnings []string, err error) {
	warnings, err = k.WrapEverywhere(ctx)
	if err == nil {
		k.node.saveSnapshot(ctx, snapshotWait)
	}
	return warnings, err
}

// Finished implements clusterapi.SealKeys.
func (k sealKeys) Finished(ctx context.Context) error {
	defer k.node.saveSnapshot(ctx, snapshotWait)
	return k.ForgetReplaced(ctx)
}

// saveSnapshot saves a scheduled snapshot now, because earlier snapshots lack the present seal key or its present wrapped copies. It
// returns after wait at the latest. A follower saves the snapshot once it leads.
func (n *Node) saveSnapshot(ctx context.Context, wait time.Duration) {
	if n.schedule == nil || n.state.IsDrill() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	// The schedule itself reports a failure, and tries again.
	_ = n.schedule.SaveNow(ctx)
}
