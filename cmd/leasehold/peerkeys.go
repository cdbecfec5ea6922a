package main

import "github.com/leasehold/leasehold/internal/seal"

// peerKeys returns the keys with which nodes without certificates authenticate each other: this node's seal keys,
// which are at first the given ones.
func (n *node) peerKeys(keys seal.StaticKeys) func() ([][]byte, error) {
	return func() ([][]byte, error) {
		if l := n.barrier.Load(); l != nil {
			return l.PeerKeys()
		}
		return keys.PeerKeys()
	}
}
