package admincmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func policyFmtCommand(out *kit.Output, checkPolicy func(text string) (warnings []string, err error)) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fmt FILE",
		Short: "Format a policy file",
		Long: `Rewrites a policy file, HCL or JSON, with standard indentation. Only white space changes, and
nothing is sent. A file with a syntax error, or with a deny that can never match, is left alone.`,
		Example: `  leasehold policy fmt app.hcl`,
	}

	cmd.RunE = func(_ *cobra.Command, args []string) error {
		name, err := kit.OneArg("which file?").First(args)
		if err != nil {
			return err
		}
		text, err := kit.ReadFile(name)
		if err != nil {
			return err
		}

		// The text is checked first, because the formatter for HCL reports no syntax errors.
		warnings, err := checkPolicy(text)
		if err != nil {
			return kit.Local(err, "formatting "+name, "correct the line above; the file was not changed.")
		}
		formatted, err := formatPolicy([]byte(text))
		if err != nil {
			return kit.Local(err, "formatting "+name, "correct the line above; the file was not changed.")
		}

		unchanged := bytes.Equal(formatted, []byte(text))
		if !unchanged {
			if err := rewrite(name, formatted); err != nil {
				return kit.Local(err, "writing "+name, "check that the file is writable.")
			}
		}

		for _, warning := range warnings {
			fmt.Fprintf(out.Stderr, "%s %s\n", out.Paint(out.Stderr, kit.Yellow, "WARNING!"), warning)
		}
		if unchanged {
			out.Success("Nothing to change: %s is already formatted.", name)
			return nil
		}
		out.Success("Success! Formatted policy: %s", name)
		return nil
	}
	return cmd
}

// formatPolicy returns the text of a policy with standard indentation. It changes only white space. A text that begins with a brace is
// taken for JSON, any other for HCL.
func formatPolicy(text []byte) ([]byte, error) {
	trimmed := bytes.TrimSpace(text)
	switch {
	case len(trimmed) == 0:
		return nil, nil
	case trimmed[0] != '{':
		return append(hclwrite.Format(trimmed), '\n'), nil
	}

	var out bytes.Buffer
	if err := json.Indent(&out, trimmed, "", "  "); err != nil {
		return nil, err
	}
	out.WriteByte('\n')
	return out.Bytes(), nil
}

// rewrite replaces the content of a file, and keeps its mode and owner.
func rewrite(name string, content []byte) error {
	info, err := os.Stat(name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("it is not a regular file")
	}
	return os.WriteFile(name, content, info.Mode().Perm())
}
