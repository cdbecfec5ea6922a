package leasecmd

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

const allNamespacesFlag = "all-namespaces"

// allNamespaces is the value of the flag that makes a read cover the namespaces below.
type allNamespaces bool

func (a *allNamespaces) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar((*bool)(a), allNamespacesFlag, false, "also cover the namespaces below, as far as the token may")
}

// apply returns the client with which a command reads. It also lets a table or a CSV file say if it leaves namespaces out.
func (a allNamespaces) apply(c *client.Client, out *kit.Output) *client.Client {
	out.TakesAllNamespaces = true
	out.NotesNamespaces = out.Format() == kit.FormatTable || out.Format() == kit.FormatCSV
	if a {
		return c.WithChildNamespaces()
	}
	return c
}

// withColumn appends the cell for the namespace to a row, if the flag is set. It comes last, since scripts count columns.
func (a allNamespaces) withColumn(row []string, cell string) []string {
	if a {
		return append(row, cell)
	}
	return row
}
