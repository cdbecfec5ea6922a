package clusterapi

import (
	"context"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
)

// gossipNode manages the gossip keys of all members.
type gossipNode interface {
	// GossipKeyring returns the keys that the members have.
	GossipKeyring(ctx context.Context) (GossipKeyring, error)
	// ChangeGossipKeyring performs a step, "install", "use" or "remove", on all members.
	ChangeGossipKeyring(ctx context.Context, step, key string) (GossipKeyring, error)
}

// gossipHandlers serve the paths of the gossip keys.
type gossipHandlers struct {
	node gossipNode
}

var gossipKey = param.Text("key", "The gossip key in base64, or its fingerprint.")

// gossipKeyring serves sys/storage/raft/gossip-keyring.
func (h *gossipHandlers) gossipKeyring(c route.Call) (route.Response, error) {
	return describeKeyring(h.node.GossipKeyring(c.Context()))
}

// installGossipKey serves sys/storage/raft/gossip-keyring/install.
func (h *gossipHandlers) installGossipKey(c route.Call) (route.Response, error) {
	return h.changeKeyring(c, "install")
}

// useGossipKey serves sys/storage/raft/gossip-keyring/use.
func (h *gossipHandlers) useGossipKey(c route.Call) (route.Response, error) {
	return h.changeKeyring(c, "use")
}

// removeGossipKey serves sys/storage/raft/gossip-keyring/remove.
func (h *gossipHandlers) removeGossipKey(c route.Call) (route.Response, error) {
	return h.changeKeyring(c, "remove")
}

// changeKeyring performs a step of a key rotation with the key in the request, and responds with the members' keys.
func (h *gossipHandlers) changeKeyring(c route.Call, step string) (route.Response, error) {
	in := c.Reader()
	key := in.String("key")
	if key == "" && in.Err() == nil {
		in.Failf("key is missing: give the gossip key in base64, or for use and remove its fingerprint")
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	return describeKeyring(h.node.ChangeGossipKeyring(c.Context(), step, key))
}

func describeKeyring(ring GossipKeyring, err error) (route.Response, error) {
	return route.Response{Data: ring.Keys, Warnings: ring.Warnings, MountType: route.SystemType}, err
}

// GossipKeyring is the result of asking the members for their gossip keys.
type GossipKeyring struct {
	Keys     client.GossipKeyring
	Warnings []string // problems that an operator must fix
}
