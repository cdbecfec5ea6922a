//go:build !race

package main

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
	"github.com/leasehold/leasehold/server/config"
)

// These comparisons compute for long in one goroutine, so they run without the race detector.

var recordInterface = flag.String("record-interface", "", "write this build's interface to a file: see scripts/record-interface.sh")

// An offer is what programs can rely on: for each subject, such as a command or a route, a set of items, such as flags or fields.
type offer map[string][]string

// demands is the suffix of subjects whose items callers have to send. There a new item is the break, not a missing one.
const demands = " requires"

func (o offer) add(subject string, items ...string) { o[subject] = append(o[subject], items...) }

func (o offer) String() string {
	var text strings.Builder
	for _, subject := range slices.Sorted(maps.Keys(o)) {
		items := slices.Compact(slices.Sorted(slices.Values(o[subject])))
		text.WriteString(strings.TrimSpace(subject+" | "+strings.Join(items, " ")) + "\n")
	}
	return text.String()
}

func parseOffer(text string) offer {
	o := offer{}
	for line := range strings.Lines(text) {
		subject, items, _ := strings.Cut(line, " |")
		o.add(subject, strings.Fields(items)...)
	}
	return o
}

// breaks lists what a program that was written for the released offer would trip over.
func (o offer) breaks(released offer) (found []string) {
	for _, subject := range slices.Sorted(maps.Keys(released)) {
		was, is := released[subject], o[subject]
		if _, exists := o[subject]; !exists {
			found = append(found, subject+" is gone")
		} else if !strings.HasSuffix(subject, demands) {
			for _, item := range without(was, is) {
				found = append(found, subject+" has lost "+item)
			}
		} else if added := without(is, was); len(added) > 0 {
			found = append(found, fmt.Sprintf("%s %s, which it did not", subject, strings.Join(added, " and ")))
		}
	}
	return found
}

func without(all, these []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(item string) bool { return slices.Contains(these, item) })
}

