// Package gossip discovers other nodes that could admit this one, and replaces the keys that encrypt gossip.
//
// Anybody with the gossip key can send false information, so what is learned here is only a hint about which nodes to ask. Gossip alone
// never changes raft's configuration or determines the leader: even the founders of a new cluster, who find each other here, confirm their
// list on the peer port. The leader sends new keys to each member over the peer port too. They are never written to a log, and a node that
// joins must already have the key.
package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	joinPauseMin = 200 * time.Millisecond // the first pause between attempts to find other nodes, while this one is alone
	joinPauseMax = 30 * time.Second       // the longest such pause, before its random variation
	rejoinPause  = time.Minute            // the pause between attempts once other nodes are known
	updateLimit  = 2 * time.Second        // how long Refresh waits for its message to be sent
)

// Config configures a Discovery.
type Config struct {
	NodeID, ClusterName string // this node's name and its cluster's; gossip of other clusters is ignored
	// Bind is the address to listen on. Advertise is the address for others; its default is the address that Bind got or, if that is
	// every address of the machine, the host of PeerAddr.
	Bind, Advertise, PeerAddr string
	// Known are the entries for KeepJoined. If this node's own name resolves to loopback, the route to them shows which address to
	// advertise.
	Known []string
	// Keys have KeySize bytes each. The first encrypts, all decrypt. Without keys, gossip is not encrypted.
	Keys [][]byte
	// SaveKeys is called with the ordered keys after each step of a rotation on this node. Its error is shown to the operator. If it
	// is nil, the new keys are lost at a restart.
	SaveKeys func(keys [][]byte) error
	Self     func() Node // describes this node to others; called by Open and Refresh
	Dialer   dial.Dialer // for TCP and for names; UDP packets leave from the socket that listens
	Log      *slog.Logger
	Network  Network // replaces the sockets; if nil, gossip uses UDP and TCP
}

// Network listens for gossip on an address. Tests use it to replace the sockets.
type Network func(addr string) (memberlist.Transport, error)

// Discovery knows which nodes gossip. It is safe for concurrent use. A nil Discovery knows none, but KeepJoined, Refresh and Close must not
// be called on it.
type Discovery struct {
	name    string // the ID of this node
	list    *memberlist.Memberlist
	dialer  dial.Dialer
	keyring *Keyring
	self    func() Node
	changed chan struct{} // cap 1: receives a token when a node has come, gone or changed

	// The nodes are copied from memberlist's events, because memberlist goes on changing the nodes that it returns.
	mu       sync.Mutex          // guards the fields below
	seen     map[string]Node     // the metadata of the nodes that are alive, by ID
	ips      map[string]string   // the IP addresses at which they gossip, by ID
	resolved map[string][]string // for each entry for KeepJoined, the addresses to which it last resolved

	obstacles   map[string]string // for each address that has responded and could not be joined, the likely cause
	nameTaken   bool              // another address has claimed this node's name, in this round of joins or the last
	nameClaimed bool              // it has done so in this round
}

// Open starts gossip. It does not look for other nodes before KeepJoined.
func Open(cfg Config) (*Discovery, error) {
	d := &Discovery{name: cfg.NodeID, dialer: cfg.Dialer, self: cfg.Self, changed: make(chan struct{}, 1), seen: make(map[string]Node),
		ips: make(map[string]string), resolved: make(map[string][]string), obstacles: make(map[string]string)}

	// memberlist would panic if the metadata were too long.
	if size := len(d.self().Encode()); size > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("gossip: addresses and version take %d bytes, at most %d are allowed", size, memberlist.MetaMaxSize)
	}

	mc, err := cfg.memberlist()
	if err != nil {
		return nil, err
	}
	if d.keyring, err = newKeyring(cfg.Keys, cfg.SaveKeys); err != nil {
		return nil, fmt.Errorf("gossip keys: %w", err)
	}
	mc.Keyring = d.keyring.ring
	mc.Delegate, mc.Events, mc.Conflict = d, d, d

	if cfg.Network != nil {
		mc.Transport, err = cfg.Network(cfg.Bind)
	} else {
		mc.Transport, err = listen(mc, cfg.Dialer)
	}
	if err != nil {
		return nil, fmt.Errorf("start gossip: %w", err)
	}

	if d.list, err = memberlist.Create(mc); err != nil {
		return nil, fmt.Errorf("start gossip: %w", err)
	}
	return d, nil
}

// KeepJoined contacts the known nodes again and again, until ctx ends. While this node is alone, it tries with growing pauses. Later it
// still tries now and then, because a partition may have left two groups with several nodes each.
func (d *Discovery) KeepJoined(ctx context.Context, known []string, log *slog.Logger) {
	if len(known) == 0 {
		return
	}

	delays := backoff.New(joinPauseMin, joinPauseMax)
	for {
		err := d.join(ctx, known)
		wait := rejoinPause
		if d.list.NumMembers() < 2 {
			wait = delays.Next()
			if err != nil {
				log.Info("no other node found yet", "retry_in", wait, "err", err)
			}
		} else {
			delays.Reset()
		}

		// The pause varies at random by half of its length, so that nodes that started together do not try at the same time.
		if sleep.For(ctx, wait/2+rand.N(wait)) != nil {
			return
		}
	}
}

