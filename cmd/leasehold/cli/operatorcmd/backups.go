package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
)

// backupHelp describes the argument of the commands that read a snapshot.
const backupHelp = `SNAPSHOT is a file, "-" for standard input, or the s3:// address of a backup. A directory, a bucket
or a folder in it means the newest backup there; if several clusters have some, -cluster must name
one. A bucket's server and credentials are those in -config, or else those of the AWS_ variables.`

// backupFlags say where a command finds a snapshot.
type backupFlags struct {
	*nodeFlags
	cluster string // the value of -cluster: a name, an ID or a storage ID; "" for any cluster

	// newCluster returns the ID of the new cluster into which a backup is being recovered, so that its own snapshots in a directory can be
	// skipped. It may be nil.
	newCluster func() string
	hash       string // the hash of the seal key, in hex, which can tell clusters apart; "" if it is not known
}

func newBackupFlags(cmd *cobra.Command, m Machine) *backupFlags {
	f := &backupFlags{nodeFlags: newNodeFlags(cmd, m)}
	cmd.Flags().StringVar(&f.cluster, "cluster", "", "name, ID or storage ID of the cluster whose backups are meant")
	return f
}

// place returns arg, or the bucket or directory in which the node keeps its backups if arg is "".
func (f *backupFlags) place(arg string) (string, error) {
	if arg != "" {
		return arg, nil
	}

	switch node, err := f.node(); {
	case err != nil:
		return "", err
	case node.Bucket.Bucket != "":
		return bucket.Scheme + node.Bucket.Bucket + "/" + node.Bucket.Folder(), nil
	case node.SnapshotDir != "":
		return node.SnapshotDir, nil
	}
	return "", kit.Usagef("Give the path or the s3:// address of the backups: the settings have no snapshot_upload or snapshot_dir.")
}

// openBucket opens the bucket at an s3:// address. key is "" unless the address names one backup.
func (f *backupFlags) openBucket(ctx context.Context, address string) (b *bucket.Bucket, key string, err error) {
	node, err := f.node()
	if err != nil {
		return nil, "", err
	}

	settings, key, err := node.Bucket.At(address)
	if err != nil {
		return nil, "", kit.Usagef("%s", kit.Sentence(err.Error()))
	}

	if b, err = bucket.Open(ctx, settings, f.Dialer); err != nil {
		return nil, "", kit.Local(err, "opening the bucket", "")
	}
	return b, key, nil
}

// location is a snapshot that a command is to read.
type location struct {
	name   string                                             // its path or address, escaped for messages
	remote bool                                               // it is in a bucket
	open   func() (body io.ReadCloser, size int64, err error) // opens it for reading; size is 0 if it is not known
}

// locate finds the snapshot that an argument means, as backupHelp describes; "" is the node's newest backup.
func (f *backupFlags) locate(ctx context.Context, in *kit.Input, arg string) (location, error) {
	arg, err := f.place(arg)
	if err != nil {
		return location{}, err
	}

	if strings.HasPrefix(arg, bucket.Scheme) {
		return f.locateInBucket(ctx, arg)
	}

	if info, err := os.Stat(arg); arg != "-" && err == nil && info.IsDir() {
		if arg, err = f.newestFile(ctx, arg); err != nil {
			return location{}, err
		}
	} else if f.cluster != "" {
		return location{}, kit.Usagef("-cluster chooses among the backups in a directory or a bucket, but %s is neither.", arg)
	}

	return location{name: charset.Escape(arg), open: func() (io.ReadCloser, int64, error) {
		file, err := openSnapshot(in, arg)
		return file, sizeOf(file), err
	}}, nil
}

