package redis

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
)

// acceptsAccount returns an error unless Ping succeeds, and at least one node accepts the account with this password.
func (d *Deployment) acceptsAccount(ctx context.Context, password string) error {
	if err := d.Ping(ctx); err != nil {
		return err
	}

	// One node is enough, because the others may have a different password after a restart or an interrupted rotation.
	members, _, _ := d.known()
	errs := each(members, func(_ int, m member) error { return m.accepts(ctx, password) })
	if slices.Contains(errs, nil) {
		return nil
	}
	return awaited(members, errs)
}

// accepts returns an error unless the node accepts the account with this password on a new connection.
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

// servers returns the sorted run IDs of the nodes that respond. If INFO is not available at a node, its address stands in.
func (d *Deployment) servers(ctx context.Context) ([]string, error) {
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

	// Nodes that have not responded have left their IDs empty.
	slices.Sort(ids)
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" }), cmp.Or(doubt, awaited(members, errs))
}

// setOnlyPassword makes password the only one of a user that exists on all nodes. The former ones are not removed until every node that is
// not gone has the new one, and has saved it if persistence is set. After an error, changed reports whether some node may have it.
func (d *Deployment) setOnlyPassword(ctx context.Context, user, password string) (changed bool, err error) {
	members, doubt := d.nodes(ctx, maxAge)
	if doubt != nil {
		return false, doubt
	}

	// The first pass adds the password, and the second removes all others.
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

// ReplaceSavedPassword implements dialect.Distributed. A failover by Sentinel makes the nodes rewrite their configuration, with the users
// that they have at that moment. So this changes no file that Sentinel leaves alone.
func (Dialect) ReplaceSavedPassword(ctx context.Context, dialer dial.Dialer, c *dialect.Connection, password string) error {
	config, err := settingsOf(c).config()
	if err != nil || config.Topology != Sentinel {
		return err
	}
	config.Dialer = dialer

	nodes := Open(config)
	defer nodes.Close()

	// A node may have restarted with an older password. The commands share a connection, so no further restart can come between them.
	set := command{"ACL", "SETUSER", c.Username, "resetpass", "#" + Hash(password)}
	return nodes.everywhere(ctx, func(m member) error {
		replies, err := m.do(ctx, set, Rewrite.command())
		if replies != nil && replies[0].Err() == nil && cannotRewrite(replies[1].Err()) {
			return nil
		}
		return err
	})
}

// accountSession is the dialect.Session of Redis. It keeps no connection open: each step connects to the nodes anew, and tries the
// passwords of the connection and those that the session has used.
type accountSession struct {
	config   Config
	password string // the password with which the session has logged in
}

// LogIn implements dialect.Dialect.
func (Dialect) LogIn(ctx context.Context, dialer dial.Dialer, c *dialect.Connection, password string) (dialect.Session, error) {
	config, err := settingsOf(c).config()
	if err != nil {
		return nil, err
	}
	config.Dialer = dialer

	// The nodes are only tested here. Each later step opens its own connections.
	s := &accountSession{config: config, password: password}
	nodes := s.open(password)
	defer nodes.Close()
	if err := nodes.acceptsAccount(ctx, password); err != nil {
		return nil, err
	}
	return s, nil
}

// open adds password to those that this step and all later ones try, and returns a Deployment that the caller must close.
func (s *accountSession) open(password string) *Deployment {
	if !slices.Contains(s.config.Account.Passwords, password) {
		s.config.Account.Passwords = append(slices.Clone(s.config.Account.Passwords), password)
	}
	return Open(s.config)
}

// Identify implements dialect.Session.
func (s *accountSession) Identify(ctx context.Context) (dialect.Identity, error) {
	nodes := s.open(s.password)
	defer nodes.Close()

	servers, err := nodes.servers(ctx)
	return dialect.Identity{Name: s.config.Account.Username, Servers: servers}, err
}

// Change implements dialect.Session. It refuses to change the user default, unless the deployment is a fixed list of one node.
func (s *accountSession) Change(ctx context.Context, _ []string, password string) (changed bool, advice []string, err error) {
	if s.config.Account.Username == "default" && (s.config.Topology != Listed || len(s.config.Addrs) > 1) {
		return false, nil, &dialect.OperatorError{Err: errors.New("replicas and Sentinels log in as default too, " +
			"and would be locked out: give Leasehold an account of its own")}
	}

	nodes := s.open(password)
	defer nodes.Close()
	changed, err = nodes.setOnlyPassword(ctx, s.config.Account.Username, password)
	return changed, nil, err
}

// Restore implements dialect.Session.
func (s *accountSession) Restore(ctx context.Context) error {
	_, _, err := s.Change(ctx, nil, s.password)
	return err
}

// Close implements dialect.Session. There is nothing to close between the steps.
func (*accountSession) Close() {}
