package leasecmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func leaseReconcileCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var fix bool
	cmd := &cobra.Command{
		Use:   "reconcile [-fix] MOUNT",
		Short: "Find credentials at a target that belong to no lease",
		Long: `Lists everything at an engine's target that carries this cluster's mark, and compares it with the
leases. An orphan exists at the target but has no lease; a missing credential has a lease but does
not exist at the target. Nothing is changed unless -fix is given, which destroys orphans older than
two minutes. The engine must be able to list its target: database, aws, rabbitmq, or webhook with an
inventory_url.`,
		Example: `  leasehold lease reconcile hooks
  leasehold lease reconcile -fix hooks
  leasehold lease reconcile -field=orphan_count db`,
	}
	cmd.Flags().BoolVar(&fix, "fix", false, "destroy orphans that are older than two minutes")
	cmd.RunE = conn.AtPath(kit.OneArg("which mount?"), func(cmd *cobra.Command, c *client.Client, mount string) error {
		found, err := c.Reconcile(cmd.Context(), client.ReconcileRequest{Mount: mount + "/", Fix: fix})
		if err != nil {
			return reconcileFailed(err, mount)
		}
		if found.WrapInfo != nil || out.Field != "" {
			return out.Secret(found.Raw())
		}
		if out.Format() != kit.FormatTable {
			return out.JSON(found.Raw())
		}
		out.Warn(found.Warnings)
		printReconciliation(out, &found.Data, fix)
		return nil
	})
	return out.FieldFlag(cmd)
}

// reconcileFailed adds a hint to the error of an engine that cannot list its secrets: which engines can.
func reconcileFailed(err error, mount string) error {
	result := kit.Failed(err, "comparing the leases of %s/ with its target", mount)
	refused, isRefused := errors.AsType[*client.Error](err)
	if f, ok := errors.AsType[*kit.Failure](result); ok && isRefused && refused.Code == client.Unsupported {
		f.Try = `a mount whose engine can list the credentials at its target: ` +
			`database, aws, rabbitmq, or webhook with an inventory_url in each role.`
	}
	return result
}

func printReconciliation(out *kit.Output, r *client.Reconciliation, fixed bool) {
	rows := [][]string{{"What", "Count"}}
	add := func(what string, n int) { rows = append(rows, []string{what, fmt.Sprint(n)}) }
	add("at the target, with this cluster's mark", r.Items)
	add("leases", r.Leases)
	add("orphans: at the target, without a lease", r.OrphanCount)
	add("recent orphans, which may still get a lease", r.Young)
	if fixed {
		add("orphans destroyed", r.Destroyed)
		add("orphans that could not be destroyed", r.Failed)
	}
	add("missing: leases with nothing at the target", r.MissingCount)
	out.Table(rows)
	printNames(out, "Orphan", r.Orphans)
	printNames(out, "Missing", r.Missing)
	if r.Error != "" {
		fmt.Fprintf(out.Stderr, "Warning! %d orphans could not be destroyed. The first error: %s\n", r.Failed, r.Error)
	}
}

// printNames prints a table of one column after a blank line, or nothing if there are no names.
func printNames(out *kit.Output, title string, names []string) {
	if len(names) == 0 {
		return
	}
	rows := [][]string{{title}}
	for _, name := range names {
		rows = append(rows, []string{name})
	}
	fmt.Fprintln(out.Stdout)
	out.Table(rows)
}
