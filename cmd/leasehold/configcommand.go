package main

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
)

const redacted = "(hidden)"

// shownSetting is a setting as "leasehold config" prints it.
type shownSetting struct {
	Value  any    `json:"value"`
	Source string `json:"source"`         // default, file, environment or flag
	From   string `json:"from,omitempty"` // the file and line, the variable, or the flag
}

func configCommand() *cobra.Command {
	var from sources
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show a node's effective settings and where each comes from",
		Long: `Shows every setting that "leasehold server" would use with the same flags and environment, and where
it comes from: the default, a line of the file, a variable or a flag. Secrets are hidden. If the
configuration has errors, it lists them instead.

-format=json prints one object, by setting, with "value", "source" and "from".`,
		Example: "  leasehold config -config=/etc/leasehold/leasehold.hcl\n  leasehold config -dev -format=json",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := from.load(cmd)
			if err != nil {
				return err
			}
			for _, name := range l.unknown {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+unknownVariable(name))
			}
			shown := make(map[string]shownSetting, len(settings))
			rows := [][]string{{"Setting", "Value", "Source"}}
			for _, s := range settings {
				one := l.shown(s, from.dev)
				shown[s.key] = one
				rows = append(rows, []string{s.key, inTable(one.Value), strings.TrimSpace(one.Source + " " + one.From)})
			}
			return cli.Print(cmd, rows, shown)
		},
	}
	from.register(cmd)
	cmd.Flags().String("format", "", "table, json or yaml (VAULT_FORMAT; default table)")
	return cmd
}

// shown returns a setting with its source. With -dev some defaults differ.
func (l *loader) shown(s setting, dev bool) shownSetting {
	one := shownSetting{Value: plainValue(&l.config, s), Source: "default"}
	key := s.key
	if key == "bootstrap_root_token" && l.config.DevRootTokenID != "" { // it takes that setting's place
		key, one.Value = devRootTokenID, l.config.DevRootTokenID
	}
	if s.secret() && one.Value != "" {
		one.Value = redacted
	}
	standard := defaultConfig()
	switch o, given := l.origins[key]; {
	case given && strings.HasPrefix(o.name, "-"):
		one.Source, one.From = "flag", o.name
	case given && o.name != "":
		one.Source, one.From = "environment", o.name
	case given:
		one.Source, one.From = "file", fmt.Sprintf("%s:%d", l.file, o.at.Start.Line)
	case dev && !derived[s.key] && !reflect.DeepEqual(one.Value, plainValue(&standard, s)):
		one.Source, one.From = "flag", "-dev"
	}
	return one
}

// derived are the settings whose default is derived from others.
var derived = map[string]bool{"api_addr": true, "cluster_addr": true}

// plainValue returns the value of a setting: text, a number, a boolean or a list.
func plainValue(c *Config, s setting) any {
	switch p := s.into(c).(type) {
	case *time.Duration:
		return p.String()
	case *[]string:
		return append([]string{}, *p...) // an empty list, not null
	default:
		return reflect.ValueOf(p).Elem().Interface()
	}
}

func inTable(value any) string {
	if list, ok := value.([]string); ok {
		return strings.Join(list, ", ")
	}
	return fmt.Sprint(value)
}
