//go:build !race

package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
)

// The examples of all commands name commands and flags that exist, with values that parse. Only the
// first help describes the global flags. One goroutine builds the tree of commands hundreds of times, so it runs without the
// race detector.
func TestExamplesParse(t *testing.T) {
	t.Parallel()
	seen := 0
	for paths := [][]string{nil}; len(paths) > 0; paths = paths[1:] {
		help, _ := helpOf(t, paths[0])
		if full := strings.Contains(help, "--wrap-ttl duration"); full != (paths[0] == nil) {
			t.Errorf("%q: want the global flags in full at the top only, got\n%s", paths[0], help)
		}

		for _, section := range commandsSection.FindAllStringSubmatch(help[strings.Index(help, "Usage:"):], -1) {
			for line := range strings.Lines(section[1]) {
				paths = append(paths, append(slices.Clone(paths[0]), strings.Fields(line)[0]))
			}
		}

		for _, call := range examplesIn(help) {
			seen++
			text, code := helpOf(t, call)
			// An unknown subcommand gets the help of its group. Only "lock" has both arguments and subcommands.
			group := groupFooter.FindStringSubmatch(text)
			if code != 0 {
				t.Errorf("leasehold %s: exit code = %d, want 0\n%s", strings.Join(call, " "), code, text)
			} else if group != nil && group[1] != "lock" && group[1] != strings.Join(call, " ") {
				t.Errorf("leasehold %s: got the help of the group %q, want that of the command\n%s", strings.Join(call, " "), group[1], text)
			}
		}
	}

	if seen < 150 {
		t.Errorf("%d examples were found, want at least 150", seen)
	}
}

// helpOf runs a command line with -help, which parses it and does nothing else.
func helpOf(t *testing.T, words []string) (text string, code int) {
	var out bytes.Buffer
	code = cli.Run(t.Context(), append(slices.Clone(words), "-help"), cli.Options{
		Stdout: &out, Stderr: &out, Commands: commands(), Connected: connectedCommands, Audit: []*cobra.Command{auditVerifyCommand()},
	})
	return out.String(), code
}
