package kit

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/charset"
)

// columnGap is the number of spaces between the columns of a table.
const columnGap = 4

// Table prints rows in columns with four spaces between them, and underlines the first row. An empty cell is printed
// as "n/a", so that tools which count columns still work.
func (out *Output) Table(rows [][]string) {
	out.TableOf(rows, func([]string, int) Color { return Plain })
}

// TableOf is like Table, but colors the cells below the header as colorOf says, if pretty allows it. Both change the cells of rows in
// place.
func (out *Output) TableOf(rows [][]string, colorOf func(row []string, column int) Color) {
	dashes := make([]string, len(rows[0]))
	for i, title := range rows[0] {
		dashes[i] = strings.Repeat("-", utf8.RuneCountInString(title))
	}
	rows = slices.Insert(slices.Clone(rows), 1, dashes)

	// Escaped cells have no tabs or line ends of their own. Writing to a Builder cannot fail.
	var aligned strings.Builder
	columns := tabwriter.NewWriter(&aligned, 0, 0, columnGap, ' ', 0)
	for _, row := range rows {
		for i := range row {
			row[i] = cmp.Or(charset.Escape(row[i]), "n/a")
		}
		fmt.Fprintln(columns, strings.Join(row, "\t"))
	}
	columns.Flush()

	// The colors are added afterwards, because tabwriter would count their control sequences. Rows 0 and 1 are the header and its underline.
	lines := strings.SplitAfter(aligned.String(), "\n")
	for n := 2; n < len(rows); n++ {
		lines[n] = out.paintCells(lines[n], rows[n], colorOf)
	}
	io.WriteString(out.Stdout, strings.Join(lines, ""))
}

// paintCells colors the cells of a row in the line that shows them.
func (out *Output) paintCells(line string, row []string, colorOf func(row []string, column int) Color) string {
	painted := ""
	for i, cell := range row {
		gap, rest, _ := strings.Cut(line, cell)
		painted += gap + out.Paint(out.Stdout, colorOf(row, i), cell)
		line = rest
	}
	return painted + line
}

// Print prints a result for a command that has no Output. It prints rows as a table, with the titles in the first row, or value if the flag
// -format of cmd or VAULT_FORMAT selects JSON or YAML.
func Print(cmd *cobra.Command, rows [][]string, value any) error {
	out := &Output{Stdout: cmd.OutOrStdout(), Stderr: cmd.ErrOrStderr()}
	if flag := cmd.Flags().Lookup("format"); flag != nil {
		out.chosen = flag.Value.String()
	}

	if err := out.CheckFormat(); err != nil {
		return err
	}

	if out.Format() != FormatTable {
		return out.Value(value)
	}
	out.Table(rows)
	return nil
}
