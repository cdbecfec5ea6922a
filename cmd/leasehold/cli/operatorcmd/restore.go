package operatorcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
)

const restoreHelp = `Replaces the state of the cluster with a snapshot from a file or, with "-", from standard input.
Nothing changes unless the snapshot is complete, authentic and from this cluster. -force also
accepts one from another cluster that had the same seal key. The leader first saves the current
state in its data directory.

Policies, roles, secret IDs and passwords go back to the snapshot. Leases and tokens do not: what
has ended stays ended, renewals count, and what was issued since the snapshot ends. If that includes
your token, log in again, or run "operator generate-root".

-rewind takes leases and tokens back too, so revoked tokens work again. Use it to undo a mass
revocation or a restore. A snapshot of other members, or from before a recovery or a rewind, is
always restored that way.

The restored state is held: ended leases cannot be used, but nothing is destroyed until you run
"snapshot release".

To try a backup, restore it with -drill on a new cluster. That cluster never calls a target again,
so it cannot harm the credentials of the cluster that still runs.

` + backupHelp

func snapshotRestoreCommand(conn *kit.Connection, out *kit.Output, in *kit.Input, confirm kit.ConfirmFunc, machine Machine) *cobra.Command {
	var options client.RestoreOptions
	var yes bool
	cmd := &cobra.Command{
		Use:   "restore SNAPSHOT",
		Short: "Restore the cluster from a snapshot",
		Long:  restoreHelp,
		Example: `  leasehold operator raft snapshot restore backup.snap
  leasehold operator raft snapshot restore -rewind backup.snap
  leasehold operator raft snapshot restore -force backup.snap
  leasehold operator raft snapshot restore -drill backup.snap`,
	}

	cmd.Flags().BoolVar(&options.Force, "force", false, "accept a snapshot of another cluster that had the same seal key")
	cmd.Flags().BoolVar(&options.Rewind, "rewind", false, "also undo the revocations and renewals since the snapshot")
	cmd.Flags().BoolVar(&options.Drill, "drill", false, "make this cluster a trial copy that never calls a target; cannot be undone")
	kit.YesFlag(cmd, &yes)
	flags := newBackupFlags(cmd, machine)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		ctx := cmd.Context()
		name, err := flags.argument("give the snapshot file.").First(args)
		if err != nil {
			return err
		}
		at, err := flags.locate(ctx, in, name)
		if err != nil {
			return err
		}

		// The deferred call is a closure, because file may be replaced below.
		file, size, err := at.open()
		if err != nil {
			return err
		}
		defer func() { file.Close() }()

		// If the snapshot is in a bucket, or was chosen from a directory, the user is told which one it is.
		if at.remote || at.name != name {
			fmt.Fprintln(out.Stderr, at.name)
		}

		asked := false
		about := func() string {
			asked = true
			return describeSnapshot(at, file) + revocation.LeasesBelow(ctx, c, "", "in the cluster now")
		}

		// Nothing is asked if the snapshot comes from standard input.
		if err := confirm(ctx, yes || name == "-", about, restoreQuestion(options), "Nothing was restored."); err != nil {
			return err
		}

		// The object store may close the download while a person takes time to answer, so it is started again.
		if asked && at.remote {
			again, _, err := at.open()
			if err != nil {
				return err
			}
			file.Close()
			file = again
		}

		return restoreSnapshot(out, file, size, options.Drill, func(body io.Reader) ([]string, error) { return c.Restore(ctx, body, options) })
	})
	return cmd
}

// restoreQuestion returns what a person is asked before a restore.
func restoreQuestion(options client.RestoreOptions) string {
	switch {
	case options.Drill:
		return "Replace them, and everything else, and permanently make this cluster a drill?"
	case options.Rewind:
		return "Replace them, and everything else, with the snapshot's contents?"
	}
	return "Revoked tokens work again if a member runs an earlier release, if other members took the snapshot,\n" +
		"or if there was a rewind or a recovery since.\n" +
		"Go back to the snapshot, without the leases that were issued since?"
}

