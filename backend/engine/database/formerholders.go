package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// maxFormerHolders is the number of logins that are remembered for a role.
	maxFormerHolders = 8
	// recheckTimeout limits how long a creation looks for their sessions.
	recheckTimeout = 2 * time.Second
)

// formerHolder is a dropped login of a role with max_holders that may have a session left.
type formerHolder struct {
	Connection string                `json:"connection"` // the role may have another by now
	Login      string                `json:"login"`
	Warning    string                `json:"warning"`
	Older      dialect.OlderSessions `json:"older_sessions,omitzero"`
	AtDrop     dialect.OlderSessions `json:"sessions_at_drop,omitzero"`
}

type formerHolderList struct {
	Logins []formerHolder `json:"logins"` // the oldest first
}

// formerHolders has such logins by role. They are stored, because another leader may serve the next holder.
var formerHolders = stored.Collection[formerHolderList]{Prefix: "former-holders/", Noun: "former holders of role", TTL: 30 * 24 * time.Hour}

// rememberHolder records the warning of a drop for the next holders of its role, before the slot is freed. An orphan may have
// belonged to any role of its connection.
func rememberHolder(ctx context.Context, d *backend.Destruction, holder formerHolder) error {
	if d.Mount.Tainted != 0 {
		return nil // the store of a mount that is being disabled or moved takes no writes
	}
	names := []string{d.Role}
	if d.Role == "" {
		var err error
		if names, err = roles.Names(d.Store); err != nil {
			return err
		}
	}
	for _, name := range names {
		r, err := roles.Get(d.Store, name)
		if err != nil {
			return err
		}
		if r == nil || r.MaxHolders == 0 || (d.Role == "" && r.Connection != holder.Connection) {
			continue
		}
		err = formerHolders.Update(backend.ForRemoval(ctx), d.Store, name, func(list *formerHolderList, _ bool) error {
			if !slices.ContainsFunc(list.Logins, func(h formerHolder) bool { return h.Login == holder.Login }) {
				// A full list gives up its newest: a hidden session of that login also keeps the older ones in doubt.
				list.Logins = append(list.Logins[:min(len(list.Logins), maxFormerHolders-1)], holder)
			}
			return nil
		})
		if err != nil && lease.CodeOf(err) != lease.NotFound { // its namespace is being deleted
			return backend.Waiting(fmt.Errorf("record a warning for the next holder: %w", err))
		}
	}
	return nil
}

// recheckHolders ends the sessions that former holders of a role turn out to have, and returns one warning if some may still have
// one. It names the oldest of them.
func (ps *pools) recheckHolders(ctx context.Context, req *backend.Request, role string) (warnings []string, err error) {
	list, err := formerHolders.Get(req.Store, role)
	if list == nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	var gone []formerHolder
	for _, h := range list.Logins {
		err := ps.endHolderSessions(limited, req, h)
		if err == nil || errors.Is(err, errServerGone) {
			gone = append(gone, h)
		}
		if err == nil {
			continue
		}
		if left, ok := errors.AsType[*dialect.Unattributed](err); ok {
			h.Warning = left.Error()
		}
		warnings = []string{fmt.Sprintf("the former holder %s was revoked, but %s", h.Login, h.Warning)}
		break // the others are looked at when this one is settled
	}
	if len(gone) > 0 { // if this fails, the next creation looks again
		_ = formerHolders.Update(ctx, req.Store, role, func(list *formerHolderList, _ bool) error {
			list.Logins = slices.DeleteFunc(list.Logins, func(h formerHolder) bool { return slices.Contains(gone, h) })
			return nil
		})
	}
	return warnings, nil
}

// errServerGone means that nobody can look for a former holder's sessions again, so its warning is given for the last time.
var errServerGone = errors.New("the connection was deleted, or leads to another kind of server")

// endHolderSessions ends the sessions of a former holder at the server that had its login.
func (ps *pools) endHolderSessions(ctx context.Context, req *backend.Request, h formerHolder) error {
	err := ps.use(ctx, req.Store, poolKey{req.Mount.ID, h.Connection}, func(p *pool) error {
		tracker, ok := p.Server.(dialect.SessionTracker)
		if !ok {
			return errServerGone
		}
		return tracker.EndSessionsOf(ctx, &dialect.Login{Name: h.Login, Mark: backend.Mark(req.Cluster), Older: h.Older, AtDrop: h.AtDrop})
	})
	if errors.As(err, new(*missingConnection)) {
		return errServerGone
	}
	return err
}
