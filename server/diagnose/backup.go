package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/client"
)

// Backup is what a member finds when it reads the newest backup as a recovery would.
type Backup struct {
	Unknown string `json:"-"`               // why the member did not check; "" if it did
	Fault   string `json:"fault,omitempty"` // why the backup cannot be found or used

	Address  string        `json:"address,omitempty"`  // an s3:// address or a path on the member; "" if none was found
	Time     time.Time     `json:"time,omitzero"`      // the log time of the snapshot
	Every    time.Duration `json:"every"`              // the interval of the member's scheduled snapshots
	Uploaded bool          `json:"uploaded,omitempty"` // it is in a bucket, not in the member's snapshot_dir

	SealKey string   `json:"seal_key,omitempty"` // the fingerprint of its seal key
	Hash    string   `json:"hash,omitempty"`     // the hash of its seal key
	Copies  []Copy   `json:"copies,omitempty"`   // the wrapped copies of its seal key
	Lacks   []string `json:"lacks,omitempty"`    // the member's sources for which it has no copy
}

// Copy is a wrapped copy of the seal key in a backup.
type Copy struct {
	Source  string `json:"source"`            // the name of the source that wrapped it
	Removed bool   `json:"removed,omitempty"` // that source is no longer among the member's
	Offline bool   `json:"offline,omitempty"` // it is for an offline key, so no node can try it
	Fault   string `json:"fault,omitempty"`   // why the source does not open it
}

// These say when a backup is too old, as in the alert LeaseholdBackupOld.
const (
	backupSlack  = 5 * time.Minute // how late a backup may be, beyond two periods of the schedule
	maxManualAge = 26 * time.Hour  // the limit for a cluster without a schedule
)

// These are remedies that several findings share.
const (
	fixBackups = "make the leader save and upload snapshots: docs/operate/backup.md"
	wrapAgain  = "repair the sources; then this saves a new backup: leasehold operator seal-key wrap"
)

// BackupReaders returns the IDs of the members that are to check the newest backup. If none uploads, that is all that have responded.
// Otherwise only uploads count, and one member reads each bucket: the leader if possible, because its access is the one that uploads.
func BackupReaders(members []client.HANode) []string {
	const upload = "storage.snapshot_upload."
	var all []string
	byBucket := make(map[[3]string]string)
	for _, m := range members {
		if m.Health == nil {
			continue
		}
		all = append(all, m.NodeID)

		s := m.Health.Settings
		bucket := [3]string{s[upload+"aws_s3_bucket"], s[upload+"aws_s3_endpoint"], s[upload+"path_prefix"]}
		if bucket[0] != "" && (byBucket[bucket] == "" || m.ActiveNode) {
			byBucket[bucket] = m.NodeID
		}
	}

	if len(byBucket) > 0 {
		return slices.Sorted(maps.Values(byBucket))
	}
	return all
}

// judgeBackups adds the findings on whether the cluster could be recovered from its newest backup. It returns that backup if it is intact.
func (r *report) judgeBackups(f Facts) *client.DiagnosedBackup {
	if f.Drill {
		r.recovery.add(failure, "", "this cluster is a drill, which saves no backups", "delete its data when you are done")
		return nil
	}
	if f.Held {
		r.recovery.add(warning, "", "the state is held, so nothing is uploaded", "release it: docs/operate/backup.md")
	}

	member, newest := r.findNewest(f)
	switch {
	// findNewest has added the finding that says why there is none.
	case newest.Address == "":
		return nil

	case newest.Fault != "":
		r.recovery.add(failure, member, newest.Address+" cannot be used: "+newest.Fault, "fix the cause, and check the next backup")
		return nil
	}

	if age := f.Now.Sub(newest.Time); age > 2*newest.Every+backupSlack {
		r.recovery.add(failure, "", fmt.Sprintf("backups have stopped: the newest is %s old", age.Round(time.Minute)), fixBackups)
	}
	if newest.SealKey != f.SealKey {
		r.recovery.add(warning, "", "the backup needs the earlier seal key "+newest.SealKey,
			"keep that key or its hash until the backup that follows the end of the change")
	}

	r.judgeKey(newest, f.Starts)
	r.recovery.add(unchecked, "", "whether new nodes have enough memory, and can use one of the audit devices",
		"give them as much as these have, and recover with -audit-file if the devices are lost")

	// The result names a member only for a backup that is on its disk.
	if newest.Uploaded {
		member = ""
		r.recovery.add(unchecked, "", "whether you can reach the bucket without these machines", "keep its settings and credentials elsewhere")
	} else {
		r.recovery.add(unchecked, "", "whether you have a copy of the backup off these machines", "upload or copy the snapshots")
	}
	return &client.DiagnosedBackup{Address: newest.Address, NodeID: member, Time: newest.Time, Hash: newest.Hash}
}

