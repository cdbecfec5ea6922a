package lease

import "slices"

// SelectorKind is the way in which a revocation job selects leases.
type SelectorKind uint8

const (
	SelectPrefix    SelectorKind = iota + 1 // Value is a prefix of lease IDs, matched by whole segments
	SelectToken                             // Value is a token's hash: selects the token, its descendants and all their leases
	SelectMount                             // Value is a mount's UUID
	SelectNamespace                         // Value is a namespace's ID; Namespace is its parent's
	SelectOwnerless                         // selects the leases in Namespace whose owner is missing or no longer valid; Value is ""
	SelectFound                             // selects the leases in Namespace that meet the Criteria; Value is ""
)

func (k SelectorKind) String() string {
	switch k {
	case SelectPrefix:
		return "prefix"
	case SelectToken:
		return "token"
	case SelectMount:
		return "mount"
	case SelectNamespace:
		return "namespace"
	case SelectOwnerless:
		return "ownerless"
	case SelectFound:
		return "search"
	}
	return "unknown"
}

// Selector describes what a job covers: everything that matches and is older than the job.
type Selector struct {
	Kind      SelectorKind
	Namespace string // the ID of the namespace in which the revocation was requested
	Value     string // what is selected; its meaning depends on Kind
	// Display is the selector as users know it, such as the prefix, the token's accessor or the mount's path.
	Display  string
	Criteria *Criteria // what a search selects by; only for SelectFound
	// Orphans adds a holder's orphans in namespaces below to a search. It is nil if there are none.
	Orphans *OrphanSearch
}

// OrphanSearch selects orphans in several namespaces.
type OrphanSearch struct {
	Namespaces []string // their IDs, sorted
	Criteria   Criteria
}

// CriteriaIn returns the criteria by which a search selects the leases of a namespace, nil if it selects none there.
func (s *Selector) CriteriaIn(namespace string) *Criteria {
	if namespace == s.Namespace {
		return s.Criteria
	}

	if s.Orphans != nil {
		if _, listed := slices.BinarySearch(s.Orphans.Namespaces, namespace); listed {
			return &s.Orphans.Criteria
		}
	}
	return nil
}

// NamespaceAt returns the ID of one of the namespaces in which a search selects leases. Its own is at the place 0. Beyond the last place,
// ok is false.
func (s *Selector) NamespaceAt(place int) (id string, ok bool) {
	if place > 0 && s.Orphans != nil && place <= len(s.Orphans.Namespaces) {
		return s.Orphans.Namespaces[place-1], true
	}
	return s.Namespace, place == 0
}

// JobState is the phase of a job.
type JobState uint8

const (
	JobSweeping JobState = iota + 1 // leases are being marked
	JobRevoking                     // all are marked; credentials are being destroyed
	JobFinished                     // nothing is left
)

func (s JobState) String() string {
	switch s {
	case JobSweeping:
		return "sweeping"
	case JobRevoking:
		return "revoking"
	case JobFinished:
		return "finished"
	}
	return "unknown"
}

// Job revokes many leases at once: one entry revokes all that the selector covers, and a sweep then marks them in steps. Stored
// values are immutable.
type Job struct {
	ID       uint64 // the sequence number of the command that opened it; see Covers
	Selector Selector
	Cause    Cause
	Force    bool // each lease is removed after one attempt, even if that fails
	State    JobState
	Started  Time
	Finished Time // zero while the job is open

	Total  int // leases found so far
	Done   int // leases that are gone
	Failed int // leases that are not gone and whose last attempt failed

	// FailedLease and Error are the lease and the error of the first failed attempt since the job was opened or last repeated. FailedAt is
	// one more than Done was at that time: the position that the error message names.
	FailedLease string
	Error       string
	FailedAt    int

	// StillValid is the Ending.Error of a lease that the job has covered and that stays listed until it expires; "" if there is none. The
	// job does not wait for such a lease.
	StillValid string

	// Successors are newer open jobs that took over leases of this one, as was done before feature level 3. This job finishes
	// when they do, so that "finished" means "everything that this job covered is gone".
	Successors []uint64

	// RepeatedBy is the sequence number of the last command that requested the same revocation while the job was open, 0 if there was none.
	// The job then covers everything older than that command, and tries all of it again in a new round, which begins when the current one
	// is over.
	RepeatedBy uint64
	Round      uint64 // the value of RepeatedBy when the current round began

	// Paused holds back new attempts to destroy the credentials of the job's leases. Rate limits those attempts to so many a second; 0
	// means no limit. The leases have ended in any case.
	Paused   bool
	Rate     int
	NextSlot Time // when the next attempt may be scheduled
	RateUsed Time // until when the attempts so far have used up the rate

	// The remaining fields are the position of the sweep. Unmatched is set during the first part of a new round, after a repeat or a
	// change of pace. That part goes through the leases that the job counts although its selector does not match them, such as those that
	// belonged to its tokens.
	Unmatched   bool
	Cursor      string // the ID of the last lease that was swept
	Place       int    // for a search: the namespace that Cursor is in, as Selector.NamespaceAt takes it
	TokenRoot   string // the hash of the token whose tree is being swept; empty if there is none
	TokenCursor string // the hash of the token that the sweep has reached in that tree
}

// Covers returns the sequence number that limits the job: it covers the leases that were created before that command.
func (j *Job) Covers() uint64 { return max(j.ID, j.RepeatedBy) }

// Left returns how many of the leases found so far are not gone.
func (j *Job) Left() int { return j.Total - j.Done }
