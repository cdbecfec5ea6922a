package awsconfig

import (
	"io"
	"net/http"
)

// Transport is an http.RoundTripper for the SDK's requests, with which a very quick response is not lost.
//
// The SDK closes a request's body as soon as the response begins, and its WriteTo then returns io.EOF. If net/http is still checking for
// the body's end, it takes that for a failed write and closes the connection, with the response unread. So WriteTo is hidden.
type Transport struct{ Next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil && r.Body != http.NoBody {
		r = r.Clone(r.Context())
		r.Body = struct{ io.ReadCloser }{r.Body}
	}
	return t.Next.RoundTrip(r)
}
