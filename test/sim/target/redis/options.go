package redis

import (
	"cmp"
	"fmt"
	"net"
	"strings"
)

// File says where the nodes have their users.
type File uint8

// These are the kinds of files.
const (
	NoFile     File = iota // on the command line: nothing can be saved
	ConfigFile             // CONFIG REWRITE saves them, and so does a failover
	ACLFile                // ACL SAVE saves them; CONFIG REWRITE succeeds, and saves no users
)

// Persistence returns the value of a connection's field persistence with which Leasehold saves users in this kind of file.
func (f File) Persistence() string {
	return [...]string{NoFile: "none", ConfigFile: "rewrite", ACLFile: "aclfile"}[f]
}

// AccountRules are the rights that docs/engines/redis.md asks for, and +client|kill, which static roles with two accounts need.
const AccountRules = "+acl|setuser +acl|deluser +acl|users +acl|whoami +acl|save +config|rewrite +cluster|nodes +info +client|kill"

// PrimaryName is the name of the primary at the sentinels.
const PrimaryName = "cache"

const (
	nodePort     = "6379"
	sentinelPort = "26379"
)

// User is a user that is on, and that all nodes have in their configuration.
type User struct {
	Name, Password string
	Rules          string // its ACL rules, separated by spaces
}

// Options describe a deployment. The zero value is one node without a file.
type Options struct {
	Name      string // its hosts are NAME-1, NAME-2, … and NAME-sentinel-1, …; default: redis
	Nodes     int    // default: 1
	Sentinels int    // the number of sentinels; with none the nodes are independent, otherwise the first node starts as the primary
	File      File
	Account   User   // Leasehold's account; each field has a default: leasehold, initial-password, AccountRules
	Users     []User // further users, such as the accounts of static roles
}

func (o Options) withDefaults() Options {
	o.Name, o.Nodes = cmp.Or(o.Name, "redis"), max(o.Nodes, 1)
	o.Account.Name = cmp.Or(o.Account.Name, "leasehold")
	o.Account.Password = cmp.Or(o.Account.Password, "initial-password")
	o.Account.Rules = cmp.Or(o.Account.Rules, AccountRules)
	return o
}

// initialUsers returns the users with which each node starts: default, which is off, Leasehold's account, and o.Users.
func (o Options) initialUsers() (users, error) {
	all := users{defaultUser: {}}
	for _, given := range append([]User{o.Account}, o.Users...) {
		u, err := user{}.with(append([]string{"on", ">" + given.Password}, strings.Fields(given.Rules)...))
		if err != nil {
			return nil, fmt.Errorf("user %s: %w", given.Name, err)
		}
		all[given.Name] = u
	}
	return all, nil
}

// Account returns Leasehold's account, with its initial password.
func (m *Model) Account() User { return m.options.Account }

// Addr returns the address by which a connection knows a host, as gone_nodes needs it. Sentinels announce IP addresses.
func (m *Model) Addr(name string) string {
	switch h := m.host(name); {
	case h.sentinel:
		return net.JoinHostPort(name, sentinelPort)
	case len(m.sentinels) > 0:
		return net.JoinHostPort(h.ip, nodePort)
	}
	return net.JoinHostPort(name, nodePort)
}

// Connection returns the fields of a write to database/config/NAME that allows all roles. All values are strings.
func (m *Model) Connection(persistence string) map[string]any {
	fields := map[string]any{
		"plugin_name": "redis-database-plugin", "allowed_roles": "*", "persistence": persistence,
		"username": m.options.Account.Name, "password": m.options.Account.Password,
		"tls": false, // the model speaks no TLS, and its addresses are not on loopback
	}

	if len(m.sentinels) == 0 {
		fields["nodes"] = m.addrs(m.nodes)
		return fields
	}
	fields["sentinels"] = m.addrs(m.sentinels)
	fields["sentinel_master_name"] = PrimaryName
	fields["allowed_networks"] = "10.0.0.0/8"
	return fields
}

// addrs returns the addresses of hosts, separated by commas.
func (m *Model) addrs(hosts []*host) string {
	var list []string
	for _, h := range hosts {
		list = append(list, m.Addr(h.name))
	}
	return strings.Join(list, ",")
}
