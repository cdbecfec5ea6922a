package operatorcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/seal"
)

func snapshotInspectCommand(out *kit.Output, in *kit.Input, machine Machine) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inspect SNAPSHOT",
		Short: "Check a snapshot and show what it contains",
		Long: `Verifies the checksums of a snapshot file and shows its cluster, its time and how many leases
it has. It needs no server. Only a cluster with the right seal key can verify that the snapshot is
authentic; it does so on restore. An uploaded backup is encrypted, so it is verified only if its
seal key is at hand, as on a node.

` + backupHelp,
		Example: `  leasehold operator raft snapshot inspect backup.snap
  leasehold operator raft snapshot inspect s3://backups/leasehold`,
	}

	flags := newBackupFlags(cmd, machine)
	flags.withKeyFile()

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, err := flags.argument("which file?").First(args)
		if err != nil {
			return err
		}
		at, err := flags.locate(cmd.Context(), in, name)
		if err != nil {
			return err
		}

		body, _, err := at.open()
		if err != nil {
			return err
		}
		defer body.Close()

		// The first bytes tell an encrypted backup from a plain archive.
		r := bufio.NewReader(body)
		if backup.Is(r) {
			return inspectBackup(cmd.Context(), out, flags, at.name, r)
		}
		return inspectArchive(out, r)
	}
	return cmd
}

// argument returns how many arguments a command takes that reads a snapshot: one, which is optional if -config or -cluster is given. hint
// is for the error if it is missing.
func (f *backupFlags) argument(hint string) kit.Args {
	if f.given("config", "cluster") {
		return kit.Args{Max: 1}
	}
	return kit.OneArg(hint)
}

// inspectArchive verifies the checksums of a plain snapshot, and prints what it says about itself.
func inspectArchive(out *kit.Output, r io.Reader) error {
	info, err := client.ReadSnapshot(r)
	if err != nil {
		return errUnreadable(err)
	}

	if out.Format() != kit.FormatTable {
		return out.Value(info)
	}

	rows := [][]string{{"Key", "Value"}, {"ID", info.ID}, {"Size", fmt.Sprint(info.Size)}, {"Index", fmt.Sprint(info.Index)},
		{"Term", fmt.Sprint(info.Term)}, {"Version", fmt.Sprint(info.Version)}, {"Cluster ID", info.ClusterID},
		{"Cluster Name", info.ClusterName}, {"Created", info.Created.Format(time.RFC3339)}, {"Leases", fmt.Sprint(info.Leases)}}
	if info.SealKey != nil {
		rows = append(rows, []string{"Seal Key", info.SealKey.Fingerprint})
		for _, c := range info.SealKey.Copies {
			rows = append(rows, []string{"Wrapped For", c.Source})
		}
	}
	if info.Drill {
		rows = append(rows, []string{"Drill", "saved in a drill: it is not a backup, and can only be restored with -drill"})
	}
	out.Table(rows)
	return nil
}

// inspectBackup prints the header of an encrypted backup, and verifies the backup if its seal key is at hand. name is where it was found.
func inspectBackup(ctx context.Context, out *kit.Output, flags *backupFlags, name string, r io.Reader) error {
	// Without the seal key the header can still be shown, though not verified. A key file that the user has named must be readable.
	keys, noKeys := flags.keys(ctx)
	if noKeys != nil && flags.given("seal-key-file") {
		return noKeys
	}

	h, err := backup.Verify(r, keys)
	_, lacksKey := errors.AsType[*seal.WrongKeyError](err)
	if err != nil && !lacksKey {
		return errUnreadable(err)
	}

	if out.Format() != kit.FormatTable {
		return out.Value(struct {
			Address string `json:"address"`
			backup.Header
			Verified bool `json:"verified"`
		}{name, h, !lacksKey})
	}

	rows := [][]string{{"Key", "Value"}, {"Address", name}, {"Size", fmt.Sprint(h.StateSize)}, {"Index", fmt.Sprint(h.Index)},
		{"Cluster ID", h.ClusterID}, {"Cluster Name", h.ClusterName}, {"Storage ID", h.StorageID},
		{"Created", h.Created.Format(time.RFC3339)}, {"Leases", fmt.Sprint(h.Leases)}, {"Seal Key", h.SealKey.Fingerprint}}
	for _, source := range h.SealKey.Sources() {
		rows = append(rows, []string{"Wrapped For", source})
	}

	verified := "yes"
	if lacksKey {
		verified = "no: its seal key is not at hand, so this is only what it says of itself"
	}
	out.Table(append(rows, []string{"Verified", verified}))
	return nil
}
