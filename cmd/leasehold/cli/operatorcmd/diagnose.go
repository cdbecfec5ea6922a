package operatorcmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/server/diagnose"
)

// These are the exit codes of "operator diagnose". It exits with 1 on any error, so that they always describe the cluster.
const (
	exitNotPrepared kit.ExitCode = 2 // one of the three answers is not yes, or another check has failed
	exitWarnings    kit.ExitCode = 3 // all answers are yes, but there are warnings
)

func diagnoseCommand(conn *kit.Connection, out *kit.Output, rep *kit.Reporter) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "diagnose",
		Short: "Check whether the cluster is prepared for failures",
		Long: `Answers three questions: does the cluster survive the loss of a node, would every node start again,
and could it be recovered from the newest backup? Each member reads its configuration and files and
tries its key sources, and the newest backup is read and verified. Each finding has a remedy, and
what no node can check is listed. So is each stored role, policy or setting that a write would
refuse. It needs read and sudo on sys/diagnose.

The exit code is 0 if all is well, 2 if an answer is not yes or such an object exists, 3 if there
are only warnings, and 1 if the cluster could not be asked.`,
		Example: `  leasehold operator diagnose
  leasehold operator diagnose -format=json`,
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		found, err := c.Diagnose(cmd.Context())
		if err != nil {
			return rep.WithCode(kit.ExitLocal, kit.Failed(err, "diagnosing the cluster"))
		}

		if out.Format() == kit.FormatTable {
			printDiagnosis(out, found.Data)
		} else if err := out.Value(found.Data); err != nil {
			return err
		}
		return exitOfDiagnosis(found.Data)
	})
	return cmd
}

func printDiagnosis(out *kit.Output, d client.Diagnosis) {
	fmt.Fprintf(out.Stdout, "Does the cluster survive the loss of a node? %s\n", d.NodeLoss.Answer)
	printFindings(out, d.NodeLoss.Findings)

	fmt.Fprintf(out.Stdout, "\nWould every node start again? %s\n", d.Restart.Answer)
	printFindings(out, d.Restart.Findings)

	fmt.Fprintf(out.Stdout, "\nCould it be recovered from the newest backup? %s\n", d.Recovery.Answer)
	if b := d.Backup; b != nil {
		fmt.Fprintf(out.Stdout, "  %-10s %s, of %s\n", "verified", onNode(b.NodeID, b.Address), timeIfKnown(b.Time))
	}
	printFindings(out, d.Recovery.Findings)

	if len(d.Other) > 0 {
		fmt.Fprint(out.Stdout, "\nOther findings\n")
		printFindings(out, d.Other)
	}
}

func printFindings(out *kit.Output, findings []client.Finding) {
	for _, f := range findings {
		fmt.Fprintf(out.Stdout, "  %-10s %s\n  %-10s remedy: %s\n", f.Level, onNode(f.NodeID, f.Detail), "", f.Remedy)
	}
}

// onNode puts the ID of a node before text, unless the ID is "".
func onNode(id, text string) string {
	if id == "" {
		return text
	}
	return id + ": " + text
}

// exitOfDiagnosis returns the exit code for a diagnosis as an error, and nil if all is well.
func exitOfDiagnosis(d client.Diagnosis) error {
	all := d.Other
	for _, v := range []client.Verdict{d.NodeLoss, d.Restart, d.Recovery} {
		if v.Answer != client.AnswerYes {
			return exitNotPrepared
		}
		all = slices.Concat(all, v.Findings)
	}

	if slices.ContainsFunc(d.Other, func(f client.Finding) bool { return f.Level == client.FindingFailure }) {
		return exitNotPrepared
	}

	// Findings that only say what no node can check do not count as warnings.
	if slices.ContainsFunc(all, func(f client.Finding) bool { return f.Level != client.FindingUnchecked }) {
		return exitWarnings
	}
	return nil
}

// printDifferences warns of settings and certificates that do not agree between the members. Unlike the nodes' own health check, it does so
// at once, also during a rollout, when that is not yet a problem.
func printDifferences(out *kit.Output, members []client.HANode) {
	for _, d := range diagnose.Differences(members) {
		fmt.Fprintf(out.Stderr, "\nWarning: %s.\n", d.Detail)
	}
}
