package gossip

import (
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/memberlist"
)

// These explain why nodes that all run do not find each other. Callers without a token get them, so they name no address: the log does.
const (
	obstacleName = "give each machine the folder and the node_id of its own node: " +
		"another address has this node's name, or had it until just now"
	obstacleKey  = "give all nodes the same gossip key: an address in retry_join has another one, or only one of the two has a key"
	obstaclePort = "check retry_join: one of its addresses responds, but not with this cluster's gossip. It needs the port of " +
		"gossip.address, usually 8301, and not the API's; the nodes also need the same cluster_name"
)

// Obstacle returns a mistake in the set-up that keeps this node from finding others, "" if it has seen none.
func (d *Discovery) Obstacle() string {
	if d == nil {
		return ""
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	switch {
	case len(d.obstacles) > 0:
		return slices.Max(slices.Collect(maps.Values(d.obstacles)))
	case d.nameTaken:
		return obstacleName
	}
	return ""
}

// noteJoin keeps the cause for which an attempt to join an address has failed, or forgets an earlier one.
func (d *Discovery) noteJoin(addr string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if obstacle := obstacleOf(err); obstacle != "" {
		d.obstacles[addr] = obstacle
	} else {
		delete(d.obstacles, addr)
	}
}

// obstacleOf returns the likely cause of an error of a join, "" if nothing runs at the address. memberlist keeps only the text of an error.
func obstacleOf(err error) string {
	if err == nil {
		return ""
	}

	switch text := strings.ToLower(err.Error()); {
	// memberlist says this of a node without a key, and of a web server's response.
	case strings.Contains(text, "remote state is not encrypted"):
		return obstaclePort + " and gossip key"
	case strings.Contains(text, "crypt"):
		return obstacleKey
	case strings.Contains(text, "invalid msgtype"), strings.Contains(text, "eof"), strings.Contains(text, "connection reset"):
		return obstaclePort

	// A web server without TLS goes on waiting for a line end.
	case strings.Contains(text, "read tcp") && strings.Contains(text, "timeout"):
		return obstaclePort
	}
	return ""
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (d *Discovery) NotifyConflict(existing, _ *memberlist.Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if existing.Name == d.name {
		d.nameTaken, d.nameClaimed = true, true
	}
}

// endRound ends a round of joins. A conflict that it has not met again is over, as when the others have forgotten this node's old address.
func (d *Discovery) endRound() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.nameTaken, d.nameClaimed = d.nameClaimed, false
}
