package runcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/credfile"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// renewalShift is how far the end of a credential must move to show that a renewal has succeeded. The Keeper knows it only roughly.
const renewalShift = 2 * time.Second

// These take the place of errors whose own texts do not say what follows for the service.
var (
	errNoRoom = errors.New(`a quota or max_holders allows no further credential. "run" keeps trying, and uses the old one until it ends`)
	errEnded  = errors.New("the lease or its token was revoked, or has expired")
	errEdited = errors.New(`somebody has changed a file, so "run" takes no new credential, and the current one will end. ` +
		`Remove that file, and it is written again`)
)

// outage is the time for which the cluster or the target has been failing. The errors differ from node to node and from attempt to attempt,
// so only the first is printed. It is over once the credential was renewed or replaced.
type outage struct {
	reported bool
	end      time.Time // when the credential was going to end at the time of the report
}

// report implements client.KeeperConfig.OnError. It prints an outage once, and any other failure once for each reason.
func (f *fileRunner) report(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case f.running == nil || f.closed:
		f.reportFailure(err)
	case isOutage(err):
		f.reportOutage(err)
	default:
		f.reportFailure(explained(err))
	}
}

// explained returns the error that says best what a failure means while the files are in use.
func explained(err error) error {
	switch {
	case errors.Is(err, client.ErrLockHeld), isOverQuota(err):
		return errNoRoom
	case errors.Is(err, client.ErrLeaseNotFound), errors.Is(err, client.ErrLeaseExpired):
		return errEnded
	case errors.Is(err, credfile.ErrForeign):
		return errEdited
	}
	return err
}

// reportOutage prints the first failure of an outage.
func (f *fileRunner) reportOutage(err error) {
	left := f.running.Remaining()
	end := time.Now().Add(left)
	wasRenewed := left > 0 && end.Sub(f.outage.end) > renewalShift
	if f.outage.reported && !wasRenewed {
		return
	}

	f.outage = outage{reported: true, end: end}
	what := fmt.Sprintf("the credential is valid for another %s, and \"run\" keeps trying to renew or replace it", left.Round(time.Second))
	if isStaticPassword(f.inFiles.Load()) {
		what = `the password stays in the file, and "run" keeps trying to read it`
	}
	fmt.Fprintf(f.out.Stderr, "Note: %s: %s\n", what, kit.ForPeople(withoutRequest(err)))
}

// isOutage reports whether an error means that the cluster, a proxy before it or the target does not work, as opposed to a refusal.
func isOutage(err error) bool {
	switch client.CodeOf(err) {
	case client.Unavailable, client.Uncertain, client.Upstream, client.Internal:
		return true
	}

	// A response without the server's messages is a proxy's.
	refused, ok := errors.AsType[*client.Error](err)
	return ok && (refused.ErrorCode == client.CodeRenewalFailed || refused.Errors == nil)
}

// isOverQuota reports whether an error is the refusal of a quota of leases.
func isOverQuota(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.ErrorCode == client.CodeLeaseQuotaExceeded
}
