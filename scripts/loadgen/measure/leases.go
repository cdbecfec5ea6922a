package measure

import (
	"context"
	"fmt"
	"slices"
)

// LeaseClient makes the calls for leases at one node. An ID stands for what one call issues: a lease, or a batch of them.
type LeaseClient[ID any] interface {
	Issue(ctx context.Context) (ID, error)
	Renew(ctx context.Context, id ID) error
	LookUp(ctx context.Context, id ID) error
	Revoke(ctx context.Context, id ID) error
}

// streamer is a LeaseClient that can also renew on a stream which stays open.
type streamer[ID any] interface {
	RenewOnStream(ctx context.Context, id ID) error
}

// Operation is a kind of call for leases.
type Operation string

// These are the operations, in the order in which Leases measures them.
const (
	Issue         Operation = "issue"
	Renew         Operation = "renew"
	RenewOnStream Operation = "renew on a stream"
	LookUp        Operation = "look up"
	Revoke        Operation = "revoke"
)

// Leases runs a load for each operation that the clients have, and passes its result to report, whose error ends the run. Each client
// works on the leases that it has issued itself. It ignores load.Clients.
func Leases[ID any](ctx context.Context, load Load, clients []LeaseClient[ID], report func(Operation, *Sample) error) error {
	load.Clients = len(clients)
	ids := make([][]ID, len(clients))

	issued := load.Run(ctx, func(ctx context.Context, client, _ int) error {
		id, err := clients[client].Issue(ctx)
		if err == nil {
			ids[client] = append(ids[client], id)
		}
		return err
	})
	if err := report(Issue, issued); err != nil {
		return err
	}
	if slices.ContainsFunc(ids, func(own []ID) bool { return len(own) == 0 }) {
		return fmt.Errorf("a client has no lease to go on with: %w", issued.Err())
	}

	operations := []Operation{Renew, LookUp, Revoke}
	if _, ok := clients[0].(streamer[ID]); ok {
		operations = []Operation{Renew, RenewOnStream, LookUp, Revoke}
	}

	for _, operation := range operations {
		result := load.Run(ctx, func(ctx context.Context, client, n int) error {
			return apply(ctx, operation, clients[client], ids[client], n)
		})
		if err := report(operation, result); err != nil {
			return err
		}
	}
	return nil
}

// apply makes a client's n-th call of an operation on its leases. Renewals and lookups cycle through them.
func apply[ID any](ctx context.Context, operation Operation, client LeaseClient[ID], ids []ID, n int) error {
	id := ids[n%len(ids)]
	switch operation {
	case Renew:
		return client.Renew(ctx, id)
	case RenewOnStream:
		return client.(streamer[ID]).RenewOnStream(ctx, id)
	case LookUp:
		return client.LookUp(ctx, id)
	}

	// Each lease is revoked only once, since revoking one that is gone would cost less.
	if n >= len(ids) {
		return ErrDone
	}
	return client.Revoke(ctx, id)
}
