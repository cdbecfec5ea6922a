// Package attended lets the command line tell a client.Keeper that a person uses its credential, and not a program.
//
// A Keeper with NoReplace gives its lease up shortly before the end, so that a program has time to stop. A person loses their work by that,
// although a renewal may still succeed. If the context of Keep carries an Observer, the Keeper goes on until the lease has really ended,
// and tells the Observer what to expect. The package is internal, so that this is no part of what package client promises to others.
package attended

import (
	"context"
	"time"
)

// Observer is told how long a Keeper's lease will last. The calls come one at a time. They must not call the Keeper.
type Observer interface {
	// Begin is called once, before Keep returns.
	Begin(Ancestors)
	// Notify is called when the lease is about to end, when the cause of that changes, and with None when it is no longer about to.
	Notify(Notice)
}

// Ancestors is what is known about the tokens above the Keeper's own. The lease ends with each of them, and the Keeper renews none.
type Ancestors struct {
	Expire bool          // one of them is known to have an expiry
	Left   time.Duration // the time until then; 0 if the server does not say, as when the lease or the Keeper's token expires first
}

// Notice says that a lease is about to end, and why.
type Notice struct {
	Cause   Cause
	Left    time.Duration // the time until the end
	Failure error         // with NotRenewed, the error of the last attempt; nil if none has returned yet
}

// Cause is why a lease is about to end.
type Cause int

// The causes of a Notice.
const (
	None            Cause = iota // the lease is no longer about to end
	AtLimit                      // the lease or its token cannot be renewed any further
	NotRenewed                   // the renewals of the lease or its token have not succeeded yet, and go on
	AncestorExpires              // a token above the Keeper's own expires, unless somebody else renews it
)

type observerKey struct{}

// NewContext returns a context for Keep that carries o. It is only for a Keeper with NoReplace.
func NewContext(ctx context.Context, o Observer) context.Context {
	return context.WithValue(ctx, observerKey{}, o)
}

// FromContext returns the Observer of ctx, or nil if it has none.
func FromContext(ctx context.Context) Observer {
	o, _ := ctx.Value(observerKey{}).(Observer)
	return o
}
