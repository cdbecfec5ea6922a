package client

// ErrorCodeHeader is the response header with the ErrorCode of an error.
const ErrorCodeHeader = "X-Leasehold-Error-Code"

// ErrorCode identifies one specific error, whatever its message says; a Code only gives its class. Most errors have none, and Vault and
// OpenBao send none at all. Later versions may add codes.
type ErrorCode string

// The error codes. docs/reference/errors.md says what each means.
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

// SubcodeHeader is the response header with the Subcode of an error.
const SubcodeHeader = "X-Leasehold-Error-Subcode"

// Subcode identifies a special case of an ErrorCode. Later versions may add subcodes.
type Subcode string

// The subcodes.
const (
	// SubcodeReplicaPending comes with CodeRevocationFailed. The database user is disabled, and the sessions that are known to be its own at
	// the primary were ended. The revocation has to wait for a replica, or for a session whose user the server does not tell.
	SubcodeReplicaPending Subcode = "replica_pending"
	// SubcodeStillValid comes with CodeRevocationFailed. The lease has ended, but its credential works until it expires, as an AWS session
	// does. Repeating the revocation does not help.
	SubcodeStillValid Subcode = "still_valid"
	// SubcodeCredentialGone comes with CodeLeaseNotRenewable. The lease is still active, but its target no longer has the credential.
	SubcodeCredentialGone Subcode = "credential_gone"
)