// join contacts every address of the known nodes, and returns an error if none responds. The entries are handled at the same time, so that
// a name that is slow to resolve does not delay the others.
func (d *Discovery) join(ctx context.Context, known []string) error {
	errs := make([]error, len(known))
	var wg sync.WaitGroup
	for i, entry := range known {
		wg.Go(func() { errs[i] = d.joinEntry(ctx, entry) })
	}
	wg.Wait()
	d.endRound()

	if slices.Contains(errs, nil) {
		return nil
	}
	return errors.Join(errs...)
}

// joinEntry contacts the addresses of one entry, and returns an error if none responds.
func (d *Discovery) joinEntry(ctx context.Context, entry string) error {
	addrs, unresolved := resolveAll(ctx, d.dialer, []string{entry})
	if ctx.Err() != nil {
		return ctx.Err()
	}

	// If the name does not resolve now, the addresses that it had last are used.
	d.mu.Lock()
	if unresolved != nil {
		addrs = d.resolved[entry]
	}
	d.resolved[entry] = addrs
	d.mu.Unlock()

	// The addresses are joined one by one, because memberlist drops all errors if one succeeds, as this node's own address does.
	var errs []error
	for _, addr := range addrs {
		_, err := d.list.Join([]string{addr})
		d.noteJoin(addr, err)
		errs = append(errs, err)
	}

	if slices.Contains(errs, nil) {
		return nil
	}
	return errors.Join(unresolved, errors.Join(errs...))
}

// Nodes returns the nodes that are alive, including this one, sorted by ID.
func (d *Discovery) Nodes() []Node {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.SortedFunc(maps.Values(d.seen), func(a, b Node) int { return strings.Compare(a.ID, b.ID) })
}

// Refresh sends this node's changed metadata to the others, and waits for that for up to updateLimit.
func (d *Discovery) Refresh() error { return d.list.UpdateNode(updateLimit) }

// Close stops gossip without announcing it, so that a restart does not count as leaving. The other nodes notice the absence themselves.
func (d *Discovery) Close() { d.list.Shutdown() }

// keep stores a node's metadata and signals the change. A node whose metadata cannot be decoded is left out of Nodes. keep does nothing
// else, since memberlist calls it with its locks held.
func (d *Discovery) keep(m *memberlist.Node) {
	meta, err := decode(m.Name, m.Meta)

	d.mu.Lock()
	if err == nil {
		d.seen[m.Name], d.ips[m.Name] = meta, m.Addr.String()
	} else {
		delete(d.seen, m.Name)
	}
	d.mu.Unlock()

	d.wakeUp()
}

// wakeUp signals a change on the channel of Changed, without blocking.
func (d *Discovery) wakeUp() {
	select {
	case d.changed <- struct{}{}:
	default: // a signal is already waiting
	}
}

// NodeMeta implements memberlist.Delegate.
func (d *Discovery) NodeMeta(int) []byte { return d.self().Encode() }

// NotifyMsg implements memberlist.Delegate; nodes do not send each other messages by gossip.
func (d *Discovery) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (d *Discovery) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (d *Discovery) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (d *Discovery) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements memberlist.EventDelegate.
func (d *Discovery) NotifyJoin(m *memberlist.Node) { d.keep(m) }

// NotifyLeave implements memberlist.EventDelegate.
func (d *Discovery) NotifyLeave(m *memberlist.Node) {
	d.mu.Lock()
	delete(d.seen, m.Name)
	delete(d.ips, m.Name)
	d.mu.Unlock()
	d.wakeUp()
}

// NotifyUpdate implements memberlist.EventDelegate.
func (d *Discovery) NotifyUpdate(m *memberlist.Node) { d.keep(m) }

// AddrOf returns a node's peer address according to gossip, "" if none is known.
func (d *Discovery) AddrOf(id string) string {
	if d == nil {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.seen[id].PeerAddr
}

// IPOf returns the IP address at which a node gossips, "" if none is known.
func (d *Discovery) IPOf(id string) string {
	if d == nil {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ips[id]
}

// Changed returns a channel that receives a value when a node has come, gone or changed. It returns nil for a nil Discovery.
func (d *Discovery) Changed() <-chan struct{} {
	if d == nil {
		return nil
	}
	return d.changed
}

// Keyring returns this node's gossip keys; nil if it does not gossip.
func (d *Discovery) Keyring() *Keyring {
	if d == nil {
		return nil
	}
	return d.keyring
}

// Alive returns how many nodes gossip, including this one; 0 for a nil Discovery.
func (d *Discovery) Alive() int {
	if d == nil {
		return 0
	}
	return d.list.NumMembers()
}
