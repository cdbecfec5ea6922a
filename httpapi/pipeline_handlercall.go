package httpapi

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/replica"
)

// handlerCall implements route.Call, which says what its methods do. It has one field, so making an interface of it allocates nothing.
type handlerCall struct{ *call }

// forHandler returns a call as its handler sees it.
func (c *call) forHandler() route.Call { return handlerCall{c} }

// These methods implement route.Request.

func (c handlerCall) Context() context.Context { return c.ctx }

func (c handlerCall) ID() string { return c.id }

func (c handlerCall) Request() *http.Request { return c.r }

func (c handlerCall) Operation() route.Operation { return c.op }

func (c handlerCall) Addr() string { return c.addr }

func (c handlerCall) ClientAddr() netip.Addr { return c.clientAddr() }

func (c handlerCall) Namespace() route.Namespace { return c.ns }

func (c handlerCall) NamespaceExists() bool { return c.nsKnown }

func (c handlerCall) Path() string { return c.path }

func (c handlerCall) Captured() string { return c.captured }

func (c handlerCall) LeaseID() string { return c.leaseID }

func (c handlerCall) Params() map[string]any { return c.params }

func (c handlerCall) Reader() *field.Reader { return c.reader() }

func (c handlerCall) Query() url.Values { return c.query }

func (c handlerCall) Now() lease.Time { return c.basis.now }

func (c handlerCall) Earlier() replica.Progress { return c.earlier() }

// These methods implement route.Caller.

func (c handlerCall) Token() route.CallerToken {
	t := c.caller.token
	if t == nil {
		return route.CallerToken{}
	}
	return route.CallerToken{Hash: t.Hash, Accessor: t.Accessor, DisplayName: t.DisplayName}
}

func (c handlerCall) TokenNamespace() route.Namespace { return c.caller.tokenNS }

func (c handlerCall) ACL() *policy.ACL { return c.grant.acl }

func (c handlerCall) PolicyPrefix() string { return c.policyPrefix() }

func (c handlerCall) Reaches(path string) bool { return c.reaches(path) }

func (c handlerCall) MayUse(path string, capability policy.Capability) bool {
	return c.mayUse(path, capability)
}

func (c handlerCall) Scope(mayRead func() bool) (*route.Scope, error) {
	scope, err := c.pipeline.authorize.scopeOf(c.call, mayRead)
	if err != nil {
		return nil, err
	}

	inEach := func(do func(*fsm.Namespace)) error {
		return c.eachNamespace(scope.Namespaces, func(ns *fsm.Namespace) {
			c.within(ns, func() { do(ns) })
		})
	}

	// The handler gets a copy, because inEach trusts the list.
	return &route.Scope{Namespaces: slices.Clone(scope.Namespaces), Names: scope.Names, Scope: scope.Scope, InEach: inEach}, nil
}

// These methods implement route.Services.

func (c handlerCall) Advise(text string) { c.advise(text) }

func (c handlerCall) AtEnd(do func()) { c.atEnd(do) }

func (c handlerCall) BeforeDecoding(bytes int) error { return c.beforeDecoding(bytes) }

func (c handlerCall) Together() *lessor.Batch { return c.together() }

func (c handlerCall) Joined(resp route.Response, err error) {
	c.takeNotes(&resp, err)
	c.item.finish(response{Response: resp}, err)
}
