package importcmd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/importer"
	"github.com/leasehold/leasehold/internal/charset"
)

// importColors has the color of a table cell by its text: a status, a result, or whether the callers of a role can move.
var importColors = map[string]kit.Color{
	string(importer.New):         kit.Green,
	string(importer.Created):     kit.Green,
	string(importer.Overwritten): kit.Green,
	string(importer.Resumed):     kit.Green,
	string(importer.Differs):     kit.Yellow,
	string(importer.NeedsSecret): kit.Yellow,
	string(importer.Kept):        kit.Yellow,
	importer.Partly:              kit.Yellow,
	string(importer.Unsupported): kit.Red,
	string(importer.Withheld):    kit.Red,
	string(importer.Failed):      kit.Red,
	string(importer.Skipped):     kit.Red,
	importer.No:                  kit.Red,
}

// printImport prints the report of a plan or, if applied is set, of an import: the objects, the login roles, the warnings and the summary.
func printImport(out *kit.Output, report *importer.Report, applied bool) error {
	if out.Format() != kit.FormatTable {
		return out.Value(report)
	}

	objects, callers := [][]string{{"Kind", "Path", "Status", "Detail"}}, [][]string{{"Login role", "Callers can move", "Detail"}}

	// A warning is printed once for all paths that have it, except for policies: each of them needs its own correction.
	type topic struct{ policy, text string }
	var warnings []topic           // in the order of their first appearance
	warned := map[topic][]string{} // the paths, by warning
	for _, item := range report.Items {
		objects = append(objects, []string{item.Kind, item.Path, cmp.Or(string(item.Result), string(item.Status)), item.Reason})

		// A plan lists every login role. After an import, only those are listed whose callers cannot all move.
		if item.Callers != nil && (!applied || item.Callers.CanMove != importer.Yes) {
			callers = append(callers, []string{item.Path, item.Callers.CanMove, item.Callers.Reason})
		}

		for _, text := range item.Warnings {
			warning := topic{text: text}
			if item.Kind == importer.PolicyKind {
				warning.policy = item.Path
			}
			warned[warning] = append(warned[warning], item.Path)
			if len(warned[warning]) == 1 {
				warnings = append(warnings, warning)
			}
		}
	}

	for _, rows := range [][][]string{objects, callers} {
		if len(rows) > 1 {
			out.TableOf(rows, func(row []string, column int) kit.Color { return importColors[row[column]] })
			fmt.Fprintln(out.Stdout)
		}
	}

	for _, warning := range warnings {
		where := warned[warning][0]
		if more := len(warned[warning]) - 1; more > 0 {
			where += " and " + kit.Thousands(more) + " more"
		}
		fmt.Fprintf(out.Stderr, "%s %s\n", out.Paint(out.Stderr, kit.Yellow, "Warning!"), charset.Escape(where+": "+warning.text))
	}
	for _, warning := range report.Warnings {
		fmt.Fprintf(out.Stderr, "%s %s\n", out.Paint(out.Stderr, kit.Yellow, "Warning!"), charset.Escape(warning))
	}

	if report.Note != "" {
		fmt.Fprintln(out.Stdout, report.Note)
	}
	fmt.Fprintln(out.Stdout, report.Summary)
	return nil
}

// runDrain counts the leases that are left at the old server, and prints the result. It fails if some could not be counted.
func runDrain(ctx context.Context, out *kit.Output, bar *kit.Progress, options importer.Options) error {
	left, err := importer.Drain(ctx, options)
	bar.End()
	if err != nil {
		return importFailed(ctx, out, err, "counting the leases")
	}

	if out.Format() != kit.FormatTable {
		err = out.Value(left)
	} else {
		printDrain(out, left)
	}

	if err == nil && len(left.Errors) > 0 {
		return kit.ExitCode(kit.ExitServer)
	}
	return err
}

// printDrain prints the leases that are left, by mount, then the errors and the summary.
func printDrain(out *kit.Output, left *importer.Remaining) {
	rows := [][]string{{"Mount", "Leases", "Renewable", "Last end"}}
	for _, m := range left.Mounts {
		end := ""
		if m.Endless > 0 {
			end = "never"
		} else if !m.LastEnd.IsZero() {
			end = out.WithRelativeTime("expire_time", m.LastEnd.Format(time.RFC3339))
		}
		rows = append(rows, []string{m.Mount, fmt.Sprint(m.Count), fmt.Sprint(m.Renewable), end})
	}

	if len(rows) > 1 {
		out.Table(rows)
		fmt.Fprintln(out.Stdout)
	}

	for _, text := range left.Errors {
		fmt.Fprintf(out.Stderr, "%s %s\n", out.Paint(out.Stderr, kit.Red, "Error"), charset.Escape(text))
	}
	fmt.Fprintln(out.Stdout, left.Summary)
}
