package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/sleep"
)

func snapshotRecoverCommand(conn *kit.Connection, out *kit.Output, in *kit.Input, machine Machine) *cobra.Command {
	var request client.Recovery
	cmd := &cobra.Command{
		Use:   "recover [SNAPSHOT]",
		Short: "Restore a backup on an empty cluster: the second step of a recovery",
		Long: `Initializes a new cluster, restores a backup there, and prints a root token for it. The state is
held, as after every restore, until "snapshot release". A cluster that holds data is refused. Run it
on a node, or anywhere with -seal-key-file: the seal key is used instead of a token, and never sent.

With -drill the cluster never calls a target, so you can try a backup while its cluster runs.

` + backupHelp + `
Without SNAPSHOT it is the newest backup in the node's bucket, or else in its snapshot_dir.`,
		Example: `  leasehold operator raft snapshot recover
  leasehold operator raft snapshot recover -drill -seal-key-file=seal.key backup.snap`,
	}

	flags := newBackupFlags(cmd, machine)
	flags.withKeyFile()
	cmd.Flags().BoolVar(&request.Drill, "drill", false, "make this cluster a trial copy that never calls a target; cannot be undone")
	cmd.Flags().StringVar(&request.AuditFile, "audit-file", "", `file on each node, or "stdout", that replaces the backup's audit devices`)

	cmd.RunE = conn.WithArg(kit.Args{Max: 1}, func(cmd *cobra.Command, c *client.Client, name string) error {
		ctx := cmd.Context()
		flags.newCluster = func() string { return clusterID(ctx, c) }
		keys, err := flags.keys(ctx)
		if err != nil {
			return err
		}

		at, err := flags.locate(ctx, in, name)
		if err != nil {
			return err
		}

		// The snapshot is read twice, to check it and to send it, so one from a pipe is copied to a file first.
		if isStream(name) {
			file, err := flags.scratchFile()
			if err != nil {
				return err
			}
			defer os.Remove(file.Name())
			defer file.Close()
			if at, err = at.copyTo(file); err != nil {
				return err
			}
		}

		h, err := checkBackup(at, keys)
		if err != nil {
			return err
		}
		if err := recoverSnapshot(ctx, c, out, at, h, keys, request); err != nil {
			return err
		}

		// The tokens are now those of the snapshot, and the operator may have none of them. The seal key allows a new root token.
		var token rootToken
		err = whileUnavailable(ctx, func() (err error) { token, err = generateRoot(ctx, c, keys); return err })
		if err != nil {
			return &kit.Failure{Doing: "creating a root token", Err: err, Outcome: "The snapshot is restored, and its tokens work.",
				Try: "leasehold operator generate-root"}
		}

		if !request.Drill {
			warnOfLostSettings(ctx, c.WithToken(token.RootToken), out, h)
			noteUnusedKeys(ctx, c.WithToken(token.RootToken), out)
		}
		return token.print(out)
	})
	return cmd
}

// checkBackup returns the header of a backup. It fails if the backup needs a key that is not among keys, or if it is encrypted and its
// header is not authentic.
func checkBackup(at location, keys seal.StaticKeys) (backup.Header, error) {
	h, object, err := at.describe()
	if err != nil {
		return h, err
	}

	if needed := h.SealKey.Fingerprint; needed != "" && keys.Find(needed) == nil {
		return h, kit.Local(fmt.Errorf("%s needs the seal key %s, which is not here", at.name, charset.Escape(needed)),
			"reading the seal key", "leasehold operator raft snapshot prepare")
	}
	if object != nil {
		if _, err := object.Authenticate(keys); err != nil {
			return h, errUnreadable(err)
		}
	}
	return h, nil
}

