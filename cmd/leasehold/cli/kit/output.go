package kit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/terminal"
)

// The formats of -format.
const (
	FormatTable = "table"
	FormatJSON  = "json"
	FormatYAML  = "yaml"
	FormatCSV   = "csv" // only for commands that set Output.TakesCSV
)

// Output prints the results and messages of a command in the selected format.
type Output struct {
	Stdout, Stderr     io.Writer
	chosen             string // the value of the flag -format
	Field              string // the value of the flag -field, for the commands that have it
	TakesCSV           bool   // the command can print FormatCSV
	TakesAllNamespaces bool   // the command has the flag -all-namespaces

	// NotesNamespaces means that the server's note about -all-namespaces is printed even if standard error is no terminal. A program
	// may capture both streams to get JSON, so that is not the default.
	NotesNamespaces bool

	namespace    string // the namespace that the command works in, once it has connected
	printedField bool   // standard output has the bare value of one field
}

// Format returns the format selected by flag or environment.
func (out *Output) Format() string {
	if out.chosen != "" {
		return out.chosen
	}
	if value, variable := client.Env("FORMAT"); variable != "" {
		return value
	}
	return FormatTable
}

// CheckFormat returns a usage error if the selected format is unknown.
func (out *Output) CheckFormat() error {
	switch out.Format() {
	case FormatTable, FormatJSON, FormatYAML:
		return nil
	case FormatCSV:
		if out.TakesCSV {
			return nil
		}
	}

	if out.TakesCSV {
		return Usagef("Invalid output format: %s. Use table, json, yaml or csv.", Quote(out.Format()))
	}
	return Usagef("Invalid output format: %s. Use table, json or yaml.", Quote(out.Format()))
}

// FieldFlag adds the flag -field to cmd, and returns cmd.
func (out *Output) FieldFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&out.Field, "field", "", "print only this field's raw value")
	return cmd
}

// Success prints the message that a command is done. With JSON or YAML it writes to standard error, so that standard output stays parsable.
func (out *Output) Success(format string, args ...any) {
	to := out.Stdout
	if out.Format() != FormatTable {
		to = out.Stderr
	}

	text := fmt.Sprintf(format, args...)
	if rest, ok := strings.CutPrefix(text, "Success!"); ok {
		text = out.Paint(to, Green, "Success!") + rest
	}
	fmt.Fprintln(to, text)
}

// Secret prints a response with its envelope, or the selected field.
func (out *Output) Secret(raw []byte) error {
	var secret client.Secret
	if err := Decode(raw, &secret); err != nil {
		return Local(err, "reading the response", "")
	}

	if out.Field != "" {
		// A person must learn that, for example, the TTL was capped. A script may capture both streams, and take all of it for the value.
		// Without the field there is no value, and a warning may say why.
		if _, found := fieldOf(&secret, out.Field); IsTerminal(out.Stderr) || !found {
			out.Warn(secret.Warnings)
		}
		return out.OneField(&secret)
	}

	if out.Format() != FormatTable {
		return out.JSON(raw)
	}
	out.secretTable(&secret)
	return nil
}

// secretTable prints a response as a table, and its warnings separately.
func (out *Output) secretTable(secret *client.Secret) {
	out.Warn(secret.Warnings)
	if rows := secretRows(secret); len(rows) > 0 {
		for _, row := range rows {
			row[1] = out.WithRelativeTime(row[0], row[1])
		}
		out.Table(append([][]string{{"Key", "Value"}}, rows...))
	}
}

// JSON prints a JSON value in the selected format, which must not be table.
func (out *Output) JSON(raw []byte) error {
	if out.Format() == FormatYAML {
		return WriteYAML(out.Stdout, raw)
	}

	var indented bytes.Buffer
	if err := json.Indent(&indented, raw, "", "  "); err != nil {
		return Local(err, "reading the response", "")
	}
	_, err := fmt.Fprintf(out.Stdout, "%s\n", bytes.TrimSpace(indented.Bytes()))
	return err
}

// Line prints a result of one line: text if the format is table, and otherwise fields as JSON or YAML. It checks the format itself, for
// commands that do not connect.
func (out *Output) Line(text string, fields map[string]string) error {
	if err := out.CheckFormat(); err != nil {
		return err
	}
	if out.Format() != FormatTable {
		return out.Value(fields)
	}
	_, err := fmt.Fprintln(out.Stdout, text)
	return err
}

// Value encodes v and prints it in the selected format, which must not be table.
func (out *Output) Value(v any) error {
	raw, err := Encode(v)
	if err != nil {
		return Local(err, "writing the response", "")
	}
	return out.JSON(raw)
}

// Keys prints a list of names, below a header unless that is "".
func (out *Output) Keys(keys []string, header string) error {
	if out.Format() != FormatTable {
		return out.Value(keys)
	}

	if header == "" {
		for _, key := range keys {
			fmt.Fprintln(out.Stdout, key)
		}
		return nil
	}

	rows := [][]string{{header}}
	for _, key := range keys {
		rows = append(rows, []string{key})
	}
	out.Table(rows)
	return nil
}

// NotFound reports that there is no value at path, and returns the exit code for that.
func (out *Output) NotFound(path string) error {
	// With JSON, standard output still gets a value that a program can parse.
	if out.Format() == FormatJSON {
		fmt.Fprintln(out.Stdout, "{}")
	}

	fmt.Fprintf(out.Stderr, "No value found at %s\n", path)
	return ExitCode(ExitServer)
}

// Warn prints the server's warnings.
func (out *Output) Warn(warnings []string) {
	if len(warnings) == 0 {
		return
	}

	fmt.Fprintf(out.Stderr, "%s The following warnings were returned from the server:\n\n", out.Paint(out.Stderr, Yellow, "WARNING!"))
	for _, warning := range warnings {
		fmt.Fprintf(out.Stderr, "  * %s\n\n", warning)
	}
}

// OneField prints the field that -field names, in the selected format. If that is table, text is printed as it is and other values as JSON,
// with a newline only on a terminal, so that a file contains exactly the value.
func (out *Output) OneField(secret *client.Secret) error {
	value, ok := fieldOf(secret, out.Field)
	if !ok {
		return Local(fmt.Errorf("field %s not present in secret", Quote(out.Field)), "printing the field",
			"the same command without -field, which shows all fields.")
	}
	raw, err := Encode(value)
	if err != nil {
		return Local(err, "printing the field", "")
	}

	out.printedField = true
	if out.Format() != FormatTable {
		return out.JSON(raw)
	}

	text := string(raw)
	if s, ok := value.(string); ok {
		text = s
	}
	if IsTerminal(out.Stdout) {
		text += "\n"
	}
	_, err = io.WriteString(out.Stdout, text)
	return err
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(w any) bool {
	file, ok := Unwrapped(w).(*os.File)
	return ok && terminal.Is(file)
}

// NamesNamespace reports whether the command was given a namespace, by its flag or a variable.
func (out *Output) NamesNamespace() bool { return out.namespace != "" }
