package operatorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
)

// listedBackup is a row of "snapshot list".
type listedBackup struct {
	Address     string    `json:"address"` // the path or the s3:// address of the backup
	Time        time.Time `json:"time"`    // when it was taken
	ClusterName string    `json:"cluster_name"`
	ClusterID   string    `json:"cluster_id"`
	StorageID   string    `json:"storage_id"` // identifies the cluster that uploaded it; "" for a plain snapshot
	Leases      int       `json:"leases"`
	Size        int64     `json:"size"`            // in bytes
	SealKey     string    `json:"seal_key"`        // the fingerprint of the seal key that it needs
	Error       string    `json:"error,omitempty"` // why it cannot be read; "" if it can
}

func snapshotListCommand(out *kit.Output, machine Machine) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [DIRECTORY | s3://BUCKET/PREFIX]",
		Short: "List the backups in a directory or a bucket",
		Long: `Lists the backups, oldest first, with their time, cluster and number of leases. It needs no server
and no key, and so shows what the backups say of themselves. Without an argument it lists the node's
bucket, or else its snapshot_dir. The server and the credentials of a bucket are those in -config,
or else those of the AWS_ variables.`,
		Example: `  leasehold operator raft snapshot list
  leasehold operator raft snapshot list /var/backups/leasehold
  leasehold operator raft snapshot list s3://backups/leasehold`,
	}

	flags := newBackupFlags(cmd, machine)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		address, err := kit.Args{Max: 1}.First(args)
		if err = errors.Join(err, out.CheckFormat()); err != nil {
			return err
		}

		listed, err := flags.list(cmd.Context(), address)
		if err != nil {
			return err
		}
		return printBackups(out, listed)
	}
	return cmd
}

// list returns the backups in a directory or a bucket, oldest first, as far as they match -cluster. If place is "", it is where the node
// keeps its backups.
func (f *backupFlags) list(ctx context.Context, place string) ([]listedBackup, error) {
	place, err := f.place(place)
	if err != nil {
		return nil, err
	}

	var files []backup.File
	if strings.HasPrefix(place, bucket.Scheme) {
		files, err = f.readBucket(ctx, place)
	} else {
		files, err = readDirectory(ctx, place)
	}

	// A file that cannot be read is listed whatever -cluster says, because it may belong to any cluster.
	listed := []listedBackup{}
	for _, one := range files {
		h := one.Header
		row := listedBackup{Address: one.Path, Time: one.Taken, ClusterName: h.ClusterName, ClusterID: h.ClusterID,
			StorageID: h.StorageID, Leases: h.Leases, Size: one.Size, SealKey: h.SealKey.Fingerprint}
		if one.Err != nil {
			row.Error = one.Err.Error()
		}
		if one.Err != nil || h.Of(f.cluster) {
			listed = append(listed, row)
		}
	}
	return listed, err
}

func readDirectory(ctx context.Context, dir string) ([]backup.File, error) {
	files, err := backup.ReadDir(ctx, dir)
	if err != nil {
		return nil, kit.Local(err, "listing the backups", "a directory that you may read, or an address like s3://bucket/prefix.")
	}
	return files, nil
}

// readBucket returns the backups at an s3:// address, with their headers, in the same form as readDirectory.
func (f *backupFlags) readBucket(ctx context.Context, address string) (files []backup.File, err error) {
	b, key, err := f.openBucket(ctx, address)
	if err != nil {
		return nil, err
	}
	defer b.Close()

	// If the address names one backup, its key serves as the prefix to list.
	entries, err := b.List(ctx, cmp.Or(key, b.Folder()))
	if err != nil {
		return nil, kit.Local(err, "listing the backups", "")
	}

	for _, one := range b.Describe(ctx, entries) {
		files = append(files, backup.File{Path: b.Address(one.Key), Size: one.Size, Taken: one.Taken, Header: one.Header, Err: one.Err})
	}

	// Describe reports errors only for each backup, so an interrupt would otherwise look like a list of damaged ones.
	return files, ctx.Err()
}

// printBackups prints the list. An empty table makes the command fail, whereas JSON and YAML give an empty list.
func printBackups(out *kit.Output, listed []listedBackup) error {
	if out.Format() != kit.FormatTable {
		return out.Value(listed)
	}

	if len(listed) == 0 {
		fmt.Fprintln(out.Stderr, "No backup was found.")
		return kit.ExitCode(kit.ExitServer)
	}

	// A backup in a directory may be a plain snapshot, which has only a cluster ID and no storage ID.
	idTitle := "Storage ID"
	if !strings.HasPrefix(listed[0].Address, bucket.Scheme) {
		idTitle = "ID"
	}

	rows := [][]string{{"Time", "Cluster", idTitle, "Leases", "Size", "Seal Key", "Address"}}
	for _, b := range listed {
		leases := kit.Thousands(b.Leases)
		if b.Error != "" {
			leases = ""
			fmt.Fprintln(out.Stderr, "Warning: "+charset.Escape(b.Address+": "+b.Error))
		}
		id := cmp.Or(b.StorageID, b.ClusterID)
		rows = append(rows, []string{kit.FormatTime(b.Time), b.ClusterName, id, leases, kit.FormatSize(b.Size), b.SealKey, b.Address})
	}
	out.Table(rows)
	return nil
}