// findNewest returns the newest backup that a member has found, and that member. Its Address is "" if there is none. It adds findings that
// say why there is none, or why a newer one may have been missed.
func (r *report) findNewest(f Facts) (member string, newest Backup) {
	// searched stays true if every reader was able to look.
	searched := true
	for _, id := range slices.Sorted(maps.Keys(f.Backups)) {
		switch b := f.Backups[id]; {
		case b.Unknown != "":
			searched = false
			r.recovery.add(unknown, id, "its backups were not checked: "+b.Unknown, `run "leasehold operator raft snapshot inspect" there`)
		case b.Address == "" && b.Fault != "":
			searched = false
			r.recovery.add(failure, id, "the backups cannot be listed: "+b.Fault, "repair its access to them")
		case b.Time.After(newest.Time):
			member, newest = id, b
		}
	}

	// A member without a schedule can only have made its last backup for a client that asked for a snapshot.
	sentRecently := func(m client.HANode) bool {
		return m.Health != nil && m.Health.Settings["storage.snapshot_dir"] == "" && f.Now.Sub(m.Health.LastBackup) < maxManualAge
	}
	anyDown := slices.ContainsFunc(f.Members, func(m client.HANode) bool { return m.Health == nil })

	switch {
	// The backup is a local file, but a member that is down may have uploaded a newer one.
	case newest.Address != "" && !newest.Uploaded && f.MayUpload && anyDown:
		r.recovery.add(unknown, "", "the uploads were not checked: no member that responds is set to upload", fixBackups)

	// There is a backup, or the loop has already said why none was found.
	case newest.Address != "" || !searched:

	case anyDown:
		r.recovery.add(unknown, "", "the members that respond have no backup", "look in storage.snapshot_dir of the others")

	case slices.ContainsFunc(f.Members, sentRecently):
		r.recovery.add(unknown, "", "the newest snapshot went to a client, so no node can check it", fixBackups)

	default:
		r.recovery.add(failure, "", "there is no backup of this cluster", fixBackups)
	}
	return member, newest
}

// judgeKey adds the findings on what would open the backup once the nodes, which have its key in memory, are gone.
func (r *report) judgeKey(b Backup, starts map[string]Start) {
	// The key may be in a member's key file, in a copy that a source opens, or in a copy for an offline key.
	var inKeyFile, opens, offline bool
	for _, start := range starts {
		inKeyFile = inKeyFile || slices.Contains(start.KeyFile, b.SealKey)
	}

	for _, c := range b.Copies {
		switch {
		case c.Offline && c.Removed:
			offline = true
			r.recovery.add(warning, "", c.Source+" is no longer configured, but still opens the backup",
				"run: leasehold operator seal-key wrap; replace the seal key if you no longer trust its holder")
		case c.Offline:
			offline = true
			r.recovery.add(unchecked, "", "whether you have the offline key for "+c.Source, "use it in a drill: docs/operate/site-loss.md")
		case c.Fault != "":
			r.recovery.add(warning, "", c.Source+" does not open the backup: "+c.Fault, wrapAgain)
		default:
			opens = true
		}
	}
	for _, source := range b.Lacks {
		r.recovery.add(warning, "", "the backup has no key for "+source, wrapAgain)
	}

	// Only the most convenient of these ways is reported.
	switch {
	case inKeyFile:
		r.recovery.add(unchecked, "", "whether you have the seal key "+b.SealKey+" off these machines", "keep a copy of the key file")
	case opens:
		r.recovery.add(unchecked, "", "whether you can reach a key source without these machines", "keep its settings and credentials elsewhere")
	case offline:
		r.recovery.add(unknown, "", "only the offline key may open the backup", wrapAgain)
	default:
		r.recovery.add(failure, "", "no key file and no source opens the backup", wrapAgain)
	}
	r.recovery.add(unchecked, "", "whether you have the hash "+b.Hash, "keep it away from the nodes and the backups")
}
