package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// sourceFile is a file with its mutants.
type sourceFile struct {
	path, packageName string
	text              []byte // the original source
	mutants           []*mutant
}

// lineSet holds the numbers of the lines of a file that are to be mutated. nil stands for all lines.
type lineSet map[int]bool

// findMutants returns the files with the mutants that the options select, sorted by path.
func findMutants(o options) (files []*sourceFile, err error) {
	selected, err := selectLines(o)
	if err != nil {
		return nil, err
	}

	id := 0
	for _, path := range slices.Sorted(maps.Keys(selected)) {
		f, err := readSource(path)
		if err != nil {
			return nil, err
		}

		f.mutants = slices.DeleteFunc(f.mutants, func(m *mutant) bool {
			onSelectedLine := selected[path] == nil || selected[path][m.line]
			return !onSelectedLine || !o.match.MatchString(m.String())
		})

		// The mutants are numbered across all files, from 1, because 0 stands for a run without a mutant.
		for _, m := range f.mutants {
			id++
			m.id = id
		}
		if len(f.mutants) > 0 {
			files = append(files, f)
		}
	}
	return files, nil
}

// selectLines returns the lines that the command line names, by file. It leaves out tests, and files that are not built on this system.
func selectLines(o options) (map[string]lineSet, error) {
	selected := make(map[string]lineSet)
	if o.diff != "" {
		diff, err := exec.Command("git", "diff", "--unified=0", "--no-prefix", "--relative", o.diff, "--", "*.go").Output()
		if err != nil {
			return nil, fmt.Errorf("git diff %s: %w", o.diff, err)
		}
		selected = addedLines(string(diff))
	}

	// All lines of a target are selected, whatever the diff says.
	for _, target := range o.targets {
		paths := filesOf(target)
		if len(paths) == 0 {
			return nil, fmt.Errorf("%s is neither a Go file nor the directory of a package", target)
		}

		for _, path := range paths {
			selected[path] = nil
		}
	}

	maps.DeleteFunc(selected, func(path string, _ lineSet) bool {
		isBuilt, _ := build.Default.MatchFile(filepath.Split(path))
		return !isBuilt || strings.HasSuffix(path, "_test.go")
	})
	return selected, nil
}

// filesOf returns the Go files that a target stands for: a file, the directory of a package or, with "/..." after it, also those below. It
// returns none for a target that cannot be read.
func filesOf(target string) (paths []string) {
	top, withBelow := strings.CutSuffix(target, "/...")
	top = filepath.Clean(top)

	err := filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != top && (!withBelow || entry.Name() == "testdata"):
			return fs.SkipDir
		case !entry.IsDir() && strings.HasSuffix(path, ".go"):
			paths = append(paths, path)
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return paths
}

// addedLines returns the lines that a diff adds or changes, by file. The diff must have no lines of context.
func addedLines(diff string) map[string]lineSet {
	added := make(map[string]lineSet)
	var current lineSet
	for line := range strings.Lines(diff) {
		if path, ok := strings.CutPrefix(line, "+++ "); ok {
			current = make(lineSet)
			added[strings.TrimSpace(path)] = current
		}

		// The header of a hunk is "@@ -old +first,count @@". A count of 1 is left out, which is why the error is ignored.
		if strings.HasPrefix(line, "@@ ") {
			first, count := 0, 1
			_, _ = fmt.Sscanf(strings.Fields(line)[2], "+%d,%d", &first, &count)
			for i := range count {
				current[first+i] = true
			}
		}
	}
	return added
}

// readSource reads and parses a file, and finds all its mutants. A generated file gets none.
func readSource(path string) (*sourceFile, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	tree, err := parser.ParseFile(positions, path, text, parser.ParseComments)
	if err != nil {
		return nil, err
	}

	f := &sourceFile{path: path, packageName: tree.Name.Name, text: text}
	if ast.IsGenerated(tree) {
		return f, nil
	}

	for _, c := range guardsOf(tree) {
		start, end := positions.Position(c.condition.Pos()), positions.Position(c.condition.End())
		// A condition that spans several lines is joined, since the report has one line for each mutant.
		condition := strings.Join(strings.Fields(string(text[start.Offset:end.Offset])), " ")
		f.mutants = append(f.mutants,
			&mutant{file: path, line: start.Line, start: start.Offset, end: end.Offset, text: condition, value: c.value})
	}

	// A condition comes before its operands, which withSwitches relies on.
	slices.SortStableFunc(f.mutants, func(a, b *mutant) int { return cmp.Or(a.start-b.start, b.end-a.end) })
	return f, nil
}

// withSwitches returns the file with a call of mutated around each condition. The condition is still evaluated, and no line moves.
func (f *sourceFile) withSwitches() []byte {
	// Conditions can begin or end at the same offset. The outer one comes first, so its call is opened first and closed last.
	insertions := make(map[int]string)
	for _, m := range f.mutants {
		insertions[m.start] += fmt.Sprintf("mutated(%d, %t, ", m.id, m.value)
		insertions[m.end] = ")" + insertions[m.end]
	}

	var text []byte
	for offset, b := range f.text {
		text = append(text, insertions[offset]...)
		text = append(text, b)
	}
	return text
}

// switchSource is the file that is added to each mutated package. The environment variable MUTANT chooses a mutant by its number. If
// MUTANT_TRIGGERS names a file, that file gets the numbers of the other mutants that would have changed a value.
const switchSource = `package %s

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

var (
	chosenMutant, _ = strconv.Atoi(os.Getenv("MUTANT"))
	mutantTriggers  = os.Getenv("MUTANT_TRIGGERS")
	mutantTriggered [%d + 1]atomic.Bool
)

func mutated(id int, replacement, original bool) bool {
	if id == chosenMutant {
		return replacement
	}
	if original != replacement && mutantTriggers != "" && !mutantTriggered[id].Swap(true) {
		if f, err := os.OpenFile(mutantTriggers, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err == nil {
			fmt.Fprintln(f, id)
			f.Close()
		}
	}
	return original
}
`
