package httpapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
)

// handlerServices is what the pipeline does for single handlers. Each package of handlers declares the methods that it needs in its
// interface Pipeline, which says what they do, and gives each kind of handlers only its own.
type handlerServices struct{ pipeline *pipeline }

// callOf undoes forHandler. A handler has no other route.Call than the one that it was given.
func callOf(c route.Call) *call { return c.(handlerCall).call }

// These methods implement mountapi.Pipeline.

func (s handlerServices) MountRequest(c route.Call) engines.Request { return callOf(c).mountRequest() }

func (s handlerServices) IssueRequest(c route.Call) (engines.Request, error) {
	return s.pipeline.issueRequest(callOf(c))
}

func (s handlerServices) Reauthorize(c route.Call) error {
	p := s.pipeline

	// A node that is out of date may have missed the revocation of the token, or the change that the call has waited for.
	if health.TooOld(p.consistency.node) {
		return errTooStale
	}
	return p.authorize.reauthorize(callOf(c), p.presentTime(callOf(c)))
}

// These methods implement clusterapi.Pipeline.

func (s handlerServices) IsLeaderless(c route.Call) bool { return callOf(c).basis.leaderless }

func (s handlerServices) HandOver(c route.Call, transfer func() error) error {
	return s.pipeline.forward.gate.runFor(callOf(c), transfer)
}

// These methods implement leaseapi.Pipeline.

func (s handlerServices) Preview(c route.Call, of lessor.Criteria) (route.Response, error) {
	return s.pipeline.preview(callOf(c), of)
}

func (s handlerServices) CheckOrphansIn(c route.Call, ns *fsm.Namespace) error {
	return s.pipeline.authorize.checkOrphansIn(callOf(c), ns)
}

func (s handlerServices) ShownNamespace(c route.Call, id string) string {
	return s.pipeline.namespaceOfMount(callOf(c), id)
}

func (s handlerServices) VisibleNamespaces(c route.Call, allLevels bool) ([]string, error) {
	return s.pipeline.visibleNamespaces(callOf(c), allLevels)
}

func (s handlerServices) PathToTokenNamespace(c route.Call) string {
	return callOf(c).caller.pathToTokenNS
}

func (s handlerServices) OpenStream(c route.Call) (route.Stream, error) {
	return s.pipeline.openStream(callOf(c))
}

// These methods implement accessapi.Pipeline.

// StoredToken is also a method of leaseapi.Pipeline.
func (s handlerServices) StoredToken(c route.Call) *lease.Token { return callOf(c).caller.token }

func (s handlerServices) Bearer(c route.Call) string { return callOf(c).bearer() }

func (s handlerServices) HasSudo(c route.Call) bool { return callOf(c).hasSudo() }

func (s handlerServices) Capabilities(c route.Call, t *lease.Token, paths []string) (map[string][]string, error) {
	return s.pipeline.capabilities(callOf(c), t, paths)
}

func (s handlerServices) WithRules(c route.Call, use func([]policy.Merged)) error {
	return s.pipeline.authorize.acls.withRules(c.Context(), c.ACL(), c.TokenNamespace().Path, use)
}

func (s handlerServices) AwaitCompilation(c route.Call, text string) (*fair.Share, error) {
	// Writes have a queue of their own, so that they do not hold up the namespace's other requests.
	ns := c.Namespace()
	return s.pipeline.authorize.acls.admit(c.Context(), lease.Tenant(ns.Path), "writes in "+ns.ID, workOn(text))
}
