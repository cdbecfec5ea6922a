// Mutate disables each guard of some code in turn, and lists those whose loss no test notices.
//
//	go run ./scripts/mutate lessor/tokens httpapi/pipeline_wrapping.go
//	go run ./scripts/mutate httpapi/...
//	go run ./scripts/mutate -diff main
//
// All mutants are compiled at once, each behind a switch, and the work tree is not changed. A first run of every short test records which
// mutants would change a value in it. Each mutant then runs only those tests, the quickest first, until one fails or its budget is spent.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"time"
)

// options are the command line.
type options struct {
	targets []string       // directories of packages, and files
	diff    string         // a revision; the lines that differ from it are further targets
	match   *regexp.Regexp // selects mutants by their description
	tests   []string       // directories of packages whose tests run, besides the mutated ones
	budget  time.Duration  // how long the tests of one mutant may take, by their durations without it
}

func main() {
	var o options
	flag.StringVar(&o.diff, "diff", "", "mutate the lines that differ from this revision")
	match := flag.String("match", "", "mutate only guards whose line in the report matches this regular expression")
	tests := flag.String("tests", "httpapi", "packages whose tests run besides those of the mutated ones, separated by commas")
	flag.DurationVar(&o.budget, "budget", time.Minute, "how long the tests of one mutant may run before it is listed")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage, in the root of the module: go run ./scripts/mutate [flags] [DIRECTORY|DIRECTORY/...|FILE]...")
		flag.PrintDefaults()
	}
	flag.Parse()

	o.targets = flag.Args()
	o.tests = strings.FieldsFunc(*tests, func(r rune) bool { return r == ',' })
	if len(o.targets) == 0 && o.diff == "" {
		flag.Usage()
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	var err error
	if o.match, err = regexp.Compile(*match); err == nil {
		err = run(ctx, o, os.Stdout, os.Stderr)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

// run tries the mutants, prints those that no test notices (the survivors) to report, and its progress to notes.
func run(ctx context.Context, o options, report, notes io.Writer) error {
	files, err := findMutants(o)
	if err != nil {
		return err
	}

	var mutants []*mutant
	for _, f := range files {
		mutants = append(mutants, f.mutants...)
	}
	if len(mutants) == 0 {
		fmt.Fprintln(report, "there are no guards to disable")
		return nil
	}

	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)

	fmt.Fprintf(notes, "compiling %d mutants\n", len(mutants))
	tests, err := buildTests(ctx, work, files, o.tests)
	if err != nil {
		return err
	}

	fmt.Fprintf(notes, "running %d tests without a mutant\n", len(tests))
	triggering, err := findTriggers(ctx, work, tests, notes)
	if err != nil {
		return err
	}

	fmt.Fprintln(notes, "trying the mutants")
	survivors := 0
	inOrder(len(mutants), func(i int) string {
		return try(ctx, mutants[i], triggering[mutants[i].id], o.budget)
	}, func(i int, survival string) {
		// After an interrupt, the results mean nothing.
		if survival != "" && ctx.Err() == nil {
			survivors++
			fmt.Fprintf(report, "%s: %s\n", mutants[i], survival)
		}
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}

	fmt.Fprintf(report, "%d of %d mutants survive\n", survivors, len(mutants))
	return nil
}
