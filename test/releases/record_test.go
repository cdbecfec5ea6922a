//go:build manual

package releases

import (
	"flag"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

var commit = flag.String("commit", "", "the commit of the release that TestRecord records")

// These are the first released feature levels that have something. The recorder fails if a release of such a level refuses it.
const (
	hasAudit        = 2 // also autopilot, join tokens and restores
	hasIssuers      = 6 // the auth methods jwt, oidc, kubernetes and cert
	hasKVVersions   = 6
	hasSealKeys     = 6 // a change of the seal key
	hasHistory      = 6 // also searches, and the pace of jobs
	hasQuotas       = 6
	hasLocks        = 9 // also max_holders
	hasRedis        = 9
	hasRabbitMQ     = 9
	hasRotation     = 9 // static roles, schedules and password policies
	hasKeySetType   = 9 // a request for an issuer's keys accepts their media type
	hasTemplates    = 9
	hasSavedKeys    = 11 // the keys of issuers are stored
	hasGroups       = 13 // group_policies and client_url
	hasStorageQuota = 15
	hasHolders      = 16 // tokens and leases keep their holder, by which a search can revoke orphans too
	hasDemandedTLS  = 16 // also password_authentication=plain
	hasBoundRoles   = 16 // a role of an issuer must say who may log in
	hasSTSRegions   = 16
	hasStillValid   = 16 // a revoked AWS session stays listed
	hasOddDurations = 16 // a duration that is stored as text may have any form
)

// recorder fills a cluster of a release, and notes what to ask it.
type recorder struct {
	recording
	t       *testing.T
	nodes   *processes
	targets targets

	part string // "early" or "late": the beginning of all names that fill uses

	reads, uses []question
}

// question is a call whose answer is to be recorded.
type question struct {
	call    call
	refused bool     // the release must refuse it, because it is about something that has ended
	fresh   []string // the fields of the answer that are different each time, such as "auth.accessor"
}

// TestRecord writes the recording of the release that -commit names.
func TestRecord(t *testing.T) {
	if *commit == "" {
		t.Fatal("name the release with -commit")
	}
	harness.ClearUserSettings()
	release := harness.ReleaseAt(t, *commit)
	binary := release.Build(t, t.TempDir())

	r := &recorder{t: t, recording: recording{Level: release.FeatureLevel(t), Commit: release.Commit, RootToken: "made-up-root-token"}}
	r.startTargets()
	r.nodes = newProcesses(t, binary, r.Level, r.RootToken)

	// Everything is stored twice. The early part ends up in raft's snapshots, and the late part only in the log after them.
	r.nodes.start(frequentSnapshots...)
	r.awaitLevel()
	r.restoreOnce()
	r.fill("early")
	r.changeSealKey()
	r.nodes.awaitSnapshots()
	r.nodes.stop()
	r.nodes.start()
	r.fill("late")

	r.Reads = r.answers(r.reads)
	r.Killed = r.nodes.killLeader()
	r.nodes.stop()
	nodes := pack(t, r.nodes.dir)

	// Whatever follows could change the nodes' files, which is why they are packed already. The tests have no issuer either.
	r.targets.issuer.Stop()
	r.nodes.start()
	backup := r.must(r.asRoot("GET", "sys/storage/raft/snapshot", nil)).raw
	r.Ended = time.Now().UTC()
	r.Uses = r.answers(r.uses)

	r.save(nodes, backup)
}

// fill stores one of everything that the release can store.
func (r *recorder) fill(part string) {
	r.part = part
	r.fillPolicies()
	r.fillSettings()
	r.fillTokens()
	r.fillLogins()
	r.fillKV()
	r.fillLeases()
	r.fillHolders()
	r.fillLocks()
	r.fillWebhook()
	r.fillDatabases()
	r.fillRabbitMQ()
	r.fillAWS()
	r.fillNamespaces()
	r.fillQuotas()
}