// recoverSnapshot waits until the new nodes have formed a cluster, and has it restore a snapshot. h is the snapshot's header.
func recoverSnapshot(
	ctx context.Context, c *client.Client, out *kit.Output, at location, h backup.Header, keys seal.StaticKeys, request client.Recovery,
) error {
	fmt.Fprint(out.Stderr, at.name+"\n"+summary(h))

	storageID, err := awaitCluster(ctx, c)
	if err != nil {
		return kit.Failed(err, "waiting for the new cluster")
	}

	body, size, err := at.open()
	if err != nil {
		return err
	}
	defer body.Close()

	// The seal key stands in for a token. A proof is sent for each key, and is valid only for this cluster, snapshot, time and options.
	request.SHA256, request.Time = h.SHA256, time.Now().Unix()
	allowed := seal.Recovery{
		StorageID: storageID, Snapshot: h.SHA256, Drill: request.Drill, Time: request.Time, AuditFile: request.AuditFile,
	}
	for _, key := range keys {
		request.Proofs = append(request.Proofs, key.ProveRecovery(allowed))
	}

	// The general advice suits a cluster that is unavailable. For other failures, the manual lists the causes.
	err = restoreSnapshot(out, body, size, request.Drill, func(body io.Reader) ([]string, error) { return c.Recover(ctx, body, request) })
	if failure, ok := errors.AsType[*kit.Failure](err); ok && client.CodeOf(failure.Err) != client.Unavailable {
		failure.Try = `see "If it fails" in docs/operate/site-loss.md.`
	}
	return err
}

// warnOfLostSettings warns if the new nodes lack backup settings that the lost cluster had, and that the next recovery would need.
func warnOfLostSettings(ctx context.Context, c *client.Client, out *kit.Output, h backup.Header) {
	// An error is ignored, because the recovery has succeeded all the same.
	members, err := c.HAStatus(ctx)
	if err != nil {
		return
	}

	// A member that does not report its settings is not counted as lacking any.
	lacks := func(setting string) bool {
		return slices.ContainsFunc(members.Data.Nodes, func(n client.HANode) bool {
			return n.Health != nil && n.Health.Settings != nil && n.Health.Settings[setting] == ""
		})
	}

	// The header has a storage ID if the backup was made for an upload.
	if h.StorageID != "" && lacks("storage.snapshot_upload.aws_s3_bucket") {
		fmt.Fprintln(out.Stderr, "Warning: the lost cluster uploaded its backups, but this one does not: add snapshot_upload on every node.")
	}

	if slices.ContainsFunc(h.SealKey.Copies, func(c seal.Copy) bool { return c.Type == "age" }) && lacks("seal.age.recipients") {
		fmt.Fprintln(out.Stderr, `Warning: your offline key will open no new backup: add seal "age" on every node.`)
	}
}

// noteUnusedKeys prints how to remove each key in the members' key files that is not in use, such as those that the new nodes were created
// with. "prepare" must leave them there, since it cannot tell whether a cluster has used them.
func noteUnusedKeys(ctx context.Context, c *client.Client, out *kit.Output) {
	// An error is ignored, because the recovery has succeeded all the same.
	status, err := c.SealKeyStatus(ctx)
	if err != nil {
		return
	}

	var inFiles []string
	for _, m := range status.Data.Members {
		if !m.Wrapped {
			inFiles = append(inFiles, m.Keys...)
		}
	}

	slices.Sort(inFiles)
	for _, id := range slices.Compact(inFiles) {
		if id != status.Data.Key {
			fmt.Fprintf(out.Stderr, "The key files also have an unused key. To remove it: leasehold operator seal-key remove %s\n", id)
		}
	}
}

// clusterID returns the ID of the new cluster. It returns "" if the cluster has none, is restored already or does not respond; the recovery
// reports such problems later.
func clusterID(ctx context.Context, c *client.Client) string {
	health, _, err := c.Health(ctx)
	if err != nil || health.Hold != nil {
		return ""
	}
	return health.ClusterID
}

// awaitCluster waits until nodes that may just have been started have formed a cluster, and returns its storage ID.
func awaitCluster(ctx context.Context, c *client.Client) (storageID string, err error) {
	err = whileUnavailable(ctx, func() error {
		health, _, err := c.Health(ctx)
		if err != nil {
			return err
		}
		if storageID = health.StorageID; storageID == "" {
			return errNoCluster
		}
		return nil
	})
	return storageID, err
}

var errNoCluster = errors.New("the nodes have not formed a cluster: start all of them, and look at their logs. " +
	`Each needs bootstrap_expect, which a folder of "cluster add" lacks: make new ones with "cluster create"`)

// whileUnavailable repeats a call for up to initLimit while it fails because the cluster is unavailable or has not formed yet.
func whileUnavailable(ctx context.Context, call func() error) error {
	for begin := time.Now(); ; {
		err := call()
		if (client.CodeOf(err) != client.Unavailable && !errors.Is(err, errNoCluster)) || time.Since(begin) > initLimit {
			return err
		}

		if sleep.For(ctx, initPause) != nil {
			return err
		}
	}
}
