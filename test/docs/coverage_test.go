package docs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// command matches a line that begins with a prompt, a variable, a path to a program, or a well-known program.
	command = regexp.MustCompile(
		`(?m)^(\$ |\(|[A-Z_]+=\S|(\./|bin/|scripts/)\S|(leasehold|vault|bao|curl|jq|openssl|kubectl|helm|docker|docker-compose|` +
			`systemctl|journalctl|dpkg|apt|ssh|scp|tar|make|go|git|sudo|export|source|for \w+ in|echo|cat|cp|mv|rm|mkdir|chmod|chown|grep|psql|terraform) )`)
	// mark matches the comment on the line before a block of commands that this package does not run.
	mark = regexp.MustCompile(`^<!-- (?:not run: \S+( \S+){2,}|run by (Test\w+)) -->$`)
)

// commands returns what a reader types. In a block with prompts, the other lines are output.
func (b block) commands() string {
	prompts := regexp.MustCompile(`(?m)^\$ (.*\n)`).FindAllStringSubmatch(b.text, -1)
	if prompts == nil {
		return b.text
	}
	var typed strings.Builder
	for _, p := range prompts {
		typed.WriteString(p[1])
	}
	return typed.String()
}

// unaccounted returns the lines of the blocks of commands that are neither run nor marked. All blocks marked sh are run.
func (d document) unaccounted(t *testing.T, stepped map[string]bool) (lines []int) {
	t.Helper()
	for _, b := range d.allBlocks(t) {
		if (b.kind != "text" && b.kind != "") || !command.MatchString(b.text) || stepped[fmt.Sprint(d.name, b.line)] {
			continue
		}
		m := mark.FindStringSubmatch(b.above)
		if m == nil || (m[2] != "" && !testExists(t, m[2])) {
			lines = append(lines, b.line)
		}
	}
	return lines
}

// testExists reports whether the repository has a test with this name, whatever its build tag.
func testExists(t *testing.T, name string) bool {
	t.Helper()
	return slices.ContainsFunc(sourceFiles(t), func(file string) bool {
		return strings.HasSuffix(file, "_test.go") && strings.Contains(read(t, file), "func "+name+"(")
	})
}

// steppedBlocks returns the blocks that are steps of procedures, each as its page's name followed by its line.
func steppedBlocks(t *testing.T) map[string]bool {
	t.Helper()
	stepped := make(map[string]bool)
	for _, st := range slices.Concat(deploy, replaceKeys, replaceMachines, recoverSite, examples, rabbitMQ) {
		stepped[fmt.Sprint("docs/"+st.page, st.find(t).line)] = true
	}
	return stepped
}

// Output is compared only after a block marked sh and after a step. Anywhere else it would look as if it had been.
func TestEveryBlockOfOutputIsCompared(t *testing.T) {
	stepped := steppedBlocks(t)
	for _, d := range documents(t) {
		var previous block
		for _, b := range d.allBlocks(t) {
			compared := previous.kind == "sh" || stepped[fmt.Sprint(d.name, previous.line)]
			if b.kind == "output" && !compared {
				t.Errorf("%s:%d: this output follows neither a block marked sh nor a step", d.name, b.line)
			}
			if b.above == failsMark && b.output == "" {
				t.Errorf("%s:%d: these commands fail, so show their output", d.name, b.line)
			}
			if slices.Contains([]string{"bash", "shell", "console"}, b.kind) {
				t.Errorf("%s:%d: mark shell blocks as sh, so that they are run; this one is marked %s", d.name, b.line, b.kind)
			}
			previous = b
		}
	}
}

func TestEveryBlockOfCommandsIsRunOrSaysWhyNot(t *testing.T) {
	stepped := steppedBlocks(t)
	for _, d := range documents(t) {
		for _, line := range d.unaccounted(t, stepped) {
			t.Errorf("%s:%d: these commands are not run: mark the block sh, "+
				"add a step to examples_test.go or procedures_test.go, or write "+
				"<!-- not run: why loopback cannot --> or <!-- run by TestName --> on the line before it", d.name, line)
		}
	}
}

func TestABlockThatIsNotRunIsFound(t *testing.T) {
	for above, want := range map[string]int{
		"":                                     1,
		"<!-- not run: -->":                    1,
		"<!-- run by TestThatIsNotThere -->":   1,
		"<!-- run by TestDemo -->":             0,
		"<!-- not run: it needs a kubelet -->": 0,
	} {
		d := document{"page.md", above + "\n```text\nleasehold status\n```\n\n```text\nlease_id  slots/one\n```\n"}
		if got := d.unaccounted(t, nil); len(got) != want {
			t.Errorf("%q: got the lines %v, want %d", above, got, want)
		}
	}
}

// step is a block of a document. It runs twice, as it does for an operator who is not sure whether it has completed.
type step struct {
	page, block string   // the page below docs/, and text that only this block has
	on          []string // the machines that run it, in turn; nil: the operator's
	with        []string // pairs of a placeholder and what stands for it here
	// before and after are shell commands that run once, on the operator's machine. after checks the result.
	before, after string
	prints        string   // pattern for the output of the first run
	refusals      []string // patterns for the errors of the second run, one for each command that fails
}

// find returns the step's block.
func (st step) find(t *testing.T) block {
	t.Helper()
	name := "docs/" + st.page
	found := slices.DeleteFunc(document{name, read(t, name)}.allBlocks(t), func(b block) bool {
		return b.kind == "output" || !strings.Contains(b.text, st.block)
	})
	if len(found) != 1 {
		t.Fatalf("%s has %d blocks with %q, want 1", name, len(found), st.block)
	}
	return found[0]
}
