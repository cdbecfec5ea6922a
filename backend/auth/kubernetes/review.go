package kubernetes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of one call.
const (
	reviewTimeout = 10 * time.Second
	maxResponse   = 256 << 10 // bytes
	maxWords      = 256       // bytes of the API server's messages in the log
)

// reviewPath is the path at an API server to which TokenReviews are sent.
const reviewPath = "/apis/authentication.k8s.io/v1/tokenreviews"

// review is a TokenReview, both as request and as response.
type review struct {
	APIVersion string       `json:"apiVersion"`
	Kind       string       `json:"kind"`
	Spec       reviewSpec   `json:"spec"`
	Status     reviewStatus `json:"status,omitzero"`
}

// reviewSpec is the question of a TokenReview: the token, and the audiences of which it must have one.
type reviewSpec struct {
	Token     string   `json:"token"`
	Audiences []string `json:"audiences,omitempty"`
}

// reviewStatus is the result of a TokenReview.
type reviewStatus struct {
	Authenticated bool     `json:"authenticated"`
	Error         string   `json:"error"`
	Audiences     []string `json:"audiences"`
	User          struct {
		Username string `json:"username"`
		UID      string `json:"uid"`
	} `json:"user"`
}

// errUnavailable returns the error for a login whose token could not be reviewed. Clients retry it. reason is for the log.
func errUnavailable(reason error) error {
	return &lease.Error{
		Code: lease.Unavailable, Err: reason, Message: "the Kubernetes API server cannot review the token at the moment: try again",
	}
}

// review has the API server verify that a token is valid, is meant for the role's audience, and belongs to the account who.
func (b *Backend) review(ctx context.Context, c *config, r *role, token string, who account) error {
	// If no audience is requested, the API server requires its own. So a token that a pod has given to another service is refused.
	spec := reviewSpec{Token: token}
	if r.Audience != "" {
		spec.Audiences = []string{r.Audience}
	}

	bearer, source := b.reviewer(c, token)
	status, err := b.ask(ctx, c, spec, bearer)
	var refusal *reviewerError
	switch {
	case errors.As(err, &refusal):
		return denied(fmt.Errorf("the API server refuses the review by %s: %w", source, err))
	case err != nil:
		return errUnavailable(err)
	}
	return status.confirm(spec.Audiences, who)
}

// confirm returns an error unless the API server has accepted the token for one of the audiences that were asked for, and as one of the
// account who.
func (s *reviewStatus) confirm(asked []string, who account) error {
	switch {
	case s.Error != "" && len(asked) == 0:
		return denied(fmt.Errorf("the API server rejected the token, which must be for the API server itself "+
			"because the role has no audience: %s", cleanText(s.Error)))
	case s.Error != "":
		return denied(fmt.Errorf("the API server rejected the token: %s", cleanText(s.Error)))
	case !s.Authenticated:
		return denied(errors.New("the API server rejected the token"))
	case len(asked) > 0 && !slices.ContainsFunc(s.Audiences, func(a string) bool { return slices.Contains(asked, a) }):
		return denied(fmt.Errorf("the API server confirms the audiences %q, but %q were requested", s.Audiences, asked))
	case s.User.Username != who.username() || s.User.UID != who.uid:
		return denied(fmt.Errorf("the API server says that the token belongs to %s, "+
			"but the token names %s", cleanText(s.User.Username), who.username()))
	}
	return nil
}

// reviewerError is the error if the API server does not accept the reviewer's token, or does not allow it to send TokenReviews.
type reviewerError struct {
	status  int // the HTTP status, 401 or 403
	message string
}

func (e *reviewerError) Error() string { return fmt.Sprintf("%d %s", e.status, e.message) }

// ask sends a TokenReview. The error is a *reviewerError if the API server does not allow the bearer to send it.
func (b *Backend) ask(ctx context.Context, c *config, spec reviewSpec, bearer string) (*reviewStatus, error) {
	client, err := b.client(server{c.Host, b.trusted(c)})
	if err != nil {
		return nil, err
	}

	body, err := field.FormatJSON(review{APIVersion: "authentication.k8s.io/v1", Kind: "TokenReview", Spec: spec})
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Host+reviewPath, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("kubernetes_host is not a URL")
	}
	req.Header.Set("Authorization", "Bearer "+bearer)
	req.Header.Set("Content-Type", "application/json")

	response, err := client.Do(req, maxResponse)
	if err != nil {
		return nil, err
	}

	// The body of an error only adds a message, so one that cannot be decoded is ignored.
	var failure struct {
		Message string `json:"message"`
	}
	switch {
	case response.Status == http.StatusUnauthorized || response.Status == http.StatusForbidden:
		_ = json.Unmarshal(response.Body, &failure)
		return nil, &reviewerError{response.Status, cleanText(failure.Message)}
	case response.Status/100 != 2:
		_ = json.Unmarshal(response.Body, &failure)
		return nil, fmt.Errorf("the API server responds with %d %s", response.Status, cleanText(failure.Message))
	}

	var reviewed review
	if err := json.Unmarshal(response.Body, &reviewed); err != nil {
		return nil, errors.New("the API server's response is not a TokenReview")
	}
	return &reviewed.Status, nil
}

// cleanText prepares a text of the API server for the log: it limits the length, and replaces control characters.
func cleanText(text string) string {
	if len(text) > maxWords {
		text = text[:maxWords]
	}
	return field.CleanText(text)
}
