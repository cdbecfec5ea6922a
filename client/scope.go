package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// Scope says which namespaces the result of a read covers.
type Scope struct {
	// ChildNamespaces confirms that the read has covered the namespaces below its own, and that each result names its namespace.
	ChildNamespaces bool `json:"include_child_namespaces,omitempty"`
	// NamespacesLeftOut means that it has left some of them out, because the token may not make the same call there.
	NamespacesLeftOut bool `json:"namespaces_left_out,omitempty"`
}

const (
	// ChildNamespacesHeader is the response header with Scope.ChildNamespaces, for formats that have no place for it.
	ChildNamespacesHeader = "X-Leasehold-Child-Namespaces"
	// AddAllNamespaces ends the text in NotCoveredHeader with which a read says that it could have covered the namespaces below.
	AddAllNamespaces = "add -all-namespaces"
	// SomeLeftOut begins the text in NotCoveredHeader that goes with Scope.NamespacesLeftOut.
	SomeLeftOut = "some namespaces were left out"
)

// ErrNodeTooOld is returned in place of the result of a node that does not know a parameter. Its result would look complete, and be wrong.
var ErrNodeTooOld = errors.New("the node has ignored a parameter, because its release is older than 0.10.0: ask a newer one")

// WithChildNamespaces returns a copy of c whose searches, statistics, lists of the history, and offers also cover the namespaces below its
// own, as far as the token may make the same call there. All other calls, revocations among them, stay in one namespace. Both Clients
// share their connections.
func (c *Client) WithChildNamespaces() *Client {
	other := *c
	other.children = true
	return &other
}

// askForScope adds to a query the parameter that WithChildNamespaces stands for.
func (c *Client) askForScope(query url.Values) {
	if c.children {
		query.Set("include_child_namespaces", "true")
	}
}

// readInScope makes a read that WithChildNamespaces applies to.
func readInScope[T any](ctx context.Context, c *Client, path string, query url.Values) (*Envelope[T], error) {
	c.askForScope(query)
	return call[T](ctx, c, request{method: http.MethodGet, path: path, query: query})
}
