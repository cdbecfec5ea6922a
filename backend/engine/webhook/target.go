package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/lease"
)

// statusClass is the meaning of a status code. Its consequence depends on the action.
type statusClass uint8

const (
	failed   statusClass = iota // possibly temporary: retry
	accepted                    // the service has done what was asked
	absent                      // the object does not exist
	refused                     // permanent: a retry does not help
)

// class implements the table of docs/engines/webhook.md. Other status codes count as failed, because they prove nothing.
func (resp *response) class() statusClass {
	switch resp.status {
	case http.StatusOK, http.StatusNoContent:
		return accepted
	case http.StatusGone:
		return absent
	case http.StatusBadRequest, http.StatusForbidden, http.StatusUnprocessableEntity:
		return refused

	// A proxy without a route to the service sends 404 too, but not with the body {}.
	case http.StatusNotFound:
		if fields, err := resp.object(); err == nil && len(resp.body) > 0 && len(fields) == 0 {
			return absent
		}
	}
	return failed
}

// Create asks the service to create the object. It does nothing for a role without an issue URL.
func (b *Backend) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	k, err := decodeLeaseData(in.Internal)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	if k.Role.IssueURL == "" {
		return &backend.Created{}, nil
	}

	// The intent has the role as it was at the first attempt. A repeat goes to the same URL, but the service's key may have changed since.
	current, err := roles.Get(in.Request.Store, in.Role)
	if err != nil {
		return nil, err
	}
	if current != nil && current.IssueURL == k.Role.IssueURL {
		k.Role.Secret = current.Secret
	}

	cfg, err := loadConfig(in.Request.Store)
	if err != nil {
		return nil, err
	}
	c := &call{
		Action: issue, LeaseID: in.LeaseID, ExternalName: in.ExternalName, Role: in.Role,
		Attempt: 1, Fence: in.Fence, generation: in.Generation,
	}
	c.setEnd(in.TTL, in.ExpireTime)

	resp, err := b.post(ctx, cfg, k, k.Role.IssueURL, c)
	if err != nil {
		return nil, noResponseError(issue, err, k)
	}
	defer resp.share.ReleaseWithResult(ctx)

	if class := resp.class(); class != accepted {
		return nil, resp.fault(issue, class, k)
	}

	out, err := resp.created(k, in.TTL)
	if err != nil {
		return nil, misunderstood(issue, err, k)
	}
	return out, nil
}

// Renew sends the service the lease's new end, and returns the TTL that the service allows if that is shorter. It makes no call for a role
// without a renew URL, and fails for a deleted role.
func (b *Backend) Renew(ctx context.Context, r *backend.Renewal) (time.Duration, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	current, err := roles.Get(r.Store, r.Role)
	if err != nil {
		return 0, err
	}
	if current == nil {
		return 0, lease.Errorf(lease.Invalid, "role %q was deleted: its leases stay valid until they expire, but cannot be renewed", r.Role)
	}
	if current.RenewURL == "" {
		return 0, nil
	}

	k, err := decodeLeaseData(r.Internal)
	if err != nil {
		return 0, err
	}

	// The call uses the URL and the key that the role has now, and the params and the internal data of the lease.
	k.Role = *current

	cfg, err := loadConfig(r.Store)
	if err != nil {
		return 0, err
	}
	c := &call{
		Action: renew, LeaseID: r.LeaseID, ExternalName: r.ExternalName, Role: r.Role,
		Attempt: 1, Fence: r.Fence, Internal: k.Internal, generation: r.Generation,
	}
	c.setEnd(r.TTL, r.ExpireTime)

	resp, err := b.post(ctx, cfg, k, k.Role.RenewURL, c)
	if err != nil {
		return 0, noResponseError(renew, err, k)
	}
	defer resp.release()

	if class := resp.class(); class != accepted {
		return 0, resp.fault(renew, class, k)
	}

	ttl, err := resp.renewed(r.TTL)
	if err != nil {
		return 0, misunderstood(renew, err, k)
	}
	return ttl, nil
}

// Destroy asks the service to destroy the object. It uses the current role, so that a service may move and its key may change.
// For a deleted role, it uses the role's last state or, after the record has expired, the role at the time of the issue.
func (b *Backend) Destroy(ctx context.Context, d *backend.Destruction) error {
	k, err := decodeLeaseData(d.Internal)
	if err != nil {
		return err
	}

	latest, err := latestRole(d.Store, d.Role)
	if err != nil {
		return err
	}

	// A restore may have taken the role back to a service that has never had this object, and would say that it is gone.
	if latest != nil && (!d.Restored || latest.RevokeURL == k.Role.RevokeURL) {
		k.Role = *latest
	}

	cfg, err := loadConfig(d.Store)
	if err != nil {
		return err
	}
	c := &call{
		Action: revoke, LeaseID: d.LeaseID, ExternalName: d.ExternalName, Role: d.Role,
		Attempt: d.Attempt, Fence: d.Fence, Internal: k.Internal, generation: d.Generation,
	}
	c.setEnd(0, d.ExpireTime)

	resp, err := b.post(ctx, cfg, k, k.Role.RevokeURL, c)
	if err != nil {
		return destroyError(err, k)
	}
	defer resp.release()

	// If the issue call went to a path that does not exist, so does this one, and its clean-up would never end.
	if d.Rollback && resp.status == http.StatusNotFound {
		return nil
	}

	// An object that the service does not know counts as destroyed. A refusal makes the lease irrevocable at once.
	switch resp.class() {
	case accepted, absent:
		return nil
	case refused:
		return backend.Permanent(resp.explain(revoke, refused, k))
	}

	// Any other status is retried. With 409 the service says that it has seen a higher fencing index.
	err = resp.explain(revoke, failed, k)
	if resp.status == http.StatusConflict {
		err = backend.Stale(err)
	}
	return outgoing.MarkDestroyError(err, resp.status, outgoing.RetryAfter(resp.header, b.now()))
}

