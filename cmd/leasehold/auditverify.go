package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/charset"
)

func auditVerifyCommand() *cobra.Command {
	var headFile string
	cmd := &cobra.Command{
		Use:   "verify FILE...",
		Short: "Check that an audit log was not tampered with",
		Long: `Follows the hash chain of an audit log through its files, and reports the first line that does not
follow from the one before. The files may be compressed with gzip, and in any order unless several
nodes share them: then give the oldest first. It needs no server and no token; "-" is standard
input.

The files alone cannot show that lines are missing at the end. The node keeps the number and hash
of its last record in the directory "audit" beside its data, one file for each device; -head
compares the end of the log with that file.`,
		Example: `  leasehold audit verify /var/log/leasehold/audit.log*
  leasehold audit verify -head=/var/lib/leasehold/audit/0f7ac6e5-….json audit.log`,
		Args: kit.Args{Min: 1, Max: kit.Unlimited,
			Missing: `Name the files of the audit log, as in "leasehold audit verify audit.log.1 audit.log".`}.Validate,
		RunE: func(cmd *cobra.Command, args []string) error {
			return verifyAudit(cmd, args, headFile)
		},
	}
	cmd.Flags().StringVar(&headFile, "head", "", "file in which the node records the end of the chain")
	return cmd
}

// verifyAudit checks the hash chains in the named files, and prints which records are intact. headFile is the file in which a node records
// the end of its chain, or "" if the end is not to be checked.
func verifyAudit(cmd *cobra.Command, names []string, headFile string) error {
	// The files are opened all at once, because their order is known only from their first records. Each may be compressed, or in UTF-16.
	var files []audit.Source
	for _, name := range names {
		file := cmd.InOrStdin()
		if name == "-" {
			name = "standard input"
		} else {
			f, err := os.Open(name)
			if err != nil {
				return err
			}
			defer f.Close()
			file = f
		}

		content, err := audit.Decompress(file)
		if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		files = append(files, audit.Source{Name: name, Reader: charset.NewReader(content)})
	}

	if err := audit.SortOldestFirst(files); err != nil {
		return err
	}

	// The part of a chain that is intact is reported even if the rest is broken.
	chains, err := audit.Verify(files, headFile)
	for _, c := range chains {
		if c.Lines > 0 {
			fmt.Fprintf(cmd.OutOrStdout(), "Node %s: records %d to %d form an unbroken chain.\n", c.Node, c.First, c.Last)
		}
	}

	if broken, ok := errors.AsType[*audit.BrokenError](err); ok {
		return fmt.Errorf("the chain is broken at %w\n\nThe records before it are intact. "+
			"Compare with another device's log, or with a copy of the files", broken)
	}
	if err == nil && len(chains) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "There are no records.")
	}
	return err
}