// newestFile returns the path of the newest backup in a directory. It fails if it cannot tell which cluster is meant.
func (f *backupFlags) newestFile(ctx context.Context, dir string) (string, error) {
	files, err := readDirectory(ctx, dir)
	if err != nil {
		return "", err
	}

	// The new cluster may have initialized itself, and save to the same volume.
	if f.newCluster != nil && len(files) > 0 {
		id := f.newCluster()
		if files = withoutClusters(files, func(other string) bool { return other == id }); len(files) == 0 {
			return "", errNoNewest(fmt.Errorf("%s has only snapshots of the running cluster itself", dir))
		}
	}

	// If several clusters have backups here, the hash of the seal key may tell which one is meant.
	newest, err := backup.Newest(files, f.cluster)
	if errors.Is(err, backup.ErrSeveralClusters) {
		if matching := withoutClusters(files, func(id string) bool { return !usesKey(files, id, f.hash) }); len(matching) > 0 {
			newest, err = backup.Newest(matching, f.cluster)
		}
	}
	if err != nil {
		return "", errNoNewest(fmt.Errorf("%s: %w", dir, err))
	}
	return newest.Path, nil
}

// withoutClusters removes the files of the unwanted clusters. It keeps damaged files, which may be the newest of any cluster.
func withoutClusters(files []backup.File, unwanted func(id string) bool) []backup.File {
	return slices.DeleteFunc(slices.Clone(files), func(file backup.File) bool { return file.Err == nil && unwanted(file.Header.ClusterID) })
}

// usesKey reports whether any of a cluster's files may need the seal key with this hash, of which a fingerprint is the beginning. Every
// cluster matches an empty hash.
func usesKey(files []backup.File, clusterID, hash string) bool {
	return hash == "" || slices.ContainsFunc(files, func(file backup.File) bool {
		return file.Header.ClusterID == clusterID && strings.HasPrefix(hash, file.Header.SealKey.Fingerprint)
	})
}

// errNoNewest returns the failure for a search that has found no single newest backup.
func errNoNewest(err error) error {
	try := `"leasehold operator raft snapshot list" shows what is there.`
	if errors.Is(err, backup.ErrSeveralClusters) {
		try = `-cluster with one of these IDs, or name a backup that "leasehold operator raft snapshot list" shows.`
	}
	return kit.Local(err, "finding the newest backup", try)
}

// locateInBucket finds the backup that an s3:// address names, or the newest one below that address.
func (f *backupFlags) locateInBucket(ctx context.Context, arg string) (location, error) {
	b, key, err := f.openBucket(ctx, arg)
	switch {
	case err != nil:
		return location{}, err
	case key != "" && f.cluster != "":
		return location{}, kit.Usagef("-cluster chooses among the backups in a bucket, but the address names one already.")
	case key == "":
		newest, err := b.Newest(ctx, f.cluster)
		if err != nil {
			return location{}, errNoNewest(err)
		}
		key = newest.Key
	}

	return location{name: charset.Escape(b.Address(key)), remote: true, open: func() (io.ReadCloser, int64, error) {
		body, size, err := b.Get(ctx, key)
		if err != nil {
			return nil, 0, kit.Local(err, "reading the backup", "")
		}
		return body, size, nil
	}}, nil
}

// describe opens the snapshot and returns its header. For an encrypted backup it also returns the object, whose header can be authenticated
// but whose body can no longer be read. object is nil for a plain archive.
func (l location) describe() (h backup.Header, object *backup.Object, err error) {
	body, _, err := l.open()
	if err != nil {
		return h, nil, err
	}
	defer body.Close()

	if h, object, err = backup.Identify(body); err != nil {
		return h, nil, errUnreadable(err)
	}
	return h, object, nil
}

func errUnreadable(err error) error {
	return kit.Local(err, "reading the snapshot", "another file: this one is damaged or not a snapshot.")
}

// summary returns a line that says of which cluster a snapshot is, when it was taken, and how many leases it has.
func summary(h backup.Header) string {
	return charset.Escape(fmt.Sprintf("The snapshot is of the cluster %s (%s), was taken at %s and has %s leases.",
		h.ClusterName, h.ClusterID, h.Created.Format(time.RFC3339), kit.Thousands(h.Leases))) + "\n"
}
