package dialect

import "github.com/leasehold/leasehold/internal/dial"

// Kind is a kind of database as the engine registers it: a dialect, its family, and its names. It is made by SQLKind or DistributedKind,
// whose parameters are where the compiler checks a dialect. The zero value stands for a plugin that is not known.
type Kind struct {
	Names
	Dialect     Dialect
	Distributed Distributed // the same dialect; nil if it is of the family SQL

	open func(dial.Dialer, *Connection) (Opened, error)
}

// Names are the names by which operators and clients know a kind of database.
type Names struct {
	Product string   // its name in messages
	Plugins []string // the values of plugin_name that select it
	Schemes []string // the schemes that a client_url may have; errors suggest the first. Without any, client_url is refused.
	Port    int      // the port for a client_url that names none
}

// Opened is a Server with the interface of its family. Exactly one of SQL and Nodes is set, to the same value as Server.
type Opened struct {
	Server
	SQL   SQLServer
	Nodes Nodes
}

// SQLKind returns the kind of an SQL dialect.
func SQLKind(d SQL, names Names) Kind {
	open := func(dialer dial.Dialer, c *Connection) (Opened, error) {
		server, err := d.Open(dialer, c)
		return Opened{Server: server, SQL: server}, err
	}
	return Kind{Names: names, Dialect: d, open: open}
}

// DistributedKind returns the kind of a Distributed dialect.
func DistributedKind(d Distributed, names Names) Kind {
	open := func(dialer dial.Dialer, c *Connection) (Opened, error) {
		nodes, err := d.Open(dialer, c)
		return Opened{Server: nodes, Nodes: nodes}, err
	}
	return Kind{Names: names, Dialect: d, Distributed: d, open: open}
}

// Open returns the server of c. It does not connect yet.
func (k Kind) Open(dialer dial.Dialer, c *Connection) (Opened, error) { return k.open(dialer, c) }