// TestTheReleasedInterfaceStays compares routes, commands, settings and metrics with those of the last release.
func TestTheReleasedInterfaceStays(t *testing.T) {
	t.Parallel()
	o := offer{}
	o.addRoutes(t, readPage(t, "openapi.json"))
	o.addCommands(commandTree(t))
	o.addSettings()
	o.addMetrics(readPage(t, "reference/metrics.md"))

	if *recordInterface != "" {
		if err := os.WriteFile(*recordInterface, []byte(o.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	text, err := os.ReadFile(releasedFile(t, "interface.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"route", "schema", "input", "output", "command", "setting", "metric"} {
		if n := strings.Count("\n"+string(text), "\n"+kind+" "); n < 30 {
			t.Errorf("the recorded interface has %d lines of the kind %s: it was not recorded whole", n, kind)
		}
	}

	checkBreaks(t, "interface-breaks.txt", o.breaks(parseOffer(string(text))))
}

func TestBreaksAreFound(t *testing.T) {
	t.Parallel()
	const released = `{"paths": {"/a": {"get": {"parameters": [{"in": "query", "name": "n", "schema": {"type": "integer"}}],
		"responses": {"200": {"content": {"application/json": {"schema": {"$ref": "#/components/schemas/A"}}}}}},
		"put": {"security": [], "x-leasehold-mounts": {"aws": {"PUT": ["204"]}, "database": {"PUT": ["204"]}},
		"requestBody": {"content": {"application/json": {"schema": {"anyOf": [{"$ref": "#/components/schemas/B"}]}}}}}}},
		"components": {"schemas": {"A": {"properties": {"x": {"type": "array", "items": {"type": "string"}},
		"list": {"items": {"properties": {"id": {"type": "number"}}, "required": ["id"]}}}, "required": ["x"]},
		"B": {"properties": {"y": {"type": "boolean"}, "config": {"properties": {"ttl": {}}}}}}}}`
	was := offer{}
	was.addRoutes(t, released)

	for _, c := range []struct{ old, new, want string }{
		{`"y": {`, `"z": {"type": "string"}, "y": {`, ""},
		{`"put"`, `"post"`, "route PUT /a is gone"},
		{`"name": "n"`, `"name": "m"`, "route GET /a has lost query.n:integer"},
		{`"name": "n"`, `"name": "n", "required": true`, "route GET /a requires query.n, which it did not"},
		{`"type": "string"`, `"type": "integer"`, "schema A has lost .x[]:string"},
		{`, "required": ["x"]`, ``, "output A has lost always:x"},
		{`"x": {`, `"x": {"nullable": true, `, "output A has lost never-null:x"},
		{`, "required": ["id"]`, ``, "output A.list[] has lost always:id"},
		{`"B": {`, `"B": {"required": ["y"], `, "input B requires y, which it did not"},
		{`"config": {`, `"config": {"required": ["ttl"], `, "input B.config requires ttl, which it did not"},
		{`"y": {`, `"new": {"properties": {"z": {}}, "required": ["z"]}, "y": {`, ""},
		{`"security": [], `, ``, "route PUT /a requires token, which it did not"},
		{`"get": {`, `"get": {"x-vault-sudo": true, `, "route GET /a requires sudo, which it did not"},
		{`"aws": {"PUT": ["204"]}, `, ``, "route PUT /a has lost aws:PUT"},
	} {
		is := offer{}
		is.addRoutes(t, strings.Replace(released, c.old, c.new, 1))
		got := is.breaks(parseOffer(was.String()))
		if (c.want == "" && len(got) > 0) || (c.want != "" && !slices.Contains(got, c.want)) {
			t.Errorf("with %s for %s: got %q, want %q", c.new, c.old, got, c.want)
		}
	}
}

// releasedFile returns the path of a record of the last release in scripts/upgrade-from.
func releasedFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../scripts/upgrade-from")
	if err != nil {
		t.Fatal(err)
	}
	commits := strings.Fields(string(text))
	path := filepath.Join("testdata", "released", commits[len(commits)-1][:7], name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: run scripts/record-interface.sh", err)
	}
	return path
}

// commandTree returns the root of all commands, hidden ones included.
func commandTree(t *testing.T) *cobra.Command {
	t.Helper()
	own := commands()
	options := cli.Options{Stdout: io.Discard, Stderr: io.Discard, Commands: own, Connected: connectedCommands,
		Audit: []*cobra.Command{auditVerifyCommand()}}
	if code := cli.Run(t.Context(), []string{"-help"}, options); code != 0 {
		t.Fatalf("leasehold -help: exit code %d", code)
	}
	return own[0].Root()
}

// addCommands adds a command and those below it. A flag that takes a value ends in "=".
func (o offer) addCommands(cmd *cobra.Command) {
	var flags []string
	add := func(f *pflag.Flag) {
		for _, name := range []string{f.Name, f.Shorthand} {
			if name != "" && f.NoOptDefVal == "" {
				flags = append(flags, "-"+name+"=")
			} else if name != "" {
				flags = append(flags, "-"+name)
			}
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	o.add("command "+cmd.CommandPath(), slices.Concat(flags, cmd.Aliases)...)
	for _, sub := range cmd.Commands() {
		o.addCommands(sub)
	}
}

func (o offer) addSettings() {
	for _, s := range config.Settings {
		o.add("setting "+s.Key, reflect.TypeOf(s.Field(&config.Config{})).Elem().Kind().String())
	}
}

var (
	metricRow   = regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (counter|gauge|histogram|summary) \\|([^|]*)\\|")
	metricLabel = regexp.MustCompile("`(\\w+)`")
)

// addMetrics reads docs/reference/metrics.md, which compareMetricsPage checks against what a node exports.
func (o offer) addMetrics(page string) {
	for _, row := range metricRow.FindAllStringSubmatch(page, -1) {
		o.add("metric "+row[1], row[2])
		for _, label := range metricLabel.FindAllStringSubmatch(row[3], -1) {
			o.add("metric "+row[1], "{"+label[1]+"}")
		}
	}
}
