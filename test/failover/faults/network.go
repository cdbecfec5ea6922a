package faults

import (
	"fmt"
	"os/exec"
	"strings"
	"sync"
)

// network is the network between the nodes of one cluster of processes. It consists of one nftables table. Its methods are safe
// for concurrent use.
type network struct {
	ports string // the first two or three digits of every port
	nodes int    // the number of nodes

	mu       sync.Mutex        // guards ruleSets and the chains that set fills
	ruleSets map[*ruleSet]bool // the rules that are turned on
}

// ruleSet is the rules of one fault, by chain.
type ruleSet struct {
	lose     []string // drop or reject incoming packets
	redirect []string // send new connections to a relay
	rewrite  []string // change the ports of outgoing datagrams
}

// link is the direction from one node to another.
type link struct{ from, to int }

// each returns the links between two groups of nodes, in both directions.
func each(a, b []int) []link {
	var links []link
	for _, i := range a {
		for _, j := range b {
			if i != j {
				links = append(links, link{i, j}, link{j, i})
			}
		}
	}
	return links
}

func (n *network) table() string { return "inet " + tableName(n.ports) }

func tableName(ports string) string { return "leasehold_faults_" + ports }

// group returns the group ID of a node's process. It is so high that a real group is unlikely to have it.
func group(ports string, node int) string { return fmt.Sprintf("%s0000%d", ports, node) }

// mark returns the mark of the connections that w.from opened to w.to.
func (n *network) mark(w link) string { return fmt.Sprintf("0x%s0%d0%d", n.ports, w.from, w.to) }

// peer and gossip return a node's ports, as scripts/cluster.sh numbers them.
func (n *network) peer(node int) string   { return fmt.Sprintf("%s%d1", n.ports, node) }
func (n *network) gossip(node int) string { return fmt.Sprintf("%s%d2", n.ports, node) }

// open creates the table. From then on, new connections between nodes are marked.
func (n *network) open() error {
	// Only the chain "marking" has permanent rules. set fills the other three.
	var b strings.Builder
	fmt.Fprintf(&b, "table %s {\n", n.table())
	b.WriteString("chain rewriting { type filter hook output priority -300; }\n")
	b.WriteString("chain marking { type filter hook output priority -150;\n")
	for _, w := range n.around(0) {
		fmt.Fprintf(&b, "ct state new meta skgid %s tcp dport { %s, %s } ct mark set %s\n",
			group(n.ports, w.from), n.peer(w.to), n.gossip(w.to), n.mark(w))
	}
	b.WriteString("}\nchain redirecting { type nat hook output priority -100; }\n")
	b.WriteString("chain losing { type filter hook input priority 0; }\n}\n")
	return nft(b.String())
}

// close deletes the table if it exists.
func (n *network) close() error {
	// Deleting a table that does not exist is an error, but adding one that exists is not.
	return nft("add table " + n.table() + "\ndelete table " + n.table() + "\n")
}

// all returns the numbers of all nodes.
func (n *network) all() []int {
	nodes := make([]int, n.nodes)
	for i := range nodes {
		nodes[i] = i + 1
	}
	return nodes
}

// others returns the numbers of all nodes except one.
func (n *network) others(node int) []int {
	var nodes []int
	for _, i := range n.all() {
		if i != node {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// do applies the rules of a fault and returns the function that removes them.
func (n *network) do(h *ruleSet) (heal func() error, err error) {
	if err := n.set(h, true); err != nil {
		return nil, err
	}
	return func() error { return n.set(h, false) }, nil
}

// set turns the rules of a fault on or off. All rules are replaced in one transaction.
func (n *network) set(h *ruleSet, on bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.ruleSets == nil {
		n.ruleSets = map[*ruleSet]bool{}
	}
	before := n.ruleSets[h]
	n.ruleSets[h] = on

	var b strings.Builder
	for _, chain := range []string{"losing", "redirecting", "rewriting"} {
		fmt.Fprintf(&b, "flush chain %s %s\n", n.table(), chain)
	}
	for h, on := range n.ruleSets {
		if !on {
			delete(n.ruleSets, h)
			continue
		}
		for chain, rules := range map[string][]string{"losing": h.lose, "redirecting": h.redirect, "rewriting": h.rewrite} {
			for _, rule := range rules {
				fmt.Fprintf(&b, "add rule %s %s %s\n", n.table(), chain, rule)
			}
		}
	}

	// A transaction that fails changes nothing in the table, so the record is set back too.
	err := nft(b.String())
	if err != nil {
		n.ruleSets[h] = before
	}
	return err
}

// packets drops a percentage of the packets on the given links. A connection needs both directions, so a full loss in one
// direction blocks it, whichever side opened it.
func (n *network) packets(percent int, links ...link) *ruleSet {
	chance := ""
	if percent < 100 {
		chance = fmt.Sprintf("numgen random mod 100 < %d ", percent)
	}

	h := &ruleSet{}
	for _, w := range links {
		// Packets travel along a link in the connections that its first node opened, in the responses of those that its second node opened,
		// and as datagrams.
		h.lose = append(h.lose,
			fmt.Sprintf("ct mark %s ct direction original %scounter drop", n.mark(w), chance),
			fmt.Sprintf("ct mark %s ct direction reply %scounter drop", n.mark(link{w.to, w.from}), chance),
			fmt.Sprintf("udp sport %s udp dport %s %scounter drop", n.gossip(w.from), n.gossip(w.to), chance))
	}
	return h
}

// calls drops the connections that were opened along the links, including the responses, and the datagrams. Connections opened in
// the other direction still work.
func (n *network) calls(links ...link) *ruleSet {
	h := &ruleSet{}
	for _, w := range links {
		h.lose = append(h.lose,
			fmt.Sprintf("ct mark %s counter drop", n.mark(w)),
			fmt.Sprintf("udp sport %s udp dport %s counter drop", n.gossip(w.from), n.gossip(w.to)))
	}
	return h
}

// through redirects the new connections and the datagrams of a link to the relay at port (see newRelay), and resets the existing
// connections. Datagrams that the relay forwards get the gossip port of the link's first node as their source.
func (n *network) through(w link, port int) *ruleSet {
	return &ruleSet{
		lose: []string{fmt.Sprintf("ct mark %s ct status ! dnat tcp flags & rst == 0 counter reject with tcp reset", n.mark(w))},
		redirect: []string{fmt.Sprintf("meta skgid %s tcp dport %s redirect to :%d", group(n.ports, w.from), n.peer(w.to), port),
			fmt.Sprintf("meta skgid %s tcp dport %s redirect to :%d", group(n.ports, w.from), n.gossip(w.to), port+1)},
		rewrite: []string{fmt.Sprintf("udp sport %d udp dport %s udp sport set %s accept", port, n.gossip(w.to), n.gossip(w.from)),
			fmt.Sprintf("udp sport %s udp dport %s udp dport set %d accept", n.gossip(w.from), n.gossip(w.to), port)},
	}
}

// nft runs a script as one transaction.
func nft(script string) error {
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s", err, out)
	}
	return nil
}
