package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// absentUser is a name that no user has: servers refuse names with a space.
const absentUser = "leasehold check"

// Check returns the problems of the nodes that are not gone: what keeps the account from managing users, or defeats the purpose of that. It
// changes no user, but makes the nodes save their users if persistence is set.
func (d *Deployment) Check(ctx context.Context) (problems []string, err error) {
	members, doubt := d.nodes(ctx, 0)
	if doubt != nil {
		return nil, doubt
	}

	found := make([][]string, len(members))
	each(members, func(i int, m member) error {
		if !m.gone {
			found[i] = m.check(ctx, len(members))
		}
		return nil
	})

	if err := d.Unusable(); err != nil {
		problems = append(problems, err.Error())
	}
	return append(problems, slices.Concat(found...)...), ctx.Err()
}

// check returns the problems of one node. known is the number of nodes that the deployment has.
func (n *node) check(ctx context.Context, known int) (problems []string) {
	const unmanaged = "users cannot be managed at "

	// The rights are tested by using them, with a name for which no user can be created or deleted.
	cmds := []command{{"ACL", "USERS"}, {"ACL", "DELUSER", absentUser}, {"ACL", "SETUSER", absentUser}}
	if save := n.config.Persistence.command(); save != nil {
		cmds = append(cmds, save)
	}

	replies, err := n.do(ctx, cmds...)
	if replies == nil {
		return []string{unmanaged + err.Error()}
	}

	for i, reply := range replies {
		// SETUSER always fails, because of the name. But the server checks the right first, so NOPERM still shows that it is missing.
		if err := reply.Err(); err != nil && (cmds[i][1] != "SETUSER" || isForbidden(err)) {
			problems = append(problems, unmanaged+replyError(n.addr, cmds[i], err).Error())
		}
	}

	// Each further check returns one warning, or "". If ACL USERS has failed, there are no names to check.
	names, _ := replies[0].StringSlice()
	remarks := []string{n.checkRewrite(ctx), n.checkNames(names), n.checkInfo(ctx, known), n.checkDefaultUser(ctx)}
	return append(problems, slices.DeleteFunc(remarks, func(text string) bool { return text == "" })...)
}

// checkRewrite returns a warning if persistence is rewrite and the node has an aclfile, or may have one; otherwise "".
func (n *node) checkRewrite(ctx context.Context) string {
	if n.config.Persistence != Rewrite {
		return ""
	}

	switch has, err := n.hasACLFile(ctx); {
	case err != nil:
		return fmt.Sprintf("%s, so it is not known whether it has an aclfile, with which CONFIG REWRITE saves no users", err)
	case has:
		return n.addr + ": it has an aclfile, so CONFIG REWRITE saves no users: set persistence to aclfile"
	}
	return ""
}

// hasACLFile reports whether the node has an aclfile. If the setting cannot be read, it finds out by trying to save the file.
func (n *node) hasACLFile(ctx context.Context) (bool, error) {
	if replies, err := n.do(ctx, command{"CONFIG", "GET", "aclfile"}); err == nil {
		// The reply has the name of the setting, and then its value.
		setting, _ := replies[0].StringSlice()
		return len(setting) == 2 && setting[1] != "", nil
	}
	return n.tryACLFile(ctx)
}

// checkNames returns a warning if the node rewrites its configuration, and the name of any user would corrupt that; otherwise "".
func (n *node) checkNames(names []string) string {
	if (n.config.Persistence == Rewrite || n.config.Topology == Sentinel) && slices.ContainsFunc(names, HasQuote) {
		return n.addr + ": the name of a user " + QuoteHarm + ": find it with ACL USERS, and replace it"
	}
	return ""
}

// accessProbes are common commands for each kind of data, for channels and for users. They are tried because the account may not be allowed
// to read the rules of default. They change nothing: each write has an argument that the server refuses after it has checked the right. It
// checks the number of arguments before the right, so that number must be valid.
var accessProbes = []command{
	{"GET", absentUser}, {"SET", absentUser, "", "NX", "XX"}, {"INCRBY", absentUser, "x"},
	{"HGET", absentUser, "f"}, {"HGETALL", absentUser}, {"HSET", absentUser, "f", "v", "odd"},
	{"LRANGE", absentUser, "0", "0"}, {"BRPOP", absentUser, "x"},
	{"SMEMBERS", absentUser}, {"SPOP", absentUser, "x"},
	{"ZRANGE", absentUser, "0", "0"}, {"ZADD", absentUser, "x", "m"},
	{"XRANGE", absentUser, "-", "+"}, {"XADD", absentUser, "x", "f", "v"},
	{"GETBIT", absentUser, "0"}, {"PFCOUNT", absentUser}, {"GEOPOS", absentUser, "m"}, {"JSON.GET", absentUser},
	{"SCAN", "x"}, {"EXPIRE", absentUser, "x"}, {"EVALSHA", "x", "0"},
	{"ACL", "SETUSER", absentUser},
	{"SUBSCRIBE", absentUser}, // last, since it changes the mode of the connection
}

// checkDefaultUser returns a warning if a client that does not log in can use keys or channels, or manage users; otherwise "".
func (n *node) checkDefaultUser(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()

	// An empty account does not log in, so the connection acts as default. Whether the node can be reached was tested before.
	c, failure := n.connect(ctx, Account{})
	if failure != nil {
		return ""
	}
	defer c.close()

	// Any reply but a denial of the command itself counts as access, even an error about its arguments or its key.
	replies, _ := c.send(ctx, accessProbes)
	for _, reply := range replies {
		if !deniesCommand(reply.Err()) {
			return n.addr + ": its user default needs no password, so a revoked client keeps its access by not logging in: " +
				"give default a password, or turn it off"
		}
	}
	return ""
}

// checkInfo returns a warning if INFO fails, or if it shows more nodes than a fixed list has; otherwise "".
func (n *node) checkInfo(ctx context.Context, known int) string {
	cmd := command{"INFO", "default"}

	// A failure to connect gets no warning here, since check has tested the connection before.
	replies, _ := n.do(ctx, cmd)
	if replies == nil {
		return ""
	}

	info, err := replies[0].Text()
	switch {
	case err != nil:
		return replyError(n.addr, cmd, err).Error() + ", so restarts can go unnoticed, as can nodes that the connection does not name"

	// Sentinels and clusters announce their nodes, so only a fixed list can miss some.
	case n.config.Topology != Listed:
		return ""

	case known == 1 && infoField(info, "cluster_enabled") == "1":
		return n.addr + " belongs to a Redis Cluster, whose other nodes get no users: send cluster=true and allowed_networks"

	// The list is too short for a primary and its replicas, or its only node is a replica.
	case known <= countReplicas(info), known == 1 && infoField(info, "role") == "slave":
		return n.addr + " replicates with nodes that get no users, so logins fail there and after a failover: name all in nodes, " +
			"or use sentinels"
	}
	return ""
}

// countReplicas returns the number of replicas in a reply to INFO, which has a line such as "slave0:ip=10.0.0.2,port=6379,state=online" for
// each. Entries with noPort do not count.
func countReplicas(info string) (n int) {
	for line := range strings.Lines(info) {
		if strings.HasPrefix(line, "slave") && strings.Contains(line, ",port=") && !strings.Contains(line, ",port="+noPort+",") {
			n++
		}
	}
	return n
}
