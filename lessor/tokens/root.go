package tokens

import (
	"context"
	"encoding/hex"
	"errors"
	"net/netip"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
)

// rootRequests is the prefix under which the nonces of root token requests are stored while the requests are valid.
const rootRequests = "root-request/"

// GenerateRoot creates a root token for a holder of the seal key at the address from, so that the loss of all tokens locks nobody out. The
// client and the node each derive the bearer secret from the seal key, so it is never sent. A request can be used once. The error is
// lease.Denied if the request is too old, or was not made with the seal key in use; a replaced key is not valid.
func (s *Store) GenerateRoot(ctx context.Context, r seal.RootRequest, from netip.Addr) (*lease.Token, error) {
	key, err := s.barrier.SealKeyInUse()
	if err != nil {
		return nil, err
	}
	bearer, err := key.RootToken(r, s.wall())
	if errors.Is(err, seal.ErrRootRequest) {
		return nil, &lease.Error{Code: lease.Denied, Message: err.Error()}
	} else if err != nil {
		return nil, lease.AsError(err)
	}

	// An operator may need the token in order to free memory, so both writes may use the reserve.
	ctx = replica.WithReserve(ctx)

	// The nonce is stored only if it is new, which makes the request usable once. It is kept for twice RootRequestLife, because a request
	// is accepted for RootRequestLife both before and after its own time.
	var mount string
	s.replica.Read(func(v *fsm.View) { mount = v.Cluster().TokenMountID })
	err = s.barrier.Store(mount).CompareAndSwap(ctx, rootRequests+hex.EncodeToString(r.Nonce), "", []byte{1}, 2*seal.RootRequestLife)
	if errors.Is(err, lease.ErrChanged) {
		return nil, lease.Errorf(lease.Conflict, "this request was already used: create a new one")
	} else if err != nil {
		return nil, err
	}

	made, err := s.propose(ctx, nil, rootToken(), bearer.Reveal(),
		&command.CreateToken{NeverExpires: true, Address: replica.ClientAddress(from)})
	if err != nil {
		return nil, err
	}
	return made.Token, nil
}

// rootToken returns a root token without its IDs yet.
func rootToken() *lease.Token {
	return &lease.Token{Path: mounts.TokenPath + "root", DisplayName: "root", Policies: []string{policy.RootName}}
}

// NewRoot returns the root token of a new cluster with its bearer secret: the given one, or a random one if that is empty.
func NewRoot(r *replica.Replica, ring *seal.Keyring, bearer string) (*lease.Token, string, error) {
	root := rootToken()
	bearer, err := assignIDs(r, ring, root, bearer)
	return root, bearer, err
}

// CheckRootSecret returns an error if a root token cannot have this bearer secret. It must be valid as a custom token ID, or have the form
// of a secret that Leasehold generates, so that such a secret can be used again.
func CheckRootSecret(bearer string) error {
	if len(bearer) == len(bearerPrefix)+bearerLen && bearer[:len(bearerPrefix)] == bearerPrefix {
		bearer = bearer[len(bearerPrefix):]
	}
	return checkCustomID(bearer)
}
