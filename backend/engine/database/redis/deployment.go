package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
)

// MaxNodes is the maximum number of nodes of a deployment.
const MaxNodes = 256

// Topology says how the nodes are found.
type Topology uint8

// The topologies.
const (
	Listed   Topology = iota // the addresses are the nodes
	Sentinel                 // the addresses are Sentinels, which announce a primary and its replicas
	Cluster                  // the addresses are some nodes of a Redis Cluster, which announce all of them
)

// Persistence says how nodes save their users after a change. Any value but ACLFile and Rewrite means that they do not.
type Persistence string

// The ways to save users.
const (
	ACLFile Persistence = "aclfile" // with ACL SAVE
	Rewrite Persistence = "rewrite" // with CONFIG REWRITE
)

// Config describes a deployment. Its addresses are in the form of Address.
type Config struct {
	Dialer          dial.Dialer
	Topology        Topology
	Addrs           []string    // the nodes, or the servers that announce them, depending on Topology
	PrimaryName     string      // the name by which the Sentinels know the primary
	Account         Account     // logs in at the nodes
	SentinelAccount Account     // logs in at the Sentinels
	TLS             *tls.Config // nil for plain TCP. Without a ServerName, a certificate must be for the node's host.

	// Networks contain the addresses that may be announced. If there are none, TLS has to prove that a node belongs to the deployment.
	Networks []netip.Prefix
	// Announced are the nodes that were last announced. They are used until a server announces the current ones, and their addresses are
	// checked like those of any announced node.
	Announced []string
	// Gone are nodes that a call can do without. They are still tried, so one that returns loses its revoked users.
	Gone        []string
	Persistence Persistence

	MaxOpen, MaxIdle         int           // limits for the pool of each node
	MaxIdleTime, MaxLifetime time.Duration // limits for one connection; 0: unlimited
}

// Deployment is a set of nodes that must have the same users. It is the dialect.Server of Redis, and safe for concurrent use.
type Deployment struct {
	config  Config
	seeds   []*node       // the servers at config.Addrs
	finding chan struct{} // has an element while the servers are asked for the nodes

	mu       sync.Mutex // guards the fields below
	members  []member   // the known nodes; the slice is replaced, never changed
	found    time.Time  // when the search began that gave members and doubt
	doubt    error      // why that search failed, so that members may be outdated; nil if it succeeded
	unusable error      // the error about an announced entry without a valid address (see Unusable)
}

// member is a node as it was last announced.
type member struct {
	*node
	primary bool // it was announced as a primary; never set for a fixed list
	gone    bool // a call can do without it (see Config.Gone and adopt)
}

// Open returns a Deployment. It does not connect yet.
func Open(config Config) *Deployment {
	d := &Deployment{config: config, finding: make(chan struct{}, 1)}

	account := config.Account
	if config.Topology == Sentinel {
		account = config.SentinelAccount
	}

	// The configured addresses need no check, since no server has announced them.
	for _, addr := range config.Addrs {
		n := newNode(&d.config, addr, account, nil)
		d.seeds = append(d.seeds, n)
		if config.Topology == Listed {
			d.members = append(d.members, member{node: n, gone: slices.Contains(config.Gone, addr)})
		}
	}

	// The stored addresses do not say which nodes are primaries, so none counts as one until a server has been asked.
	if config.Topology != Listed {
		last := newAnnouncement()
		for _, addr := range config.Announced {
			last.nodes[addr] = false
		}
		d.members = d.adopt(nil, last)
	}
	return d
}

// Announced returns the sorted addresses of the nodes that were last announced; none for a fixed list.
func (d *Deployment) Announced() (addrs []string) {
	members, _, _ := d.known()
	if d.config.Topology != Listed {
		for _, m := range members {
			addrs = append(addrs, m.addr)
		}
	}
	return addrs
}

// Close closes all connections. No call may be in progress.
func (d *Deployment) Close() {
	members, _, _ := d.known()
	for _, m := range members {
		m.close()
	}
	for _, n := range d.seeds {
		n.close()
	}
}

// each calls fn for all elements at once, and returns its error for each.
func each[T any](list []T, fn func(i int, v T) error) []error {
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i, v := range list {
		wg.Go(func() { errs[i] = fn(i, v) })
	}
	wg.Wait()
	return errs
}

// awaited returns the first error of a node that is not gone. If all nodes are gone and none has succeeded, it returns the first error of
// those. errs has an element for each member.
func awaited(members []member, errs []error) error {
	for i, m := range members {
		if errs[i] != nil && !m.gone {
			return errs[i]
		}
	}
	if slices.Contains(errs, nil) {
		return nil
	}
	return cmp.Or(errs...)
}

// everywhere calls fn for all nodes at once, and fails if it fails at one that is not gone. If the current nodes cannot be found, it fails
// without calling fn.
func (d *Deployment) everywhere(ctx context.Context, fn func(member) error) error {
	members, doubt := d.nodes(ctx, maxAge)
	if doubt != nil {
		return doubt
	}
	return awaited(members, each(members, func(_ int, m member) error { return fn(m) }))
}

// whoAmI is the command that tests a connection. It needs few rights, and works while a node loads its data.
var whoAmI = command{"ACL", "WHOAMI"}

// Ping returns an error unless all nodes that are not gone accept the account.
func (d *Deployment) Ping(ctx context.Context) error {
	return d.everywhere(ctx, func(m member) error {
		_, err := m.do(ctx, whoAmI)
		return err
	})
}
