package main

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
)

// helpOf runs a command line with -help, which parses it and does nothing else.
func helpOf(t *testing.T, words []string) (text string, code int) {
	var out bytes.Buffer
	code = cli.Run(t.Context(), append(slices.Clone(words), "-help"), cli.Options{
		Stdout: &out, Stderr: &out, Commands: commands(), Audit: []*cobra.Command{auditVerifyCommand()},
	})
	return out.String(), code
}

var (
	examplesSection = regexp.MustCompile(`(?s)\nExamples:\n(.*?)\n\n\S`)
	commandsSection = regexp.MustCompile(`(?s)[cC]ommands:\n(.*?)\n\n`)
	groupFooter     = regexp.MustCompile(`Use "leasehold ?(.*?) \[command\] --help"`)
	// An example's own part of a line ends where the shell or another program takes over.
	exampleCall = regexp.MustCompile(`(?m)(?:^ +|\| |\()leasehold (.*?)(?: (?:--|[|<>#]|&&|\\)(?: .*)?|\).*)?$`)
	shellWord   = regexp.MustCompile(`(?:[^ "']|"[^"]*"|'[^']*')+`)
)

// examplesIn returns the arguments of each call of leasehold in the examples of a help text.
func examplesIn(help string) (calls [][]string) {
	section := examplesSection.FindStringSubmatch(help)
	if section == nil {
		return nil
	}
	for _, call := range exampleCall.FindAllStringSubmatch(section[1], -1) {
		words := shellWord.FindAllString(call[1], -1)
		for i := range words {
			words[i] = strings.NewReplacer(`"`, "", "'", "").Replace(words[i])
		}
		calls = append(calls, words)
	}
	return calls
}

// The examples of all commands name commands and flags that exist, with values that parse. Only the
// first help describes the global flags.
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
			if code != 0 || group != nil && group[1] != "lock" && group[1] != strings.Join(call, " ") {
				t.Errorf("leasehold %s: exit code %d\n%s", strings.Join(call, " "), code, text)
			}
		}
	}
	if seen < 150 {
		t.Errorf("%d examples were found, want at least 150", seen)
	}
}

// exampleID ends the lease IDs in examples.
const exampleID = "0YC32hlVYSVDUMa6WYISNrZ2"

var issuedID = regexp.MustCompile(`(?m)^lease_id +\S+/(\w+)$`)

// runExamples runs the examples of "leasehold -help" in order. The first starts the server, and the ID of the lease
// that one takes replaces that of the examples.
func runExamples(ts *testscript.TestScript, _ bool, _ []string) {
	ts.Check(ts.Exec("leasehold", "-help"))
	calls := examplesIn(ts.ReadFile("stdout"))
	if len(calls) < 3 || !slices.Equal(calls[0], []string{"server", "-dev"}) {
		ts.Fatalf("the examples are %q, want server -dev and what to do with it", calls)
	}
	dev(ts, false, nil)
	id := exampleID
	for _, call := range calls[1:] {
		for i := range call {
			call[i] = strings.ReplaceAll(call[i], exampleID, id)
		}
		if err := ts.Exec("leasehold", call...); err != nil || ts.ReadFile("stdout") == "" {
			ts.Fatalf("leasehold %s: %v\n%s", strings.Join(call, " "), err, ts.ReadFile("stderr"))
		}
		if found := issuedID.FindStringSubmatch(ts.ReadFile("stdout")); found != nil {
			id = found[1]
		}
	}
}
