package etcd

import (
	"context"
	"errors"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

var errGone = errors.New("the lease is gone")

// formatID returns the ID of a lease as the load generator has it: a decimal number.
func formatID[T ~int64](id T) string { return strconv.FormatInt(int64(id), 10) }

// parseID is the inverse of formatID. It ignores the error, since that function has written the number.
func parseID(id string) int64 {
	n, _ := strconv.ParseInt(id, 10, 64)
	return n
}

func (e *cluster) Client(i int) measure.LeaseClient[string] {
	return &leaseClient{client: e.clients[i%compare.Clients]}
}

func (e *cluster) PlainClient(node int) compare.PlainClient {
	return plainClient{etcdserverpb.NewLeaseClient(e.clients[node].ActiveConnection())}
}

// Keep uses clientv3's KeepAlive, which sends all renewals of a client on one stream.
func (e *cluster) Keep(ctx context.Context, node int, ttl time.Duration, renewed func()) error {
	granted, err := e.clients[node].Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return err
	}

	responses, err := e.clients[node].KeepAlive(ctx, granted.ID)
	if err != nil {
		return err
	}
	for range responses {
		renewed()
	}

	// The channel is closed when ctx ends, or when the lease has expired.
	if ctx.Err() == nil {
		return errors.New("a lease of etcd has expired: the machine is too slow for so many -leases")
	}
	return nil
}

func (e *cluster) Leases(ctx context.Context) (ids []string, err error) {
	// The list of leases is not linearizable, but the read before it is.
	if err := e.awaitRead(ctx, 0); err != nil {
		return nil, err
	}

	list, err := e.clients[0].Leases(ctx)
	if err != nil {
		return nil, err
	}
	for _, lease := range list.Leases {
		ids = append(ids, formatID(lease.ID))
	}
	return ids, nil
}

// leaseClient makes its calls with clientv3, as etcd's users do.
type leaseClient struct {
	client *clientv3.Client
	stream etcdserverpb.Lease_LeaseKeepAliveClient // that of RenewOnStream; nil before its first call
}

func (c *leaseClient) Issue(ctx context.Context) (string, error) {
	granted, err := c.client.Grant(ctx, api.LongTTL)
	if err != nil {
		return "", err
	}
	return formatID(granted.ID), nil
}

func (c *leaseClient) Renew(ctx context.Context, id string) error {
	_, err := c.client.KeepAliveOnce(ctx, clientv3.LeaseID(parseID(id)))
	return err
}

// RenewOnStream renews a lease on a stream that stays open, as clientv3's KeepAlive does. Its calls must not overlap.
func (c *leaseClient) RenewOnStream(ctx context.Context, id string) (err error) {
	if c.stream == nil {
		if c.stream, err = etcdserverpb.NewLeaseClient(c.client.ActiveConnection()).LeaseKeepAlive(ctx); err != nil {
			return err
		}
	}
	return renewOn(c.stream, id)
}

func (c *leaseClient) LookUp(ctx context.Context, id string) error {
	found, err := c.client.TimeToLive(ctx, clientv3.LeaseID(parseID(id)))
	if err == nil && found.TTL <= 0 {
		return errGone
	}
	return err
}

func (c *leaseClient) Revoke(ctx context.Context, id string) error {
	_, err := c.client.Revoke(ctx, clientv3.LeaseID(parseID(id)))
	return err
}

// plainClient uses the gRPC service directly, because clientv3 retries all calls for leases.
type plainClient struct{ service etcdserverpb.LeaseClient }

func (p plainClient) Issue(ctx context.Context) (string, error) {
	granted, err := p.service.LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{TTL: api.LongTTL})
	return formatID(granted.GetID()), err
}

func (p plainClient) Renew(ctx context.Context, id string) error {
	// etcd has no single call for a renewal, so each gets a stream of its own.
	stream, err := p.service.LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	return renewOn(stream, id)
}

func (p plainClient) Revoke(ctx context.Context, id string) error {
	_, err := p.service.LeaseRevoke(ctx, &etcdserverpb.LeaseRevokeRequest{ID: parseID(id)})
	return err
}

func renewOn(stream etcdserverpb.Lease_LeaseKeepAliveClient, id string) error {
	if err := stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: parseID(id)}); err != nil {
		return err
	}

	renewed, err := stream.Recv()
	if err == nil && renewed.TTL <= 0 {
		return errGone
	}
	return err
}
