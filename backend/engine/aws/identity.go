package aws

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// This file decides whose identity signs a call. The checks of writes (nodeuse.go) keep a mount from getting the nodes' identity without
// approval. This decision does not rely on them: clients.get makes it before it returns any client, also when a call is retried with
// another config.

// identity is who signs the calls of a client.
type identity int

const (
	ownKey   identity = iota // the key in the config
	theNodes                 // the default credentials of the node that makes the call
)

// purpose says what a client is for. The zero value is for work that must never have the nodes' identity.
type purpose struct {
	mayUseNodes bool   // the nodes' identity may sign if the config has no key
	role        *role  // the role whose credentials are issued; nil if none are
	roleName    string // its name, for errors
}

var (
	// forRotation is for calls that make, test and delete the mount's own keys. With the nodes' identity, a rotation would make a key for
	// the nodes' user, and store it in the mount.
	forRotation = purpose{}

	// forUpkeep is for calls that hand nothing out: destructions, inventories and tests of the connection.
	forUpkeep = purpose{mayUseNodes: true}
)

// forIssuance returns the purpose of calls that make credentials of a role.
func forIssuance(name string, r *role) purpose {
	return purpose{mayUseNodes: true, role: r, roleName: name}
}

// The errors of identityFor.
var (
	errHalfKey = lease.Errorf(lease.Invalid, "config/root has only one of access_key and secret_key: write it again, with both")

	errNothingToRotate = lease.Errorf(lease.Invalid,
		"config/root has no access_key: there is nothing to rotate, the nodes have their own credentials")
)

// isKeyless reports whether the config asks for the nodes' identity.
func (r *root) isKeyless() bool { return r.AccessKey == "" && r.SecretKey == "" }

// identityFor returns who signs the calls for a purpose, or an error if nobody may.
func (r *root) identityFor(p purpose) (identity, error) {
	switch {
	case r.AccessKey != "" && r.SecretKey != "":
		return ownKey, nil
	case !r.isKeyless():
		return 0, errHalfKey
	case !p.mayUseNodes:
		return 0, errNothingToRotate
	}

	// The config asks for the nodes' identity. An issuance gets it only for a role that was approved for it.
	if p.role != nil {
		if err := p.role.checkApproved(p.roleName, r); err != nil {
			return 0, err
		}
	}
	return theNodes, nil
}

// findDefects reports a config that has a secret key but no key ID. It is Spec.FindDefects. Up to release 0.7.0, a rotation could store such
// a config, which then meant the nodes' identity.
func findDefects(store backend.Store) []backend.Defect {
	r, err := rootConfig.Get(store, "")
	if err != nil || r == nil || r.AccessKey != "" || r.isKeyless() {
		return nil
	}

	return []backend.Defect{{
		Path: rootKey,
		What: "has a secret_key but no access_key, so the mount makes no calls. Earlier releases used the nodes' AWS credentials for it",
		Remedy: "replace the nodes' AWS credentials and what the mount has issued with them, and write both parts of a key: " +
			"docs/engines/aws.md",
	}}
}
