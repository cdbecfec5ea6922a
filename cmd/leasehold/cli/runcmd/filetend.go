package runcmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

const (
	// tendInterval is how often "run" looks at its files. That sends no request.
	tendInterval = time.Second
	// reportedGap is the number of such looks without a valid credential at which that is printed. A replacement takes less time.
	reportedGap = 3
)

// tend removes the files if their credential has ended and no other will follow soon. While it is valid, it writes those that are missing.
func (f *fileRunner) tend() {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case f.closed:
	case f.keeper.Remaining() > 0:
		if changed, err := f.fill(f.inFiles.Load()); err != nil {
			f.reportFailure(explained(err))
		} else if changed {
			fmt.Fprintf(f.out.Stderr, "Note: something has removed a file, so %s was written again.\n", f.paths())
		}

	case f.refused && f.remove():
		fmt.Fprintf(f.out.Stderr, "%s Removed %s: its lease or token has ended, and the login is refused. \"run\" keeps trying.\n",
			f.out.Paint(f.out.Stderr, kit.Yellow, "WARNING!"), f.paths())

	// A static password does not end with the token.
	case !f.refused && !isStaticPassword(f.inFiles.Load()):
		if f.gap++; f.gap == reportedGap {
			fmt.Fprintf(f.out.Stderr, "%s The credential in %s has ended, and there is no other yet.\n",
				f.out.Paint(f.out.Stderr, kit.Yellow, "WARNING!"), f.paths())
		}
	}
}

// close removes the files and gives their paths up. It may be called more than once.
func (f *fileRunner) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	f.closed = true

	// The file of a sidecar that was killed still serves its program, so a start that fails leaves it alone.
	if f.inFiles.Load() != nil {
		f.remove()
	}
	for _, file := range f.files {
		file.Close()
	}
}

// remove deletes the files, and reports whether there was any.
func (f *fileRunner) remove() (removedAny bool) {
	for _, file := range f.files {
		removed, err := file.Remove()
		if err != nil {
			f.reportFailure(fmt.Errorf("%s was not removed: %w", file.Path(), err))
		}
		removedAny = removedAny || (removed && err == nil)
	}
	return removedAny
}

// paths lists the files for a message.
func (f *fileRunner) paths() string {
	var paths []string
	for _, file := range f.files {
		paths = append(paths, file.Path())
	}
	return strings.Join(paths, ", ")
}
