package route

import "github.com/leasehold/leasehold/lessor"

// Notes are what a handler has found and done, apart from the body of its response. The pipeline derives headers, warnings and hints from
// them, and decides whether the result must be confirmed. They count even if the handler returns an error with them.
type Notes struct {
	// NothingProposed means that the handler has put nothing into the log, so that the leader's state has to be confirmed.
	NothingProposed bool
	// Unchanged means that there was nothing to do.
	Unchanged bool
	// NoneFound means that the request has searched its namespace, and has found nothing.
	NoneFound bool
	// ReadsAsComplete means that the result is a list or a count of leases, which must always say if it leaves namespaces out.
	ReadsAsComplete bool

	// Revoked is the number of leases that were revoked. It is valid if Counted is set: see CountRevoked.
	Counted bool
	Revoked int

	// Criteria say which leases the request is about; nil if it is about none.
	Criteria *lessor.Criteria
	// Outlasting are the notes of Lessor.Outlasting. A revocation must ask for them first, while its leases are still there.
	Outlasting []string
	// NotCovered are texts for the header that lists what the result does not cover.
	NotCovered []string
	// Missed says why a change has had no effect, although it succeeds; "" if it had one.
	Missed string
}

// CountRevoked notes how many leases a revocation has ended. err is its error. The status cannot show that there were none, because Vault's
// clients expect success.
func (n *Notes) CountRevoked(leases int, err error) {
	n.Revoked = leases
	n.Counted = err == nil || leases != 0
	n.NoneFound = err == nil && leases == 0
}
