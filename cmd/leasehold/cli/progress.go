package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
)

// The width and the update interval of a progress line.
const (
	barWidth     = 24 // characters
	drawInterval = 100 * time.Millisecond
	// jobInterval is how often a waiting command polls its job.
	jobInterval = 500 * time.Millisecond
)

// lastLook is how long an interrupted command looks for its job. Only tests change it.
var lastLook = 2 * time.Second

// progress is a line on the terminal that shows the progress of long work. If standard error is not a terminal,
// nothing is printed. It is not safe for concurrent use.
type progress struct {
	to    io.Writer
	shown bool
	drawn time.Time // time of the last update
	line  string    // the latest text, printed or not

	began     time.Time // of the job, as this process saw it, and how many leases were done then
	beganDone int
}

// progress starts a progress line; end finishes it.
func (out *output) progress() *progress {
	return &progress{to: out.stderr, shown: out.pretty(out.stderr)}
}

// show updates the progress. A total of 0 means that it is unknown; then there is no bar.
func (p *progress) show(done, total int64, format string, args ...any) {
	if !p.shown {
		return
	}
	p.line = fmt.Sprintf(format, args...)
	if total > 0 {
		part := min(max(done, 0), total)
		full := int(part * barWidth / total)
		p.line = fmt.Sprintf("[%s%s] %3d%%  %s", strings.Repeat("#", full), strings.Repeat("-", barWidth-full), part*100/total, p.line)
	}
	if now := time.Now(); now.Sub(p.drawn) >= drawInterval {
		p.drawn = now
		p.draw()
	}
}

func (p *progress) draw() { fmt.Fprintf(p.to, "\r%s\x1b[K", p.line) }

// end leaves the last text on the screen.
func (p *progress) end() {
	if p.shown && p.line != "" {
		p.draw()
		fmt.Fprintln(p.to)
	}
}

func (p *progress) job(j *client.Job) {
	now := time.Now()
	if p.began.IsZero() {
		p.began, p.beganDone = now, j.Done
	}
	p.show(int64(j.Done), int64(j.Total), "%s: %d found, %d done, %d failed and being retried%s", j.State, j.Total, j.Done, j.Failed,
		describePace(j, j.Done-p.beganDone, now.Sub(p.began)))
}

// describePace returns the rate of a job of which done leases went in a time, and how long it will take if that goes on.
func describePace(j *client.Job, done int, in time.Duration) string {
	switch {
	case j.State == client.JobFinished:
		return ""
	case j.Paused:
		return ", paused"
	case done <= 0 || in < time.Second:
		return ""
	}
	rate := float64(done) / in.Seconds()
	text := fmt.Sprintf(", %.0f/s", rate)
	if rate < 10 {
		text = fmt.Sprintf(", %.1f/s", rate)
	}
	if j.State == client.JobRevoking && j.Left > 0 {
		text += fmt.Sprintf(", about %s left", roundDuration(time.Duration(float64(j.Left)/rate*float64(time.Second))))
	}
	return text
}

// following calls do, which waits for a revocation, and meanwhile shows the progress of the newest job with this
// selector. There may be no such job, because a small revocation is finished at once. After an interrupt it says that the job goes on.
func following(ctx context.Context, c *client.Client, out *output, selector string, do func() error) error {
	err := showingJob(ctx, c, out, selector, do)
	if !errors.Is(err, context.Canceled) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastLook)
	defer cancel()
	if j, _ := openJob(ctx, c, selector); j != nil {
		fmt.Fprintf(out.stderr, "The revocation continues as job %s.\n", j.ID)
		printJobControls(out, j.ID)
	} else {
		fmt.Fprintln(out.stderr, `If the revocation has started, it continues: "leasehold lease jobs" lists it, and -pause ID pauses it.`)
	}
	return err
}

// openJob returns the newest job with this selector that has not finished, or nil.
func openJob(ctx context.Context, c *client.Client, selector string) (*client.Job, error) {
	jobs, err := c.WithWrapTTL(0).Jobs(ctx)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs.Data.Jobs {
		if j.Selector == selector && j.State != client.JobFinished {
			return &j, nil
		}
	}
	return nil, nil
}

// showingJob calls do, and meanwhile shows the progress of a job at a terminal.
func showingJob(ctx context.Context, c *client.Client, out *output, selector string, do func() error) error {
	p := out.progress()
	if !p.shown {
		return do()
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(jobInterval):
			}
			j, err := openJob(ctx, c, selector)
			if err != nil {
				return
			}
			if j != nil {
				p.job(j)
			}
		}
	}()
	err := do()
	cancel()
	<-done
	p.end()
	return err
}

// counted counts the bytes that pass through it.
type counted struct {
	reader io.Reader
	writer io.Writer
	bytes  int64
	moved  func(bytes int64) // is called with the sum so far
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.reader.Read(b)
	c.count(n)
	return n, err
}

func (c *counted) Write(b []byte) (int, error) {
	n, err := c.writer.Write(b)
	c.count(n)
	return n, err
}

func (c *counted) count(n int) {
	c.bytes += int64(n)
	c.moved(c.bytes)
}

func size(bytes int64) string {
	for unit, name := range []string{"B", "KiB", "MiB", "GiB"} {
		if part := float64(bytes) / float64(int64(1)<<(10*unit)); part < 1024 || name == "GiB" {
			return strconv.FormatFloat(part, 'f', min(unit, 1), 64) + " " + name
		}
	}
	return ""
}

// thousands formats a count with separators.
func thousands(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
