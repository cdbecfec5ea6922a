package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/terminal"
	"github.com/leasehold/leasehold/internal/lease/charset"
)

// The formats of -format.
const (
	formatTable = "table"
	formatJSON  = "json"
	formatYAML  = "yaml"
)

// output prints the results and messages of a command in the selected format.
type output struct {
	stdout, stderr io.Writer
	chosen         string // the format of the flag -format
	field          string // of the flag -field, for the commands that print one secret
}

// format returns the format selected by flag or environment.
func (out *output) format() string {
	if out.chosen != "" {
		return out.chosen
	}
	if value, variable := client.Env("FORMAT"); variable != "" {
		return value
	}
	return formatTable
}

func (out *output) checkFormat() error {
	switch out.format() {
	case formatTable, formatJSON, formatYAML:
		return nil
	}
	return usagef("Invalid output format: %s. Use table, json or yaml.", quote(out.format()))
}

func (out *output) fieldFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&out.field, "field", "", "print only this field's raw value")
	return cmd
}

// success reports that a command without output is done. In a format for programs it writes to standard error.
func (out *output) success(format string, args ...any) {
	to := out.stdout
	if out.format() != formatTable {
		to = out.stderr
	}
	text := fmt.Sprintf(format, args...)
	if rest, ok := strings.CutPrefix(text, "Success!"); ok {
		text = out.paint(to, green, "Success!") + rest
	}
	fmt.Fprintln(to, text)
}

// secret prints a response with its envelope, or the selected field.
func (out *output) secret(raw []byte) error {
	var secret client.Secret
	if err := decode(raw, &secret); err != nil {
		return localf(err, "reading the response", "")
	}
	if out.field != "" {
		return out.oneField(&secret)
	}
	if out.format() != formatTable {
		return out.value(raw)
	}
	out.secretTable(&secret)
	return nil
}

// secretTable prints a response as a table, and its warnings separately.
func (out *output) secretTable(secret *client.Secret) {
	out.warn(secret.Warnings)
	if rows := secretRows(secret); len(rows) > 0 {
		for _, row := range rows {
			row[1] = out.withRelativeTime(row[0], row[1])
		}
		out.table(append([][]string{{"Key", "Value"}}, rows...))
	}
}

// value prints a JSON value in the selected format, which must not be table.
func (out *output) value(raw []byte) error {
	if out.format() == formatYAML {
		return writeYAML(out.stdout, raw)
	}
	var indented bytes.Buffer
	if err := json.Indent(&indented, raw, "", "  "); err != nil {
		return localf(err, "reading the response", "")
	}
	_, err := fmt.Fprintf(out.stdout, "%s\n", bytes.TrimSpace(indented.Bytes()))
	return err
}

// line prints a result that needs no server: as text, or as fields in a format for programs.
func (out *output) line(text string, fields map[string]string) error {
	if err := out.checkFormat(); err != nil {
		return err
	}
	if out.format() != formatTable {
		return out.marshalled(fields)
	}
	_, err := fmt.Fprintln(out.stdout, text)
	return err
}

// marshalled is value for a Go value.
func (out *output) marshalled(v any) error {
	raw, err := encode(v)
	if err != nil {
		return localf(err, "writing the response", "")
	}
	return out.value(raw)
}

func (out *output) keys(keys []string, header string) error {
	if out.format() != formatTable {
		return out.marshalled(keys)
	}
	if header == "" {
		for _, key := range keys {
			fmt.Fprintln(out.stdout, key)
		}
		return nil
	}
	rows := [][]string{{header}}
	for _, key := range keys {
		rows = append(rows, []string{key})
	}
	out.table(rows)
	return nil
}

// nothing reports that there is no value at path, and returns the exit code for that.
func (out *output) nothing(path string) error {
	if out.format() == formatJSON {
		fmt.Fprintln(out.stdout, "{}")
	}
	fmt.Fprintf(out.stderr, "No value found at %s\n", path)
	return exitCode(exitServer)
}

func (out *output) warn(warnings []string) {
	if len(warnings) == 0 {
		return
	}
	fmt.Fprintf(out.stderr, "%s The following warnings were returned from the server:\n\n", out.paint(out.stderr, yellow, "WARNING!"))
	for _, warning := range warnings {
		fmt.Fprintf(out.stderr, "  * %s\n\n", warning)
	}
}

// oneField prints one field: text as it is, other values as JSON. It adds a newline only on a terminal, so that a
// file contains exactly the value.
func (out *output) oneField(secret *client.Secret) error {
	value, ok := fieldOf(secret, out.field)
	if !ok {
		return localf(fmt.Errorf("field %s not present in secret", quote(out.field)), "printing the field",
			"the same command without -field, which shows all fields.")
	}
	raw, err := encode(value)
	if err != nil {
		return localf(err, "printing the field", "")
	}
	if out.format() != formatTable {
		return out.value(raw)
	}
	text := string(raw)
	if s, ok := value.(string); ok {
		text = s
	}
	if isTerminal(out.stdout) {
		text += "\n"
	}
	_, err = io.WriteString(out.stdout, text)
	return err
}

// isTerminal reports whether a stream is a terminal.
func isTerminal(w any) bool {
	file, ok := unwrapped(w).(*os.File)
	return ok && terminal.Is(file)
}

// table prints rows in columns with four spaces between them, and underlines the first row. An empty cell is printed
// as "n/a", so that tools which count columns still work.
func (out *output) table(rows [][]string) {
	out.tableOf(rows, func([]string, int) colour { return plain })
}

// tableOf is table with colored cells on a terminal.
func (out *output) tableOf(rows [][]string, colourOf func(row []string, column int) colour) {
	dashes := make([]string, len(rows[0]))
	for i, title := range rows[0] {
		dashes[i] = strings.Repeat("-", utf8.RuneCountInString(title))
	}
	rows = slices.Insert(slices.Clone(rows), 1, dashes)
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i := range row {
			if row[i] = charset.Escape(row[i]); row[i] == "" {
				row[i] = "n/a"
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
	}
	var text strings.Builder
	for n, row := range rows {
		for i, cell := range row {
			gap := ""
			if i < len(row)-1 {
				gap = strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)+4)
			}
			if n > 1 {
				cell = out.paint(out.stdout, colourOf(row, i), cell)
			}
			text.WriteString(cell + gap)
		}
		text.WriteByte('\n')
	}
	io.WriteString(out.stdout, text.String())
}

// formatDuration formats a duration as Vault does, without units that are zero.
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if i := strings.Index(text, "h0m"); i > 0 {
		text = text[:i+1] + text[i+3:]
	}
	return text
}

// encode writes JSON without HTML escaping.
func encode(v any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}

// decode reads JSON without changing its numbers.
func decode(raw []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	return decoder.Decode(into)
}
