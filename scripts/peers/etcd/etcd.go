// Package etcd makes etcd a peer for the load generator's comparisons. It needs only etcd's client: a node is another process.
package etcd

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// Peer is etcd.
var Peer = &compare.Peer{
	Start: start,
	Connect: func(url string) (compare.Locker, error) {
		e := new(cluster)
		return e, e.connect(url, nil)
	},
}

// NodeCommand is the command of this program that must run a node. Its flag -settings is a Node.
const NodeCommand = "etcd"

// Node is what a node's settings have besides the defaults.
type Node struct {
	Name, Dir string
	Members   string // the initial cluster

	// gRPC has a port of its own, which is faster under TLS.
	GRPC, HTTP               string
	PeerListens, PeerReached string

	CA, Cert, Key string // files; empty without TLS
}

// cluster is the compare.Cluster of etcd.
type cluster struct {
	endpoints []string           // the URL of each node's port for gRPC
	clients   []*clientv3.Client // client i is connected to node i modulo 3
	nodes     compare.Nodes
	ended     sync.Once
}

// start starts a cluster of three nodes, and returns when each of its clients has made a read.
func start(ctx context.Context, s *compare.Setting) (compare.Cluster, error) {
	e := new(cluster)
	s.Defer(e.EndCalls)
	if err := e.startNodes(s); err != nil {
		return nil, err
	}

	for i := range compare.Clients {
		if err := e.connect(e.endpoints[i%3], s.ClientTLS()); err != nil {
			return nil, err
		}
		if err := e.awaitRead(ctx, i); err != nil {
			return nil, err
		}
	}
	return e, nil
}

func (e *cluster) startNodes(s *compare.Setting) (err error) {
	// Each node must be given the addresses of all, so they are chosen before the first one starts.
	var nodes [3]Node
	var members []string
	for i := range nodes {
		name := fmt.Sprint("e", i)
		n := Node{Name: name, Dir: filepath.Join(s.Dir(), name), GRPC: s.Address(), HTTP: s.Address()}
		n.CA, n.Cert, n.Key = s.Certificate(i)
		if n.PeerListens, n.PeerReached, err = s.PeerAddress(); err != nil {
			return err
		}
		nodes[i], members = n, append(members, name+"="+s.URL(n.PeerReached))
	}

	for _, n := range nodes {
		n.Members = strings.Join(members, ",")
		settings, err := json.Marshal(n)
		if err != nil {
			return err
		}

		process := command.Child(NodeCommand, "-settings="+string(settings))
		if err := s.Start(process); err != nil {
			return err
		}
		e.nodes, e.endpoints = append(e.nodes, process), append(e.endpoints, s.URL(n.GRPC))
	}
	return nil
}

// connect adds a client of one node to e.clients. secure is nil without TLS.
func (e *cluster) connect(endpoint string, secure *tls.Config) error {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, TLS: secure, Logger: zap.NewNop()})
	if err == nil {
		e.clients = append(e.clients, c)
	}
	return err
}

// awaitRead waits until client i has made a linearizable read, for which its node must be up and have a leader.
func (e *cluster) awaitRead(ctx context.Context, i int) error {
	return retry(ctx, func(ctx context.Context) error {
		if _, err := e.clients[i].Get(ctx, "ready"); err != nil {
			return fmt.Errorf("wait for etcd at %s: %w", e.endpoints[i%3], err)
		}
		return nil
	})
}

func retry(ctx context.Context, try func(context.Context) error) error {
	return measure.Retry(ctx, time.Minute, 50*time.Millisecond, try)
}

func (*cluster) String() string         { return "etcd " + version.Version }
func (e *cluster) Nodes() compare.Nodes { return e.nodes }
func (e *cluster) URLs() []string       { return e.endpoints }
func (*cluster) Tidy() error            { return nil }

func (e *cluster) Leader(ctx context.Context) (leader int, err error) {
	for i := range e.nodes {
		if err := e.awaitRead(ctx, i); err != nil {
			return 0, err
		}
	}

	err = retry(ctx, func(ctx context.Context) error {
		for leader = range e.endpoints {
			if status, err := e.clients[leader].Status(ctx, e.endpoints[leader]); err == nil && status.Leader == status.Header.MemberId {
				return nil
			}
		}
		return errors.New("etcd has no leader")
	})
	return leader, err
}

// EndCalls kills the nodes and closes the clients. That takes less time than thousands of waiters would need to leave.
func (e *cluster) EndCalls() {
	e.ended.Do(func() {
		e.nodes.Kill()
		for _, c := range e.clients {
			c.Close()
		}
	})
}
