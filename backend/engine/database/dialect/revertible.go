package dialect

import "context"

// Revertible is a Listing whose nodes can return to a former password of the connection's own account, as when they restart.
type Revertible interface {
	// MayHaveReverted reports whether some node has shown a sign of that since it was last put right. It calls no node.
	MayHaveReverted() bool
	// RestoreAccount makes current the only password of the account at those of these nodes that refuse it and accept one of former. A
	// node with a password that is neither stays as it is. leads is as in Nodes.SetPasswords.
	RestoreAccount(ctx context.Context, current string, former []string, leads func() error) error
}
