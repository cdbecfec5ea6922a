package client

import "time"

// LockGrant is the data of the response that grants a lock. Its holder may count on the lock for WaitedMS plus TTLMS from when it sent the
// request, less a margin of at least 2 % of the TTL.
type LockGrant struct {
	FencingToken uint64 `json:"fencing_token"` // higher than that of every earlier grant
	Slot         int    `json:"slot"`          // numbered from 0
	Limit        int    `json:"limit"`         // the number of slots
	TTLMS        int64  `json:"ttl_ms"`        // the TTL in milliseconds; for a repeated request, what is left of it
	WaitedMS     int64  `json:"waited_ms"`     // how long the call has waited at least, in milliseconds
}

// LockRenewal is the data of the response to the renewal of a lock. Other leases have none.
type LockRenewal struct {
	TTLMS int64 `json:"ttl_ms"` // the new TTL, in milliseconds
}

// LockState describes a name of a lock mount.
type LockState struct {
	Path string `json:"path"` // the full path of the name, including that of the mount

	// Index changes when a holder is added or removed, and is the same for every lock without holders. It is never 0, and can be compared
	// only for equality.
	Index   uint64         `json:"index"`
	Limit   int            `json:"limit"` // the number of slots; 0 if the name is not in use
	Holders []LockHolder   `json:"holders"`
	Blocked []BlockedPlace `json:"blocked"`
	Waiters int            `json:"waiters"`         // the number of requests in the queue
	Queue   []LockWaiter   `json:"queue,omitempty"` // the first waiters; only in a LockList

	// NoGrantsUntil is the time until which no slot is granted. It is set while locks that a restore or a recovery has forgotten may still
	// be held.
	NoGrantsUntil *time.Time `json:"no_grants_until,omitempty"`
}

// LockHolder is the holder of a slot.
type LockHolder struct {
	Slot         int               `json:"slot"`
	FencingToken uint64            `json:"fencing_token"`
	Data         map[string]any    `json:"data"` // the holder's LockConfig.Data
	Labels       map[string]string `json:"labels"`
	DisplayName  string            `json:"display_name"` // the display name of the holder's token
	IssueTime    time.Time         `json:"issue_time"`
	ExpireTime   time.Time         `json:"expire_time"`
}

// BlockedPlace is a slot whose lease has ended without a release. Its holder may be at work until the end that it was last told.
type BlockedPlace struct {
	Slot         int       `json:"slot"`
	FencingToken uint64    `json:"fencing_token"`
	Until        time.Time `json:"until"`
}

// LockWaiter is a request that waits for a slot.
type LockWaiter struct {
	DisplayName string    `json:"display_name"` // the display name of the waiter's token
	Since       time.Time `json:"since"`        // the time of its last call

	// WaitingSince is the time of its first call. A node that has restarted since may only know of a later one.
	WaitingSince time.Time  `json:"waiting_since,omitzero"`
	Requester    *Requester `json:"requester,omitempty"` // who made the request, without the accessor
}

// LockList is a page of the names that are in use.
type LockList struct {
	Locks []LockState `json:"locks"`
	Next  string      `json:"next,omitempty"` // the parameter after for the next page; "" on the last
}

// LocksBroken is the result of breaking a lock.
type LocksBroken struct {
	Broken int `json:"broken"` // the number of slots that were held or blocked; the end of a mount's wait after a restore counts as one
}
