package fsm

import (
	"reflect"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// FeatureLevel is the highest level of commands that this build understands. It grows by one with every release that adds
// commands or changes what one does. The cluster's level is in the log. It is raised only when all members understand the new
// level, and no command above it is proposed before (T30).
const FeatureLevel = 10

// The feature levels, with what each brought. A rule that changed has a name here, because below its level a node must decide as
// the older members do. The commands of each level are in commandTypes.
const (
	// Level 1: leases, tokens, revocation jobs, mounts with their entries, policies and namespaces.

	// Level 2: autopilot, join tokens, audit devices and restores.

	levelOfWaiting = 2 // a revoked intent waits for its creator, instead of being due at once

	// Level 3: resuming, completing and abandoning an intent.

	levelOfCreators = 3 // an Idempotency-Key records whether its lease became active, and who may be creating the credential
	levelOfOneJob   = 3 // a repeated revocation continues the open job, and all jobs that cover a lease count it, not only the newest

	// Level 4: the cluster's identity, comparing states, leaps of fencing indexes, changing the seal key, and kv version 2.

	LevelOfShortLivedKeys = 4 // an Idempotency-Key may have a lifetime and an attempt number

	// Level 5: quotas, revoking the results of a search, and the pace of jobs.

	LevelOfRequesters = 5 // leases record the address of their client, and events and history are kept

	// Level 6: no commands.

	LevelOfJournals = 6 // the end of a node's raft log may be in a journal, where an older release would not look for it
	levelOfEvenPace = 6 // a job whose pace changes schedules each of its leases once, whatever its selector

	// Level 7: no commands.

	LevelOfChecksums         = 7 // members write and verify checksums of log entries and of their files
	LevelOfLockWaits         = 7 // an attempt that only had to wait, for example for a lock, uses up none of the quick attempts
	LevelOfNothingCreated    = 7 // an intent whose only creator never reached the target is removed at once
	LevelOfRoleLimits        = 7 // a renewal brings the current limits of its role, which is sealed and cannot be read here
	levelOfExactIndexes      = 7 // every index that a command consults follows from the state, not from how that came about
	levelOfFirmPauses        = 7 // a pause holds the leases of its job whoever else revokes them, and no later ones of its prefix
	levelOfIrrevocableEvents = 7 // the failure that makes a lease irrevocable is an event of its own kind
	levelOfNames             = 7 // a login includes its leases in namespaces below, and quotas hold for any spelling of a name

	// Level 8: extending leases during a restore hold, and resuming the comparison with targets after a restore.

	LevelOfDrills = 8 // a restore can be a drill, which never calls a target, and records where the state comes from
	LevelOfLocks  = 8 // the commands of locks; a revocation names its caller, and a restore or a recovery holds locks back

	// Level 9: templates in policies, password policies and the record of a rotation.

	LevelOfRotation  = 9 // engines store static roles and schedules, which an older leader would ignore
	LevelOfTemplates = 9 // policies may have templates, and the tokens of logins keep the values for them

	// Level 10: no commands.

	LevelOfSkippedImport = 10 // a database connection has skip_static_role_import_rotation, which an older leader would ignore
	LevelOfSavedKeys     = 10 // the leader stores the keys of JWT issuers, in which an older leader would leave a withdrawn key
	levelOfWarnings      = 10 // events and history have the warning of a revocation
)

// LevelOf returns the feature level that a cluster must have before cmd may be proposed.
func LevelOf(cmd Command) uint32 {
	if m, ok := cmd.(*command.CommitRestore); ok && (m.Drill || m.Previous != "") {
		return LevelOfDrills
	}
	if m, ok := cmd.(*command.Revoke); ok && m.Caller != "" {
		return LevelOfLocks
	}
	if m, ok := cmd.(*command.PutPolicy); ok && m.Templates != nil {
		return LevelOfTemplates
	}
	if m, ok := cmd.(*command.CreateToken); ok && m.Token.GetIdentity() != nil {
		return LevelOfTemplates
	}
	if t := byMessage[reflect.TypeOf(cmd)]; t != nil {
		return t.level
	}
	return 1
}

// FeatureLevelTooLow returns the error for a command that some member would not understand, and at which it would stop.
func FeatureLevelTooLow(needs uint32) *lease.Error {
	return lease.Errorf(lease.Unavailable, "not every member of the cluster understands this yet (it needs feature level %d): "+
		"upgrade them all, start or remove those that are down, remove hold_feature_level where it is set, then try again", needs)
}
