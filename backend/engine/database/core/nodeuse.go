package core

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

// NodeUses returns what a connection takes from Leasehold's own nodes, such as files and sockets, once for each of its servers. The account
// is a part of a use, because a server that trusts a socket or a certificate may let it in under any name.
func (c *Connection) nodeUses(name string) (uses []backend.NodeUse) {
	d := c.Dialect()
	if d == nil {
		return nil
	}

	borrowed := slices.DeleteFunc(d.TakesFromNode(c.Settings()), func(b dialect.Borrowed) bool { return b.Harmless })
	if len(borrowed) == 0 {
		return nil
	}

	// The address of a URL with several hosts lists them all.
	servers := append(strings.Split(c.Address(), ", "), c.Replicas...)
	user := field.CleanText(c.User())
	for _, b := range borrowed {
		for _, server := range servers {
			uses = append(uses, backend.NodeUse{
				Path: Connections.Prefix + name, What: b.What, Which: field.CleanText(b.Which),
				Where: user + " at " + field.CleanText(server), Instead: b.Instead,
			})
		}
	}
	return uses
}

// hiddenServer stands for an address that the caller must not see.
const hiddenServer = "the server in the nodes' settings"

// isHiddenFrom reports whether a response must not name the server, the account or the database of a connection, because they may be
// values of the nodes' variables or files. A tenant may use what it was granted, but is not shown it.
func (c *Connection) isHiddenFrom(req *backend.Request) bool {
	return req.IsFromTenant() && c.IsCompletedByNode()
}

// IsCompletedByNode reports whether the nodes' variables or files may supply the server, the account or the database.
func (c *Connection) IsCompletedByNode() bool {
	d := c.Dialect()
	return d != nil && slices.ContainsFunc(d.TakesFromNode(c.Settings()), func(b dialect.Borrowed) bool { return b.Completes })
}

// ShownAddress returns the connection's address for a response.
func (c *Connection) ShownAddress(req *backend.Request) string {
	if c.isHiddenFrom(req) {
		return hiddenServer
	}
	return field.CleanText(c.Address())
}

// ShownOfFormer returns value, the server or the account of settings that no longer exist, for a response. It is no longer known whether
// that came from the nodes' variables or files, so a tenant gets description instead.
func ShownOfFormer(req *backend.Request, value, description string) string {
	if req.IsFromTenant() {
		return description
	}
	return field.CleanText(value)
}

// admitNodeUses returns an error if the caller may not add what the connection would take from the nodes. It may set NoDefaultCertificate.
// before is the connection that the write replaces, and is empty if there was none.
func (c *Connection) admitNodeUses(req *backend.Request, in *field.Reader, name string, before *Connection) (advice []string, err error) {
	usedBefore := before.nodeUses(name)

	// A server or an account that a tenant has chosen does not get the default certificate, not even one that the nodes get later. But a
	// connection that uses it, or whose settings cannot be read on this node, must not lose it unnoticed. It keeps the certificate, so that
	// AdmitNodeUses refuses the change if that is a new use.
	redirected := before.Address() != c.Address() || before.User() != c.User() || !slices.Equal(before.Replicas, c.Replicas)
	unreadable := before.Plugin != "" && before.Address() == ""
	hasCertificate := slices.ContainsFunc(usedBefore, func(use backend.NodeUse) bool { return use.What == dialect.DefaultCertificate })
	if req.IsFromTenant() && redirected && !unreadable && !hasCertificate {
		c.NoDefaultCertificate = true
	}

	// There is advice only if a token of the root namespace adds a use to a tenant's mount.
	advice, err = req.AdmitNodeUses(usedBefore, c.nodeUses(name))
	if len(advice) == 0 {
		return nil, err
	}

	// A write changes only the fields that it sends. The others may have been chosen by a tenant, so the caller must confirm them.
	if len(c.Replicas) > 0 && !in.Has("replicas") {
		in.Failf("this would use something of the nodes at the stored replicas too: send replicas again to confirm them, or send it empty")
	}
	if before.Username != "" && c.Username == before.Username && !in.Has("username") {
		in.Failf("this would use something of the nodes as %s: send username again to confirm that", field.CleanText(c.Username))
	}
	return advice, in.Err()
}

// NodeUses implements backend.Spec.NodeUses. It returns the uses of all connections of a mount.
func (reg *Registry) NodeUses(store backend.Store) (uses []backend.NodeUse, err error) {
	names, err := Connections.Names(store)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		c, _, err := reg.LoadConnection(store, name)
		if err != nil {
			return nil, err
		}
		uses = append(uses, c.nodeUses(name)...)
	}
	return uses, nil
}