// destroyError returns the error of a revoke call without a response: permanent if the URL or its address is not allowed,
// otherwise one that is retried soon.
func destroyError(err error, k *leaseData) error {
	text := scrubbed{backend.Scrub(revoke+": "+err.Error(), secretsOf(k)), err}

	var badURL *refusedURL
	var badAddress *addressError
	if errors.As(err, &badURL) || errors.As(err, &badAddress) {
		return backend.Permanent(text)
	}
	return text
}

// noResponseError returns the error of an issue, renew, inventory or probe call without a response.
func noResponseError(action string, err error, k *leaseData) error {
	message := fmt.Sprintf("the service did not respond to %s", action)
	var noResponse *noResponse
	if errors.As(err, &noResponse) {
		message += noResponse.how
	}

	// A call that the config has blocked is not the service's failure.
	var badURL *refusedURL
	var badAddress *addressError
	if errors.As(err, &badURL) || errors.As(err, &badAddress) {
		message = "the mount's config does not allow calls to the service"
	}

	// Here the service has responded, so its operator would look in vain for a slow call.
	if errors.Is(err, errNoTurn) {
		message = fmt.Sprintf("the service's response to %s was not read in time: %s", action, errNoTurn)
	}

	return &lease.Error{Code: lease.Upstream, Message: message, Err: scrubbed{backend.Scrub(err.Error(), secretsOf(k)), err}}
}

// misunderstood returns the error of a call with a successful status and an invalid response.
func misunderstood(action string, err error, k *leaseData) error {
	return &lease.Error{
		Code:    lease.Upstream,
		Message: fmt.Sprintf("the service's response to %s is invalid", action),
		Err:     scrubbed{backend.Scrub("it "+err.Error(), secretsOf(k)), err},
	}
}

// fault returns the error of an issue, renew, inventory or probe call whose response is a failure. The caller of the API gets the status
// and the user_message; the rest of the response is for the log.
func (resp *response) fault(action string, class statusClass, k *leaseData) error {
	e := &lease.Error{
		Code:    lease.Upstream,
		Message: fmt.Sprintf("the service responded with %s to %s%s", statusText(resp.status), action, resp.remedy(action)),
		Err:     resp.explain(action, class, k),
	}
	if words := resp.userMessage(k); words != "" {
		e.Message += ": " + words
	}

	switch {
	// If the service refuses a renewal, or no longer has the object, ErrRefused makes the lease non-renewable.
	case action == renew && class != failed:
		e.Code = lease.Invalid
		e.Err = scrubbed{e.Err.Error(), backend.ErrRefused}

	// A refused issue counts as a fault of the caller's request. An inventory has no such request.
	case class == refused && action != inventory:
		e.Code = lease.Invalid
	}
	return e
}

// explain returns an error for operators, with the status and the body of the response, from which the known secrets are removed. The body
// of a failed issue is left out, because it may contain the secret of a half-created object, which is not known here. If the issue was
// refused, nothing was created, and the body is included.
func (resp *response) explain(action string, class statusClass, k *leaseData) error {
	text := fmt.Sprintf("%s: %s responded with %s%s", action, resp.host, statusText(resp.status), resp.remedy(action))
	if len(resp.body) > 0 && (action != issue || class == refused) {
		text += ": " + string(resp.body)
	}
	return errors.New(backend.Scrub(text, secretsOf(k)))
}

// userMessage returns the text that the service has written for the caller of the API, or "". It is taken from a response with status 400
// or 422 and the body {"user_message": "..."}, and is scrubbed (T24, malicious targets).
func (resp *response) userMessage(k *leaseData) string {
	if resp.status != http.StatusBadRequest && resp.status != http.StatusUnprocessableEntity {
		return ""
	}

	said, err := resp.object()
	if err != nil {
		return ""
	}
	words, _ := said["user_message"].(string)
	return backend.ScrubUserMessage(words, secretsOf(k))
}

// remedy returns a hint for the author of the service if the status is a likely mistake, otherwise "". The hint continues a sentence that
// ends with the status.
func (resp *response) remedy(action string) string {
	switch status := resp.status; {
	case resp.class() != failed:
		return ""
	case status == http.StatusNotFound && (action == revoke || action == renew):
		return ", which may come from a proxy: the service must return 410 for an object that is gone"
	case status >= 200 && status < 300:
		return ", but only 200 and 204 mean success"
	case status >= 300 && status < 400:
		return ", and redirects are not followed: give the role the final URL"
	case status == http.StatusUnauthorized:
		return ": compare its key with the role's secret, and its clock with this node's"
	}
	return ""
}

// scrubbed is an error with a text without secrets. It keeps the cause for errors.Is and errors.As.
type scrubbed struct {
	text  string
	cause error
}

func (e scrubbed) Error() string { return e.text }
func (e scrubbed) Unwrap() error { return e.cause }

// statusText returns a status code with its name, such as "404 Not Found", or only the code if it has no name.
func statusText(status int) string {
	if text := http.StatusText(status); text != "" {
		return strconv.Itoa(status) + " " + text
	}
	return strconv.Itoa(status)
}
