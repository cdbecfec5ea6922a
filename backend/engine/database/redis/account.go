package redis

import (
	"cmp"
	"context"
	"slices"
)

// Accepts returns an error unless all nodes can be reached, and one accepts the account with this password.
func (d *Deployment) Accepts(ctx context.Context, password string) error {
	if err := d.Ping(ctx); err != nil {
		return err
	}
	members, _, _ := d.known()
	errs := each(members, func(_ int, m member) error { return m.accepts(ctx, password) })
	if slices.Contains(errs, nil) {
		return nil
	}
	return awaited(members, errs)
}

// accepts logs in with a new connection.
func (n *node) accepts(ctx context.Context, password string) error {
	if n.tripped() {
		return transportError(n.addr, context.DeadlineExceeded)
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	c, failure := n.connect(ctx, Account{n.account.Username, []string{password}})
	if failure != nil {
		return failure
	}
	c.close()
	return nil
}

// Servers returns a sorted list of what identifies the process of each node that answers.
func (d *Deployment) Servers(ctx context.Context) ([]string, error) {
	members, doubt := d.nodes(ctx, maxAge)
	ids := make([]string, len(members))
	errs := each(members, func(i int, m member) error {
		replies, err := m.do(ctx, serverInfo)
		if err == nil {
			info, _ := replies[0].Text()
			ids[i] = cmp.Or(runID(info), m.addr)
		}
		return err
	})
	slices.Sort(ids)
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" }), cmp.Or(doubt, awaited(members, errs))
}

// SetPassword makes password the only one of a user that exists on all nodes. No node loses the former ones before all have saved
// the new one. After an error, changed reports whether some node may have it.
func (d *Deployment) SetPassword(ctx context.Context, user, password string) (changed bool, err error) {
	members, doubt := d.nodes(ctx, maxAge)
	if doubt != nil {
		return false, doubt
	}
	hash := "#" + Hash(password)
	for _, cmd := range []command{{"ACL", "SETUSER", user, hash}, {"ACL", "SETUSER", user, "resetpass", hash}} {
		errs := each(members, func(_ int, m member) error {
			if _, err := m.do(ctx, cmd); err != nil {
				return err
			}
			return m.changed(ctx)
		})
		if err := awaited(members, errs); err != nil {
			return true, err
		}
	}
	return true, nil
}
