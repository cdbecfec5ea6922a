package operatorcmd

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// OldCommands returns the hidden commands of early Vault versions.
func OldCommands(conn *kit.Connection, out *kit.Output, in *kit.Input, rep *kit.Reporter) []*cobra.Command {
	return []*cobra.Command{
		kit.Renamed(operatorInitCommand(conn, out, rep), "init", "operator init"),
		kit.Renamed(keyStatusCommand(conn, out), "key-status", "operator key-status"),
		kit.Renamed(sealCommand(conn, out), "seal", "operator seal"),
		kit.Renamed(stepDownCommand(conn, out), "step-down", "operator step-down"),
		kit.Renamed(unsealCommand(conn, out, in), "unseal", "operator unseal"),
	}
}
