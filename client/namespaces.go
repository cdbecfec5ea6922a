package client

import (
	"context"
	"net/http"
	"path"
	"strings"
)

// WithNamespace returns a copy of c that works in another namespace, given by its full path from the root
// ("teams/blue"); "" is the root. Both share their connections.
func (c *Client) WithNamespace(path string) *Client {
	other := *c
	other.namespace = path
	return &other
}

// forLease returns a Client for the namespace of a lease that c got from the path issuedAt. That path may begin with a namespace, which
// the lease ID leaves out. In any other namespace the lease is unknown: a renewal fails, and a revocation succeeds without effect.
func (c *Client) forLease(issuedAt, id string) *Client {
	// A lease ID is the path of the request and a random part, so whatever precedes that path in issuedAt is a namespace.
	below, ok := strings.CutSuffix(strings.Trim(issuedAt, "/"), "/"+path.Dir(id))
	if !ok {
		return c
	}
	return c.WithNamespace(path.Join(c.namespace, below))
}

// forSecret returns a Client with which the lease or the token in a secret is renewed and revoked: one for the namespace that has issued
// it. The default policy lets a token renew itself only there, and leases of different namespaces must not wait in one batch.
func (c *Client) forSecret(secret *Secret) *Client {
	if secret.issuer != nil {
		c = c.WithNamespace(*secret.issuer)
	}

	// A secret without a lease is a token, which renews and revokes itself.
	if secret.LeaseID == "" {
		return c.WithToken(secret.Auth.ClientToken)
	}
	return c.forLease(secret.path, secret.LeaseID)
}

const namespaces = "sys/namespaces"

// Namespaces lists the namespaces directly below the Client's own.
func (c *Client) Namespaces(ctx context.Context, page Page) (*Envelope[NamespaceList], error) {
	return call[NamespaceList](ctx, c, request{method: http.MethodGet, path: namespaces, query: page.query()})
}

// Namespace describes a namespace below the Client's own.
func (c *Client) Namespace(ctx context.Context, path string) (*Envelope[Namespace], error) {
	at, err := below(namespaces, path)
	if err != nil {
		return nil, err
	}
	return call[Namespace](ctx, c, request{method: http.MethodGet, path: at})
}

// PutNamespace creates a namespace directly below the Client's own, or replaces the metadata of an existing one.
func (c *Client) PutNamespace(ctx context.Context, name string, metadata map[string]string) (*Envelope[Namespace], error) {
	at, err := below(namespaces, name)
	if err != nil {
		return nil, err
	}

	// A nil map would be sent as null, not as an empty object.
	if metadata == nil {
		metadata = map[string]string{}
	}
	body := struct {
		CustomMetadata map[string]string `json:"custom_metadata"`
	}{metadata}
	return call[Namespace](ctx, c, request{method: http.MethodPost, path: at, body: body})
}

// DeleteNamespace deletes a namespace directly below the Client's own. One that has child namespaces gives an *Error
// of code Conflict. When it returns, all tokens and leases in the namespace are invalid; the response's Job destroys
// the leased secrets and then removes the namespace. If the namespace does not exist, the response has no Job and no
// Data, but a warning.
func (c *Client) DeleteNamespace(ctx context.Context, name string) (*Secret, error) {
	at, err := below(namespaces, name)
	if err != nil {
		return nil, err
	}
	return call[map[string]any](ctx, c, request{method: http.MethodDelete, path: at})
}
