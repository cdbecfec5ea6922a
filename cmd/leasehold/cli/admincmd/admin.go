// Package admincmd has the commands that configure what a cluster offers: secrets engines, auth methods, policies, audit devices, quotas
// and namespaces. It also has the command that checks the connections of database engines.
package admincmd

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// Options has what some of the commands need besides the parts of package kit.
type Options struct {
	// Audit are further commands of the group "audit".
	Audit []*cobra.Command
	// CheckPolicy returns warnings about a policy's text, or an error if the text is not a valid policy.
	CheckPolicy func(text string) (warnings []string, err error)
}

// Commands returns the commands that configure a cluster.
func Commands(conn *kit.Connection, out *kit.Output, in *kit.Input, confirm kit.ConfirmFunc, options Options) []*cobra.Command {
	return []*cobra.Command{
		secretsCommand(conn, out, confirm),
		authCommand(conn, out, confirm),
		databaseCommand(conn, out),
		policyCommand(conn, out, in, options.CheckPolicy),
		auditCommand(conn, out, in, options.Audit),
		quotaCommand(conn, out, in),
		namespaceCommand(conn, out, confirm),
	}
}
