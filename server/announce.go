package server

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Announce prints what this node runs: as a startup block, or as one log line if the log is in JSON. A -dev server
// is announced when it is ready.
func (n *Node) Announce(ctx context.Context, w io.Writer) error {
	if n.config.Dev {
		if err := n.enableDevMount(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	facts := n.facts()
	if n.config.LogFormat == "json" {
		args := []any{"version", n.machine.Version}
		for _, f := range facts {
			args = append(args, f[0], f[1])
		}
		n.log.Info("serving", args...)
	} else {
		var block strings.Builder
		fmt.Fprintf(&block, "Leasehold v%s, node %s of cluster %s\n\n", n.machine.Version, n.config.NodeID, n.config.ClusterName)
		for _, f := range facts {
			fmt.Fprintf(&block, "  %-8s%s\n", f[0], f[1])
		}
		if _, err := fmt.Fprintln(w, block.String()); err != nil {
			return err
		}
	}
	if !n.config.Dev {
		return nil
	}
	_, err := fmt.Fprintf(w, `In another terminal:

  export VAULT_ADDR=%s%s
  export VAULT_TOKEN=%s
  leasehold write %sfirst ttl=10m

`, n.config.Scheme(), reachable(n.listener.Addr().String()), n.rootToken, devMount)
	return err
}

// facts returns the lines of the startup block, each as a label and a value.
func (n *Node) facts() [][2]string {
	c := n.config
	or := func(text, otherwise string) string {
		if text == "" {
			return otherwise
		}
		return text
	}
	facts := [][2]string{
		{"api", fmt.Sprintf("%s (listening on %s)", c.APIAddr, n.listener.Addr())},
		{"peers", fmt.Sprintf("%s (listening on %s)", n.cluster.PeerAddr(), c.Listener.ClusterAddress)},
		{"gossip", or(c.Gossip.Address, "off")},
		{"data", or(c.Storage.Path, "in memory: all data is lost when this node stops")},
		{"join", n.joinFact()},
		{"seal", n.sealFact()},
		{"tls", n.certs.fact()},
	}
	if c.Dev {
		facts = append(facts[:1:1], facts[3], facts[6])
	}
	if c.UI {
		facts = slices.Insert(facts, 1, [2]string{"web UI", strings.TrimSuffix(c.APIAddr, "/") + "/ui/"})
	}
	return facts
}

// joinFact describes how this node joins its cluster.
func (n *Node) joinFact() string {
	others := strings.Join(n.config.Gossip.RetryJoin, ", ")
	switch expect := n.config.BootstrapExpect; {
	case n.cluster.HasState() && expect != 1:
		return "already a member"
	case expect == 1:
		return "a cluster of one"
	case expect == 0:
		return "the cluster of " + others
	default:
		return fmt.Sprintf("a new cluster of %d nodes, or the existing one, found through %s", expect, others)
	}
}

// reachable returns an address at which clients reach a server that listens on addr.
func reachable(addr string) string {
	for _, all := range []string{"0.0.0.0:", "[::]:"} {
		if port, ok := strings.CutPrefix(addr, all); ok {
			return "127.0.0.1:" + port
		}
	}
	return addr
}

// sealFact says where the seal key comes from.
func (n *Node) sealFact() string {
	var from []string
	if n.config.Seal.KeyFile != "" {
		from = append(from, n.config.Seal.KeyFile)
	}
	for _, source := range n.config.Seal.Sources(nil) {
		from = append(from, source.Name)
	}
	return cmp.Or(strings.Join(from, ", "), "a random key, lost when this node stops")
}