// describeSnapshot returns a line about a snapshot, without consuming it; "" if that is not possible, as with a pipe.
func describeSnapshot(at location, from io.Reader) string {
	// A regular file is read through a section reader, which leaves its position for the upload. A backup in a bucket is downloaded again.
	var r *bufio.Reader
	if file, ok := from.(*os.File); ok && sizeOf(file) > 0 {
		r = bufio.NewReader(io.NewSectionReader(file, 0, sizeOf(file)))
	} else if !at.remote {
		return ""
	}

	if at.remote || backup.Is(r) {
		h, _, err := at.describe()
		if err != nil {
			return kit.Sentence(err.Error()) + "\n"
		}
		return summary(h)
	}

	// What remains is a plain archive in a file.
	info, err := client.ReadSnapshot(r)
	if err != nil {
		return fmt.Sprintf("The file is damaged or not a snapshot: %v.\n", err)
	}

	of := "the cluster"
	if info.Drill {
		of = "a drill of the cluster"
	}
	return fmt.Sprintf("The snapshot is of %s %s (%s), was taken at %s and has %s leases.\n", of, info.ClusterName, info.ClusterID,
		info.Created.Format(time.RFC3339), kit.Thousands(info.Leases))
}

// rewoundByOlderLeader describes a restore by a leader of the last release, which does not say what becomes of leases and tokens.
const rewoundByOlderLeader = "the leader runs an earlier release, so leases and tokens are rewound to the snapshot, like policies, " +
	"secret IDs and passwords: tokens that were revoked since work again, and credentials that were issued since have no lease"

// restoreSnapshot passes a snapshot to send, shows the progress, and reports that it was restored, that it was not, or how to find out.
// total is the snapshot's size; 0 if it is not known.
func restoreSnapshot(out *kit.Output, file io.Reader, total int64, drill bool, send func(io.Reader) (warnings []string, err error)) error {
	p := out.StartProgress()
	sent := &upload{from: &counted{reader: file, moved: func(bytes int64) { p.Show(bytes, total, "%s sent", kit.FormatSize(bytes)) }}}
	warnings, err := send(sent)
	p.End()
	if err != nil {
		return restoreFailure(out, err, sent.abort())
	}

	if drill {
		fmt.Fprintln(out.Stderr, "The snapshot is restored and held, as a drill: this cluster never calls a target.")
	} else {
		fmt.Fprintln(out.Stderr,
			`The snapshot is restored and held: nothing is destroyed until "leasehold operator raft snapshot release".`)
	}

	if !slices.ContainsFunc(warnings, func(text string) bool { return strings.HasPrefix(text, "leases and tokens") }) {
		warnings = append(warnings, rewoundByOlderLeader)
	}
	for _, text := range warnings {
		fmt.Fprintln(out.Stderr, kit.Sentence(text))
	}
	return nil
}

// restoreFailure reports a restore that got no successful response. It says that nothing was restored only if that is certain. incomplete
// means that the server never got the whole snapshot.
func restoreFailure(out *kit.Output, err error, incomplete bool) error {
	// A status below 500 is a definite refusal. So is a 503 with error messages, which tell a node's response from that of a proxy.
	refused, responded := errors.AsType[*client.Error](err)
	definite := responded && (refused.StatusCode < http.StatusInternalServerError ||
		(refused.StatusCode == http.StatusServiceUnavailable && len(refused.Errors) > 0))

	// Unavailable without a response means that the request was not sent.
	if incomplete || definite || (client.CodeOf(err) == client.Unavailable && !responded) {
		return &kit.Failure{Doing: "installing the snapshot", Err: err, Outcome: "Nothing was restored."}
	}

	why, code := err.Error(), kit.ExitServer
	if errors.Is(err, context.Canceled) {
		why, code = "interrupted after the whole file was sent", kit.ExitLocal
	}
	fmt.Fprintf(out.Stderr, "The snapshot may have been restored, or the restore may still be running: %s.\n\n"+
		"To find out, run \"leasehold status\" in a moment. It was restored if \"Held Since\" is the time of this command.\n", why)
	return kit.ExitCode(code)
}

// upload is the body of a restore request. It records whether its end was read, because a server restores nothing before it has seen that.
type upload struct {
	from  io.Reader
	state atomic.Int32 // 0 while the upload is running, and then uploadComplete or uploadAborted
}

// These are the states of an upload, after the initial one.
const (
	uploadComplete = iota + 1
	uploadAborted
)

// Read implements io.Reader. After an abort it returns an error, also in place of the end.
func (u *upload) Read(p []byte) (int, error) {
	n, err := u.from.Read(p)
	if err == io.EOF {
		u.state.CompareAndSwap(0, uploadComplete)
	}
	if u.state.Load() == uploadAborted {
		return 0, context.Canceled
	}
	return n, err
}

// abort keeps the end of the upload from being sent, and reports whether that was in time.
func (u *upload) abort() bool { return u.state.CompareAndSwap(0, uploadAborted) }
