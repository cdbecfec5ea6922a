package operatorcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/backup"
	"github.com/leasehold/leasehold/internal/backup/bucket"
	"github.com/leasehold/leasehold/internal/lease/charset"
)

// backupHelp describes the argument of the commands that read a snapshot.
const backupHelp = `SNAPSHOT is a file, the s3:// address of a backup, or that of a bucket or folder, which means its
newest backup. If several clusters have backups there, -cluster must name one. The server and the
credentials are those in -config, or else those of the AWS_ variables.`

// backupFlags say where a command finds a snapshot.
type backupFlags struct {
	*nodeFlags
	cluster string
}

func newBackupFlags(cmd *cobra.Command, m Machine) *backupFlags {
	f := &backupFlags{nodeFlags: newNodeFlags(cmd, m)}
	cmd.Flags().StringVar(&f.cluster, "cluster", "", "name, ID or storage ID of the cluster whose backups in a bucket are meant")
	return f
}

// openBucket opens the bucket at an s3:// address; "" means that of the node. key is "" unless the address names one backup.
func (f *backupFlags) openBucket(ctx context.Context, address string) (b *bucket.Bucket, key string, err error) {
	node, err := f.node()
	if err != nil {
		return nil, "", err
	}
	settings := node.Bucket
	if address != "" {
		if settings, key, err = settings.At(address); err != nil {
			return nil, "", kit.Usagef("%s", kit.Sentence(err.Error()))
		}
	} else if settings.Bucket == "" {
		return nil, "", kit.Usagef("No bucket is known: name an s3:// address, or give -config a file with the block snapshot_upload.")
	}
	if b, err = bucket.Open(ctx, settings, f.Dialer); err != nil {
		return nil, "", kit.Local(err, "opening the bucket", "")
	}
	return b, key, nil
}

// location is a snapshot that a command is to read.
type location struct {
	name   string
	remote bool
	open   func() (body io.ReadCloser, size int64, err error) // size is 0 if it is not known
}

// locate finds the snapshot that an argument means; "" is the newest backup in the node's bucket.
func (f *backupFlags) locate(ctx context.Context, in *kit.Input, arg string) (location, error) {
	if arg != "" && !strings.HasPrefix(arg, bucket.Scheme) {
		if f.cluster != "" {
			return location{}, kit.Usagef("-cluster chooses among the backups in a bucket, but %s is a file.", arg)
		}
		return location{name: arg, open: func() (io.ReadCloser, int64, error) {
			file, err := openSnapshot(in, arg)
			return file, sizeOf(file), err
		}}, nil
	}
	b, key, err := f.openBucket(ctx, arg)
	switch {
	case err != nil:
		return location{}, err
	case key != "" && f.cluster != "":
		return location{}, kit.Usagef("-cluster chooses among the backups in a bucket, but the address names one already.")
	case key == "":
		newest, err := b.Newest(ctx, f.cluster)
		if errors.Is(err, bucket.ErrSeveralClusters) {
			return location{}, kit.Local(err, "finding the newest backup", "-cluster with one of these storage IDs.")
		} else if err != nil {
			return location{}, kit.Local(err, "finding the newest backup", `"leasehold operator raft snapshot list" shows what is there.`)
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

// describe returns what a snapshot says of itself. object is nil for a plain archive, and has no body.
func (l location) describe() (h backup.Header, object *backup.Object, err error) {
	body, _, err := l.open()
	if err != nil {
		return h, nil, err
	}
	defer body.Close()
	if r := bufio.NewReader(body); !backup.Is(r) {
		h, err = backup.Describe(r)
	} else if object, err = backup.Read(r); err == nil {
		h = object.Header
	}
	if err != nil {
		return h, nil, errUnreadable(err)
	}
	return h, object, nil
}

func errUnreadable(err error) error {
	return kit.Local(err, "reading the snapshot", "another file: this one is damaged or not a snapshot.")
}

// summary returns a sentence about a snapshot.
func summary(h backup.Header) string {
	return charset.Escape(fmt.Sprintf("The snapshot is of the cluster %s (%s), was taken at %s and has %s leases.",
		h.ClusterName, h.ClusterID, h.Created.Format(time.RFC3339), kit.Thousands(h.Leases))) + "\n"
}

// listedBackup is a row of "snapshot list".
type listedBackup struct {
	Address     string    `json:"address"`
	Time        time.Time `json:"time"`
	ClusterName string    `json:"cluster_name"`
	ClusterID   string    `json:"cluster_id"`
	StorageID   string    `json:"storage_id"`
	Leases      int       `json:"leases"`
	Size        int64     `json:"size"`
	SealKey     string    `json:"seal_key"`
	Error       string    `json:"error,omitempty"`
}

func snapshotListCommand(out *kit.Output, machine Machine) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [s3://BUCKET/PREFIX]",
		Short: "List the backups in a bucket",
		Long: `Lists the uploaded backups, oldest first, with their time, cluster and number of leases. It needs
no server and no key, and so shows what the backups say of themselves. Without an address it lists
the bucket in -config. The server and the credentials are those in -config, or else those of the
AWS_ variables.`,
		Example: `  leasehold operator raft snapshot list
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

func (f *backupFlags) list(ctx context.Context, address string) ([]listedBackup, error) {
	b, key, err := f.openBucket(ctx, address)
	if err != nil {
		return nil, err
	}
	defer b.Close()
	entries, err := b.List(ctx, cmp.Or(key, b.Folder()))
	if err != nil {
		return nil, kit.Local(err, "listing the backups", "")
	}
	listed := []listedBackup{}
	for _, one := range b.Describe(ctx, entries) {
		h := one.Header
		row := listedBackup{Address: b.Address(one.Key), Time: one.Taken, ClusterName: h.ClusterName, ClusterID: h.ClusterID,
			StorageID: h.StorageID, Leases: h.Leases, Size: one.Size, SealKey: h.SealKey.Fingerprint}
		if one.Err != nil {
			row.Error = one.Err.Error()
		}
		if one.Err != nil || one.Of(f.cluster) {
			listed = append(listed, row)
		}
	}
	return listed, ctx.Err()
}

func printBackups(out *kit.Output, listed []listedBackup) error {
	if out.Format() != kit.FormatTable {
		return out.Value(listed)
	}
	if len(listed) == 0 {
		fmt.Fprintln(out.Stderr, "No backup was found.")
		return kit.ExitCode(kit.ExitServer)
	}
	rows := [][]string{{"Time", "Cluster", "Storage ID", "Leases", "Size", "Seal Key", "Address"}}
	for _, b := range listed {
		leases := kit.Thousands(b.Leases)
		if b.Error != "" {
			leases = ""
			fmt.Fprintln(out.Stderr, "Warning: "+charset.Escape(b.Address+": "+b.Error))
		}
		rows = append(rows, []string{kit.FormatTime(b.Time), b.ClusterName, b.StorageID, leases, kit.FormatSize(b.Size), b.SealKey, b.Address})
	}
	out.Table(rows)
	return nil
}
