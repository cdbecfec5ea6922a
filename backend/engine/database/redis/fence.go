package redis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
)

// A node may carry out a command long after its sender was deposed, and has no lock that would keep the next leader waiting. But
// ACL SETUSER changes nothing if it is to remove a password hash that the user lacks. So a change of a static user's passwords has three
// steps:
//
//  1. The user gets two markers: hashes for which nobody knows a password.
//  2. The leader confirms that it still leads. So the markers were there before any later leader began.
//  3. One command removes the markers and makes the change.
//
// Every later change removes sharedMarker, and so makes a late step 3 fail. While such a change is under way, sharedMarker is back. A late
// step 3 then still fails if the user's passwords have been replaced meanwhile, since that has removed its unique second marker.

// sharedMarker is the marker that all changes have in common.
var sharedMarker = strings.Repeat("0", 64)

// fenceAttempts limits the attempts of a change whose markers are gone, as after a restart or a command that was sent twice.
const fenceAttempts = 2

// fence guards one change at all nodes. It is safe for concurrent use.
type fence struct {
	leads func() error // returns an error on a deposed leader
	begun atomic.Int64 // counts the calls of leads

	calling chan struct{} // has an element during a call of leads, and guards err
	err     error         // the error of the last call of leads
}

func newFence(leads func() error) *fence {
	return &fence{leads: leads, calling: make(chan struct{}, 1)}
}

// setUser applies rules about passwords to a user, unless a later leader has changed its passwords first.
func (f *fence) setUser(ctx context.Context, n *node, username string, rules command) error {
	setUser := command{"ACL", "SETUSER", username}
	for attempt := 1; ; attempt++ {
		// Each attempt has the three steps that are described above.
		marker := newMarker()
		if _, err := n.do(ctx, slices.Concat(setUser, command{"#" + sharedMarker, "#" + marker})); err != nil {
			return err
		}

		if err := f.confirm(); err != nil {
			return err
		}

		replies, err := n.do(ctx, slices.Concat(setUser, command{"!" + sharedMarker, "!" + marker}, rules))
		if replies == nil || !lacksPassword(replies[0].Err()) || attempt == fenceAttempts {
			return err
		}

		// A deposed leader must not try again, because it would leave its markers behind.
		if err := f.confirm(); err != nil {
			return err
		}
	}
}

// confirm returns the result of a call of leads that began after confirm did. Nodes that wait at the same time share one call. No node
// waits for another to get here, so a slow node delays no other.
func (f *fence) confirm() error {
	before := f.begun.Load()
	f.calling <- struct{}{}
	defer func() { <-f.calling }()

	// If another call has begun while this one waited, it has ended by now, and its result is recent enough.
	if f.begun.CompareAndSwap(before, before+1) {
		f.err = f.leads()
	}
	return f.err
}

// newMarker returns a unique hash. It need not be secret: logging in would take a password with that hash.
func newMarker() string {
	return fmt.Sprintf("%016x%016x%016x%016x", rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64())
}
