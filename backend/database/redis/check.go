package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// absentUser is a name that no user has: servers refuse names with a space.
const absentUser = "leasehold check"

// Check returns what keeps the account from managing users, for each node. It changes no user.
func (d *Deployment) Check(ctx context.Context) (problems []string, err error) {
	members, doubt := d.nodes(ctx, 0)
	if doubt != nil {
		return nil, doubt
	}
	found, remarks := make([][]error, len(members)), make([]string, len(members))
	each(members, func(i int, m member) error {
		if !m.gone {
			found[i], remarks[i] = m.check(ctx), m.checkInfo(ctx, len(members))
		}
		return nil
	})
	if err := d.Unusable(); err != nil {
		problems = append(problems, err.Error())
	}
	for _, err := range slices.Concat(found...) {
		problems = append(problems, fmt.Sprintf("users cannot be managed at %s", err))
	}
	return append(problems, slices.DeleteFunc(remarks, func(text string) bool { return text == "" })...), ctx.Err()
}

func (n *node) check(ctx context.Context) (problems []error) {
	cmds := []command{{"ACL", "USERS"}, {"ACL", "DELUSER", absentUser}, {"ACL", "SETUSER", absentUser}}
	if save := n.config.Persistence.command(); save != nil {
		cmds = append(cmds, save)
	}
	replies, err := n.do(ctx, cmds...)
	if replies == nil {
		return []error{err}
	}
	for i, reply := range replies {
		// The name is refused only after the right was checked.
		if err := reply.Err(); err != nil && (cmds[i][1] != "SETUSER" || isForbidden(err)) {
			problems = append(problems, replyError(n.addr, cmds[i], err))
		}
	}
	if n.config.Persistence == Rewrite && n.hasACLFile(ctx) {
		problems = append(problems, errors.New(n.addr+": it has an aclfile, so CONFIG REWRITE saves no users: set persistence to aclfile"))
	}
	return problems
}

// checkInfo returns a warning if the account may not ask for INFO, or if that shows more nodes than a fixed list has; otherwise "".
func (n *node) checkInfo(ctx context.Context, known int) string {
	replies, err := n.do(ctx, command{"INFO", "default"})
	if err != nil {
		return "" // check reports it
	}
	info, err := replies[0].Text()
	switch {
	case err != nil:
		return n.addr + ": the account lacks the rule +info, so restarts are noticed only by missing users, and nodes that the " +
			"connection does not name are not noticed"
	case n.config.Topology != Listed:
		return ""
	case known == 1 && infoField(info, "cluster_enabled") == "1":
		return n.addr + " belongs to a Redis Cluster, whose other nodes get no users: send cluster=true and allowed_networks"
	case known <= countReplicas(info), known == 1 && infoField(info, "role") == "slave":
		return n.addr + " replicates with nodes that get no users, so logins fail there and after a failover: name all in nodes, " +
			"or use sentinels"
	}
	return ""
}

// countReplicas counts lines of the form "slave0:ip=10.0.0.2,port=6379,state=online".
func countReplicas(info string) (n int) {
	for line := range strings.Lines(info) {
		if strings.HasPrefix(line, "slave") && strings.Contains(line, ",port=") && !strings.Contains(line, ",port="+noPort+",") {
			n++
		}
	}
	return n
}

// hasACLFile is false if the account may not ask.
func (n *node) hasACLFile(ctx context.Context) bool {
	replies, err := n.do(ctx, command{"CONFIG", "GET", "aclfile"})
	if err != nil {
		return false
	}
	setting, _ := replies[0].StringSlice()
	return len(setting) == 2 && setting[1] != ""
}
