package features

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// result is what a job has measured. If it has an error, its figures do not count.
type result struct {
	job        job
	contenders []*contender
	err        error
}

// row is a line of a table.
type row struct {
	name, other  string    // the job, and what Leasehold is compared with
	ours, theirs []float64 // the figure of each round, in seconds; theirs is nil if Leasehold is alone
	failed       bool
}

func (r result) cpuRow() row  { return r.row(func(c *contender) []float64 { return c.cpu }) }
func (r result) waitRow() row { return r.row(func(c *contender) []float64 { return c.waits }) }

func (r result) row(figures func(*contender) []float64) row {
	if r.err != nil {
		return row{name: r.job.name, failed: true}
	}

	line := row{name: r.job.name, ours: figures(r.contenders[0])}
	if len(r.contenders) > 1 {
		line.other, line.theirs = r.contenders[1].name, figures(r.contenders[1])
	}
	return line
}

// printTables prints the CPU times, and then the waits of the jobs that ask for it.
func printTables(w io.Writer, results []result) {
	var cpu, waits []row
	for _, r := range results {
		cpu = append(cpu, r.cpuRow())
		if r.job.waited {
			waits = append(waits, r.waitRow())
		}
	}

	fmt.Fprintln(w, `The CPU time is that of the three nodes, less what they use idle. For "client" and "command", it is the caller's.`)
	printTable(w, "CPU time of", cpu)
	if len(waits) > 0 {
		printTable(w, "the wait for", waits)
	}
}

// printTable prints failures first, then the ratios from the worst to the best, and then the other rows in the order of their jobs.
func printTable(w io.Writer, title string, rows []row) {
	slices.SortStableFunc(rows, func(a, b row) int {
		switch {
		case a.failed == b.failed:
			return cmp.Compare(b.ratio(), a.ratio())
		case a.failed:
			return -1
		}
		return 1
	})

	fmt.Fprintf(w, "\n| %s | Leasehold | compared with | its figure | ratio | in single rounds |\n|---|---|---|---|---|---|\n", title)
	for _, r := range rows {
		fmt.Fprintln(w, r)
	}
}

// ratio divides the means, since a median would leave out the rounds with a garbage collection. It is 0 if there is no ratio.
func (r row) ratio() float64 {
	if mean(r.ours) <= 0 || mean(r.theirs) <= 0 {
		return 0
	}
	return mean(r.ours) / mean(r.theirs)
}

func (r row) String() string {
	switch {
	case r.failed:
		return fmt.Sprintf("| %s | **failed** | | | | |", r.name)
	case r.theirs == nil:
		return fmt.Sprintf("| %s | %s | | | | |", r.name, seconds(mean(r.ours)))
	case r.ratio() == 0:
		return fmt.Sprintf("| %s | %s | %s | %s | | |", r.name, seconds(mean(r.ours)), r.other, seconds(mean(r.theirs)))
	}

	each := measure.Ratios(r.ours, r.theirs)
	return fmt.Sprintf("| %s | %s | %s | %s | %.2f | %.2f to %.2f |",
		r.name, seconds(mean(r.ours)), r.other, seconds(mean(r.theirs)), r.ratio(), slices.Min(each), slices.Max(each))
}

// mean returns 0 if there are no values.
func mean(values []float64) (sum float64) {
	for _, value := range values {
		sum += value / float64(len(values))
	}
	return sum
}

// seconds writes a time with two or three digits. One that is not positive was lost in the variation of what idle nodes use.
func seconds(s float64) string {
	value, unit := s*1e6, "µs"
	switch {
	case s <= 0:
		return "too few calls"
	case s >= 1:
		value, unit = s, "s"
	case s >= 1e-3:
		value, unit = s*1e3, "ms"
	}

	if value < 10 {
		return fmt.Sprintf("%.1f %s", value, unit)
	}
	return fmt.Sprintf("%.0f %s", value, unit)
}
