package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/seal"
)

var errNoBackup = errors.New("there is no backup of this cluster")

// maxCheckedCopies limits how many copies of a backup's seal key are tried. Each costs calls to sources, and anyone with access to the
// store may have written the header that lists them.
const maxCheckedCopies = 16

// backupCheck is what a recovery would find in a backup.
type backupCheck struct {
	Address     string    // s3://…, or a path on this node
	Time        time.Time // the log time at which it was taken
	Uploaded    bool      // it is in the bucket, not in the node's directory
	Fingerprint string    // the fingerprint of the backup's seal key
	Hash        string    // the hash of that key; "" if this node neither has it nor can open it
	Copies      []copyCheck
}

// copyCheck is a wrapped copy of the seal key in a backup.
type copyCheck struct {
	Source  string // the source that has wrapped it; for an offline key, "age" and the recipient
	Offline bool   // it is wrapped for an offline key, so no node can check it
	Opens   bool   // this node's present sources can open it
	Err     error  // why they cannot; nil for an offline copy
}

// checkNewestBackup verifies the whole of this cluster's newest backup: in the bucket if this node uploads, else in its snapshot_dir. It
// changes nothing. Some of its calls have time limits, but only ctx limits the reading of the backup. The error is errNoBackup if there is
// none, and wraps a *seal.WrongKeyError if its key cannot be had. After an error, the result has what was found until then.
func (n *Node) checkNewestBackup(ctx context.Context) (backupCheck, error) {
	var origin fsm.Origin
	var storageID string
	n.state.Read(func(v *fsm.View) { origin, storageID = v.Origin(), v.Identity().Cluster })
	check := backupChecker{keys: n.keys.Keys(), sources: n.keys.Sources()}

	err := errNoBackup
	switch {
	// A cluster that is not initialized has no backups, and a drill saves none.
	case origin.ClusterID == "", origin.Drill:
	case n.uploader != nil:
		err = n.checkNewestUpload(ctx, &check, storageID, origin.ClusterID)
	case n.schedule != nil:
		err = n.checkNewestFile(ctx, &check, origin)
	}
	return check.backupCheck, err
}

// checkNewestUpload checks the newest object in the bucket. storageID names the cluster's folder there, and clusterID is the ID that the
// backup must have.
func (n *Node) checkNewestUpload(ctx context.Context, check *backupChecker, storageID, clusterID string) error {
	check.Uploaded = true
	b, err := bucket.Open(ctx, n.config.Storage.Upload, n.machine.Dialer)
	if err != nil {
		return err
	}
	defer b.Close()

	entries, err := b.List(ctx, b.FolderOf(storageID))
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return errNoBackup
	}

	// The list is sorted with the oldest first.
	newest := entries[len(entries)-1]
	check.Address, check.Time = b.Address(newest.Key), newest.Taken
	body, _, err := b.Get(ctx, newest.Key)
	if err != nil {
		return err
	}
	defer body.Close()
	return check.upload(ctx, body, clusterID)
}

// checkNewestFile checks the newest scheduled snapshot in this node's directory.
func (n *Node) checkNewestFile(ctx context.Context, check *backupChecker, origin fsm.Origin) error {
	// A directory that does not exist yet has no backup, which is reported below.
	newest, err := n.schedule.LastFile(ctx, origin)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if newest.Path == "" {
		return errNoBackup
	}

	check.Address, check.Time = newest.Path, newest.Taken.Std()
	file, err := os.Open(newest.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	return check.archive(ctx, file)
}

// backupChecker fills in a backupCheck with the keys and sources of a node.
type backupChecker struct {
	backupCheck
	keys    seal.StaticKeys
	sources []keysource.Source
}

// upload verifies an uploaded backup: that it is of this cluster, can be decrypted, and contains an authentic snapshot.
func (c *backupChecker) upload(ctx context.Context, body io.Reader, clusterID string) error {
	object, err := backup.Read(body)
	if err != nil {
		return err
	}
	if object.ClusterID != clusterID {
		return fmt.Errorf("it is of the cluster %.64q, but this is %s", object.ClusterID, clusterID)
	}

	keys, err := c.openKey(ctx, object.SealKey)
	if err != nil {
		return err
	}
	archive, err := object.Open(keys)
	if err != nil {
		return err
	}

	_, verify, err := snapshot.Check(ctx, archive)
	if err != nil {
		return err
	}
	return verify(keys)
}

// archive verifies a snapshot file: that it is complete, and authentic under its seal key.
func (c *backupChecker) archive(ctx context.Context, body io.Reader) error {
	manifest, verify, err := snapshot.Check(ctx, body)
	if err != nil {
		return err
	}

	keys, err := c.openKey(ctx, manifest.SealKey)
	if err != nil {
		return err
	}
	return verify(keys)
}

// openKey returns the seal key of a backup, and records in c which of its copies the node's sources can open. Offline copies, and those
// beyond maxCheckedCopies, are not tried. If the node no longer has the key, it comes from a copy.
func (c *backupChecker) openKey(ctx context.Context, wrapped seal.WrappedKey) (seal.StaticKeys, error) {
	c.Fingerprint = wrapped.Fingerprint

	// A copy must contain the right key. That is checked by the full hash if the node has the key, and otherwise by the fingerprint.
	own, hash := c.keys.Find(c.Fingerprint), c.Fingerprint
	if own != nil {
		hash = own.Hash()
	}

	c.Copies = make([]copyCheck, min(len(wrapped.Copies), maxCheckedCopies))
	opened := make(seal.StaticKeys, len(c.Copies))
	var asking sync.WaitGroup
	for i := range c.Copies {
		one, result := wrapped.Copies[i], &c.Copies[i]
		if result.Source, result.Offline = one.Source, one.Type == "age"; result.Offline {
			continue
		}
		asking.Go(func() {
			// Open stops at the first copy that opens, so it is given one at a time.
			alone := seal.WrappedKey{Fingerprint: c.Fingerprint, Copies: []seal.Copy{one}}
			opened[i], result.Err = keysource.Open(ctx, c.sources, alone, hash)
			result.Opens = result.Err == nil
		})
	}
	asking.Wait()

	key := cmp.Or(own, cmp.Or(opened...))
	if key == nil {
		return nil, &seal.WrongKeyError{Needed: fmt.Sprintf("%.8s", c.Fingerprint), Given: strings.Join(c.keys.IDs(), ", ")}
	}
	c.Hash = key.Hash()
	return seal.StaticKeys{key}, nil
}
