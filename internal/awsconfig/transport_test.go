package awsconfig_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/leasehold/leasehold/internal/awsconfig"
)

// quickTransport responds as soon as it has read the announced length of a request's body, and keeps that body.
type quickTransport struct{ body io.Reader }

func (q *quickTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	q.body = r.Body
	_, err := io.CopyN(io.Discard, r.Body, r.ContentLength)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

// After it has sent a request, net/http checks that the body has no more bytes, and closes the connection if that fails. A real
// transport cannot be made to run that check only after the response has begun.
func TestAQuickResponseDoesNotFailItsRequest(t *testing.T) {
	const form = "Action=ListUsers"
	req, err := smithyhttp.NewStackRequest().(*smithyhttp.Request).SetStream(strings.NewReader(form))
	if err != nil {
		t.Fatal(err)
	}
	req.ContentLength = int64(len(form))

	transport := new(quickTransport)
	sdk := smithyhttp.NewClientHandlerWithOptions(&http.Client{Transport: awsconfig.Transport{Next: transport}})
	if _, _, err := sdk.Handle(t.Context(), req); err != nil {
		t.Fatal(err)
	}

	if n, err := io.Copy(io.Discard, transport.body); n != 0 || err != nil {
		t.Errorf("the rest of the body: got %d bytes and %v, want none and no error", n, err)
	}
}
