package core

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// Edit is the change of a connection by one request, as far as that concerns only the connection. Between its steps, the caller checks what
// the change means for leases and roles. After an error, the connection must not be stored.
type Edit struct {
	In     *field.Reader // the fields of the request
	Conn   *Connection   // the connection with the new settings
	Before *Connection   // the connection as it was; empty if it is new

	req  *backend.Request
	name string // the name of the connection

	// The steps leave these for the response.
	usernameAdvice []string
	nodeUseAdvice  []string
	scheduleAdvice []string
	policyAdvice   []string
	passwordAdvice []string
}

// BeginEdit applies a request to c, which is the stored connection or an empty one, and checks the new settings without the server.
func BeginEdit(ctx context.Context, req *backend.Request, name string, c *Connection, exists bool) (*Edit, error) {
	params, err := c.unmaskParams(req.Params)
	if err != nil {
		return nil, err
	}

	before := *c
	e := &Edit{In: c.dialects.ConnectionFields.Read(withVerification(params)), Conn: c, Before: &before, req: req, name: name}

	// An older connection tries hashes again after each write, since its server may take them by now.
	c.InsistsOnHashes = c.InsistsOnHashes || (!exists && req.HasLevel(feature.HashedPasswords))
	c.SendsPlain = false

	if err := e.apply(); err != nil {
		return nil, err
	}
	return e, e.admit(ctx)
}

// apply reads the fields that were sent, and checks the settings by themselves.
func (e *Edit) apply() (err error) {
	c := e.Conn
	if err := c.read(e.In); err != nil {
		return err
	}
	c.readTLSDemand(e.In, e.Before)
	if err := c.check(e.In); err != nil {
		return err
	}
	if err := c.refuseIdleRestrictions(); err != nil {
		return err
	}
	e.usernameAdvice, err = c.checkUsername(e.In)
	if err != nil {
		return err
	}
	c.keepAccountInURL(e.In)
	return nil
}

// admit checks the new settings against what lies outside the connection: what the caller may use of the nodes, the cluster's feature
// level, and the password policies. It also reads the schedule.
func (e *Edit) admit(ctx context.Context) (err error) {
	c := e.Conn
	e.nodeUseAdvice, err = c.admitNodeUses(e.req, e.In, e.name, e.Before)
	if err != nil {
		return err
	}

	if err := e.req.RequireLevel(ctx, c.level()); err != nil {
		if tooLow, ok := errors.AsType[*lease.Error](err); ok && c.addsTLS(c.TLSDemand) {
			products := c.dialects.productsWithOption(tlsField)
			return tooLow.WithHint("older nodes would not use TLS here: name a mode in connection_url, or for %s send tls", products)
		}
		return err
	}

	// Below its level, only a demand without effect gets here. An older leader would drop it.
	if !e.req.HasLevel(feature.DemandedTLS) {
		c.TLSDemand = ""
	}

	e.scheduleAdvice, err = c.readSchedule(e.req, e.In)
	if err != nil {
		return err
	}

	e.policyAdvice, err = c.admitOwnPolicy(e.req, e.Before)
	return err
}

// SettleAddress returns the address from which the connection moves, which is its new one if it stays. It is "" for a new connection.
func (e *Edit) SettleAddress() (oldAddress string) {
	// The nodes of a distributed dialect can be the same ones under another address, which is then no move. Otherwise the nodes that were
	// discovered through the old settings are forgotten.
	if e.Conn.keepsNodes(e.Before) {
		return e.Conn.Address()
	}
	e.Conn.SetAnnounced(nil)
	return e.Before.Address()
}

// Verify decides which passwords the connection keeps, and tests the new settings unless the request declines that. It is the first step
// that contacts the server.
func (e *Edit) Verify(ctx context.Context, dialer dial.Dialer) (err error) {
	e.passwordAdvice, err = e.Conn.settlePasswords(e.req, e.In, e.Before, func() error { return e.ping(ctx, dialer) })
	return err
}

// ping tests the new settings. A failure shows in the mount's status only if they are the same as the stored ones: other settings are
// refused, and say nothing about the connection that is in use.
func (e *Edit) ping(ctx context.Context, dialer dial.Dialer) error {
	c := e.Conn
	err := c.Ping(ctx, dialer)
	if err != nil && c.isStored(e.req.Store, e.name) {
		ReportCheck(ctx, e.req, e.name, c.Dialect(), err)
	}
	return err
}

// Response returns the response to a write that has been stored. It adds the warnings and the advice of the edit to those of its caller.
func (e *Edit) Response(warnings, advice []string) *backend.Response {
	advice = slices.Concat(
		e.usernameAdvice,
		e.passwordAdvice,
		e.nodeUseAdvice,
		e.policyAdvice,
		advice,
		e.Conn.adviceOnClientURL(),
		e.scheduleAdvice,
	)
	return backend.Advised(slices.Concat(warnings, e.Conn.warnOfForeignOptions(e.In)), advice)
}
