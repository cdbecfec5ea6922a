package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/durable"
)

func snapshotCommand(conn *kit.Connection, out *kit.Output, in *kit.Input, confirm kit.ConfirmFunc, machine Machine) *cobra.Command {
	return kit.NewGroup("snapshot", "Save and restore the cluster's state",
		`Saves the whole state of the cluster to a file, and restores it. After the loss of all nodes,
"prepare" and "recover" bring the cluster back from a backup.`,
		`  leasehold operator raft snapshot save backup.snap
  leasehold operator raft snapshot inspect backup.snap
  leasehold operator raft snapshot restore backup.snap
  leasehold operator raft snapshot release`,
		snapshotSaveCommand(conn, out), snapshotListCommand(out, machine), snapshotInspectCommand(out, in, machine),
		snapshotRestoreCommand(conn, out, in, confirm, machine), snapshotPrepareCommand(out, in, machine),
		snapshotRecoverCommand(conn, out, in, machine), snapshotReleaseCommand(conn, out, confirm))
}

func snapshotSaveCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Save the state of the cluster to a file",
		Long: `Saves the whole state of the cluster. The file appears once it is complete and its checksums are
correct, and only you can read it. Secrets in it stay sealed with the cluster's key. "-" writes to
standard output; the snapshot is complete only if the exit code is 0.`,
		Example: `  leasehold operator raft snapshot save backup.snap`,
	}

	want := kit.OneArg("give the file to save to.")
	cmd.RunE = conn.WithArg(want, func(cmd *cobra.Command, c *client.Client, name string) error {
		if name == "-" {
			return kit.Failed(c.Snapshot(cmd.Context(), out.Stdout), "taking the snapshot")
		}

		// A device, a pipe or a directory must not be replaced by a file.
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
			return streamSnapshot(cmd.Context(), c, name)
		}
		return saveSnapshot(cmd.Context(), c, out, name)
	})
	return cmd
}

// streamSnapshot writes a snapshot directly to something that exists and is not a regular file, such as a pipe or a device.
func streamSnapshot(ctx context.Context, c *client.Client, name string) error {
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return kit.Local(err, "saving the snapshot", "the name of a file.")
	}

	to := &kit.CheckedWriter{Writer: file}
	err = c.Snapshot(ctx, to)
	return kit.Failed(to.OrWriteError(errors.Join(err, file.Close())), "taking the snapshot")
}

// saveSnapshot writes a snapshot to a temporary file, and renames that to name when it is complete.
func saveSnapshot(ctx context.Context, c *client.Client, out *kit.Output, name string) error {
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*")
	if err != nil {
		// The message names the user's file, and not the temporary one.
		if path, ok := errors.AsType[*fs.PathError](err); ok {
			err = fmt.Errorf("%s: %w", name, path.Err)
		}
		return kit.Local(err, "saving the snapshot", "another file, in a directory that you may write to.")
	}

	// After the rename, this removal fails, which is fine.
	defer os.Remove(file.Name())

	p := out.StartProgress()
	to := &kit.CheckedWriter{Writer: file}
	err = c.Snapshot(ctx, &counted{writer: to, moved: func(bytes int64) { p.Show(0, 0, "%s saved", kit.FormatSize(bytes)) }})
	p.End()
	if err != nil {
		return kit.Failed(to.OrWriteError(errors.Join(err, file.Close())), "taking the snapshot")
	}

	// The data must be on the disk before the rename replaces an earlier snapshot.
	err = errors.Join(file.Sync(), file.Close())
	if err == nil {
		err = os.Rename(file.Name(), name)
	}
	if err == nil {
		err = durable.SyncDir(filepath.Dir(name))
	}
	if err != nil {
		return kit.Local(err, "saving the snapshot", "check whether the disk is full.")
	}
	return nil
}

// openSnapshot opens the file of a snapshot; "-" is standard input.
func openSnapshot(in *kit.Input, name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(in.Stdin), nil
	}

	file, err := os.Open(name)
	if err != nil {
		return nil, kit.Local(err, "reading the snapshot", "the file that \"operator raft snapshot save\" wrote.")
	}
	return file, nil
}

// sizeOf returns the length in bytes of a regular file, and 0 for any other reader.
func sizeOf(from io.Reader) int64 {
	file, ok := from.(*os.File)
	if !ok {
		return 0
	}

	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	return info.Size()
}
