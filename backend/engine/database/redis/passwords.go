package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// hasUser returns an error unless all nodes that are not gone have a user.
func (d *Deployment) hasUser(ctx context.Context, username string) error {
	return d.everywhere(ctx, func(m member) error { return m.hasUser(ctx, username) })
}

// hasUser returns an error of the kind Absent if the node lacks a user.
func (n *node) hasUser(ctx context.Context, username string) error {
	replies, err := n.do(ctx, command{"ACL", "USERS"})
	if err != nil {
		return err
	}

	if names, _ := replies[0].StringSlice(); !slices.Contains(names, username) {
		return &Error{Addr: n.addr, Kind: Absent, Reason: fmt.Sprintf("it has no user %.60q: create it there, with its rules", username)}
	}
	return nil
}

// SetPasswords changes a user on all nodes that respond and have it. It fails if that leaves out a node that is not gone.
func (d *Deployment) SetPasswords(ctx context.Context, p dialect.Passwords, leads func() error) error {
	members, doubt := d.nodes(ctx, maxAge)
	f := newFence(leads)
	return cmp.Or(doubt, awaited(members, each(members, func(_ int, m member) error { return m.setPasswords(ctx, f, p) })))
}

// SetPasswordsByLogin tries a login at each node, and applies one change where it is accepted and another where it is refused. Otherwise it
// is like SetPasswords.
func (d *Deployment) SetPasswordsByLogin(
	ctx context.Context, login dialect.Credential, accepted, refused dialect.Passwords, leads func() error,
) error {
	members, doubt := d.nodes(ctx, maxAge)
	f := newFence(leads)
	return cmp.Or(doubt, awaited(members, each(members, func(_ int, m member) error {
		refusals, err := m.refusals(ctx, []dialect.Credential{login})
		if err != nil {
			return err
		}

		if refusals[0] != nil {
			return m.setPasswords(ctx, f, refused)
		}
		return m.setPasswords(ctx, f, accepted)
	})))
}

// setPasswords changes the passwords of a user that exists at the node, and saves the node's users.
func (m member) setPasswords(ctx context.Context, f *fence, p dialect.Passwords) error {
	var rules command
	if p.Only {
		rules = append(rules, "resetpass")
	} else {
		m.users.forgetExclusive(p.Username)
	}

	// Redis refuses to remove a password that the user lacks, so it is added first.
	if p.Without != "" {
		rules = append(rules, "#"+Hash(p.Without), "!"+Hash(p.Without))
	}
	for _, password := range p.List {
		rules = append(rules, "#"+Hash(password))
	}

	// The count is read before the change, so that a load during the change leaves the user unsettled.
	loads := m.users.loadCount()

	// SETUSER would create a missing user, without rules.
	err := m.hasUser(ctx, p.Username)
	if err == nil {
		err = f.setUser(ctx, m.node, p.Username, rules)
	}

	// A user that does not exist has no further passwords either.
	if p.Only && (err == nil || KindOf(err) == Absent) {
		m.users.noteExclusive(p.Username, loads)
	}
	if err != nil {
		return err
	}

	return m.changed(ctx)
}

// Unsettled returns those of the users that may have further passwords at a node that responds. No login can show that. So it is assumed,
// unless this Deployment has last set their passwords with Only, and has seen no sign since that the node has read its file. A user also
// counts if its connections could not be closed since then.
func (d *Deployment) Unsettled(ctx context.Context, usernames []string) map[string]bool {
	members, _ := d.nodes(ctx, maxAge)

	// Each node is first checked for signs that it has read its file.
	errs := each(members, func(_ int, m member) error {
		replies, err := m.do(ctx, serverInfo, commandStats)
		if err != nil {
			return err
		}
		m.users.noteLoads(replies[0], replies[1])
		return m.watch(ctx)
	})

	found := map[string]bool{}
	for i, m := range members {
		for _, name := range usernames {
			if errs[i] == nil && !m.users.isExclusive(name) {
				found[name] = true
			}
		}
	}
	return found
}

// mayHaveLoaded counts a possible load, which makes all static users of the node unsettled.
func (u *users) mayHaveLoaded() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.loads++
}

func (u *users) loadCount() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.loads
}

// noteExclusive records that a static user has no further passwords. loads is what loadCount returned before they were set.
func (u *users) noteExclusive(name string, loads uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.exclusive[name] = loads
}

func (u *users) forgetExclusive(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.exclusive, name)
}

// isExclusive reports whether a static user was left without further passwords, and no load has been counted since.
func (u *users) isExclusive(name string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()

	loads, ok := u.exclusive[name]
	return ok && loads == u.loads
}

// EndSessions closes a user's connections at all nodes that have the user. Where that fails, the user is unsettled, so that a repair tries
// again.
func (d *Deployment) EndSessions(ctx context.Context, username string) error {
	// If the current nodes cannot be found, the known ones still lose the sessions, as they get the passwords of SetPasswords.
	members, doubt := d.nodes(ctx, maxAge)
	errs := each(members, func(_ int, m member) error {
		// CLIENT KILL fails for a user that does not exist.
		if err := m.hasUser(ctx, username); KindOf(err) == Absent {
			return nil
		}
		_, err := m.do(ctx, command{"CLIENT", "KILL", "USER", username})
		if err != nil {
			m.users.forgetExclusive(username)
		}
		return err
	})
	return cmp.Or(doubt, awaited(members, errs))
}

// Refusals tries credentials at all nodes, with one new connection to each. For each credential it returns the error of a node that refuses
// it and is not gone, or nil. err is why some node could not be asked.
func (d *Deployment) Refusals(ctx context.Context, list []dialect.Credential) (refusals []error, err error) {
	members, doubt := d.nodes(ctx, maxAge)
	found := make([][]error, len(members))
	errs := each(members, func(i int, m member) (err error) {
		found[i], err = m.refusals(ctx, list)
		return err
	})

	refusals = make([]error, len(list))
	for at, m := range members {
		for i, refusal := range found[at] {
			if !m.gone {
				refusals[i] = cmp.Or(refusals[i], refusal)
			}
		}
	}
	return refusals, cmp.Or(doubt, awaited(members, errs))
}

// refusals tries credentials on one new connection. For each it returns the node's refusal, or nil if it is accepted.
func (n *node) refusals(ctx context.Context, list []dialect.Credential) ([]error, error) {
	if n.tripped() {
		return nil, transportError(n.addr, context.DeadlineExceeded)
	}

	connecting, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	c, failure := n.connect(connecting, Account{})
	if failure != nil {
		return nil, failure
	}
	defer c.close()

	// One AUTH is sent at a time, because Redis 8.0 does not reply to one that fails behind another command.
	refusals := make([]error, len(list))
	for i, login := range list {
		limited, cancel := context.WithTimeout(ctx, nodeTimeout)
		_, failure := c.send(limited, []command{{"AUTH", login.Username, login.Password}})
		cancel()

		switch {
		case failure == nil:
		case failure.Kind == Login:
			refusals[i] = failure
		default:
			return nil, failure
		}
	}
	return refusals, nil
}
