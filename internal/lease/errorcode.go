package lease

// ErrorCode identifies one specific error for programs, so that its message can be reworded. Code, in contrast, only gives the class of an
// error. Most errors have no ErrorCode. Package client and docs/reference/errors.md list the same codes, and a released one never changes.
type ErrorCode string

// The error codes.
const (
	CodeLeaseNotFound      ErrorCode = "lease_not_found"
	CodeLeaseExpired       ErrorCode = "lease_expired"
	CodeLeaseNotRenewable  ErrorCode = "lease_not_renewable"
	CodeMaxTTLReached      ErrorCode = "max_ttl_reached"
	CodeLeaseIrrevocable   ErrorCode = "lease_irrevocable"
	CodeRenewalFailed      ErrorCode = "renewal_failed"
	CodeRevocationFailed   ErrorCode = "revocation_failed"
	CodeAtMostExceeded     ErrorCode = "at_most_exceeded"
	CodeLeaseQuotaExceeded ErrorCode = "lease_quota_exceeded"
	CodeKeyReused          ErrorCode = "idempotency_key_reused"
	CodeParameterUnknown   ErrorCode = "parameter_unknown"

	CodeLockHeld          ErrorCode = "lock_held"
	CodeLockLimitMismatch ErrorCode = "lock_limit_mismatch"
	CodeTooManyWaiters    ErrorCode = "too_many_waiters"

	CodeTokenNotFound        ErrorCode = "token_not_found"
	CodeWrappingTokenMissing ErrorCode = "wrapping_token_missing"
	CodeWrappingTokenInvalid ErrorCode = "wrapping_token_invalid"

	CodeNamespaceNotFound ErrorCode = "namespace_not_found"
	CodeMountNotFound     ErrorCode = "mount_not_found"
	CodeMountNotVisible   ErrorCode = "mount_not_visible"
	CodeMountTypeUnknown  ErrorCode = "mount_type_unknown"
	CodePathInUse         ErrorCode = "path_in_use"

	CodeNeedsRootNamespace ErrorCode = "needs_root_namespace"

	CodeNoCluster            ErrorCode = "no_cluster"
	CodeNotInitialized       ErrorCode = "not_initialized"
	CodeAlreadyInitialized   ErrorCode = "already_initialized"
	CodeNoOtherVoter         ErrorCode = "no_other_voter"
	CodeMemberNotFound       ErrorCode = "member_not_found"
	CodeGossipDisabled       ErrorCode = "gossip_disabled"
	CodeFingerprintInvalid   ErrorCode = "fingerprint_invalid"
	CodeMemoryLow            ErrorCode = "memory_low"
	CodeStorageQuotaExceeded ErrorCode = "storage_quota_exceeded"
)

// Subcode identifies a special case of an ErrorCode. That case cannot get an ErrorCode of its own, since clients rely on the one it has.
type Subcode string

// The subcodes.
const (
	SubcodeReplicaPending Subcode = "replica_pending" // of CodeRevocationFailed
	SubcodeStillValid     Subcode = "still_valid"     // of CodeRevocationFailed
	SubcodeCredentialGone Subcode = "credential_gone" // of CodeLeaseNotRenewable
)

// WithCode returns a copy of e with an error code.
func (e *Error) WithCode(code ErrorCode) *Error {
	coded := *e
	coded.ErrorCode = code
	return &coded
}
