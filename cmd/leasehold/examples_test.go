package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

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

// exampleID ends the lease IDs in examples.
const exampleID = "0YC32hlVYSVDUMa6WYISNrZ2"

var issuedID = regexp.MustCompile(`(?m)^lease_id +\S+/(\w+)$`)

// runExamples runs the examples of "leasehold -help" in order. The first starts the server, and the ID of the lease
// that one takes replaces that of the examples.
func runExamples(ts *testscript.TestScript, _ bool, _ []string) {
	ts.Check(ts.Exec("leasehold", "-help"))
	calls := examplesIn(ts.ReadFile("stdout"))
	if len(calls) < 3 {
		ts.Fatalf("the examples are %q, want at least 3", calls)
	}
	if !slices.Equal(calls[0], []string{"server", "-dev"}) {
		ts.Fatalf("the first example is %q, want server -dev", calls[0])
	}

	dev(ts, false, nil)
	id := exampleID
	for _, call := range calls[1:] {
		for i := range call {
			call[i] = strings.ReplaceAll(call[i], exampleID, id)
		}
		if err := ts.Exec("leasehold", call...); err != nil {
			ts.Fatalf("leasehold %s: %v\n%s", strings.Join(call, " "), err, ts.ReadFile("stderr"))
		}
		if ts.ReadFile("stdout") == "" {
			ts.Fatalf("leasehold %s: got no output, want some\n%s", strings.Join(call, " "), ts.ReadFile("stderr"))
		}
		if found := issuedID.FindStringSubmatch(ts.ReadFile("stdout")); found != nil {
			id = found[1]
		}
	}
}
