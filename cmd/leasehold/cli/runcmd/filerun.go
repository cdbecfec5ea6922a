package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/credfile"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

// tendInterval is how often "run" looks at its files. That sends no request.
const tendInterval = time.Second

// fileRunner is the holding of "run -file". Its Keeper hands each credential over to the files, and the command goes on running.
type fileRunner struct {
	*runner
	files []*credfile.File // in the order of flags.templates

	// mu guards the files and the fields below, which the Keeper's goroutines use.
	mu      sync.Mutex
	running *client.Keeper // nil until take has returned
	closed  bool           // the files are gone for good
	refused bool           // the last login was refused, and no credential has come since
	overlap time.Duration  // the overlap that was returned for the last credential
	outage  outage
}

// newFileRunner claims the files, so that a path that cannot be used is refused before there is a lease. The caller must call close.
func newFileRunner(r *runner) (*fileRunner, error) {
	f := &fileRunner{runner: r}
	r.refilled = make(chan struct{}, 1)

	for _, template := range r.flags.templates {
		file, err := credfile.Claim(template.path, r.flags.mode)
		if err != nil {
			f.close()
			return nil, fileFailure(template.path, err)
		}
		f.files = append(f.files, file)
	}
	return f, nil
}

// fileFailure returns the failure for a path that cannot be used.
func fileFailure(path string, err error) error {
	try := "a path in a directory that exists, and that this user may write to."
	switch {
	case errors.Is(err, credfile.ErrHeld):
		try = `another path, or stop that "run" first.`
	case errors.Is(err, credfile.ErrForeign):
		try = "another path, or move what is there away."
	}

	// The path in the error is that of a hidden file, which the user has not named.
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err
	}
	return kit.Local(err, "writing "+path, try)
}

// take starts a Keeper, and returns when the files have the first credential.
func (f *fileRunner) take(ctx context.Context, c *client.Client) error {
	config := f.keeperConfig()
	config.NoReplace = false
	config.Handover = f.handOver
	config.OnError = f.report

	// A file that cannot be replaced would have each attempt create a credential and drop it again.
	fetch := config.Fetch
	config.Fetch = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
		if err := f.checkFiles(); err != nil {
			return nil, err
		}
		return fetch(ctx, c)
	}

	if login := config.Login; login != nil {
		config.Login = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			token, err := login(ctx, c)
			_, responded := errors.AsType[*client.Error](err)

			f.mu.Lock()
			defer f.mu.Unlock()
			f.refused = responded && !temporary(err) && !isOutage(err)
			return token, err
		}
	}

	err := f.keep(ctx, c, config)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.running = f.keeper
	return err
}

// checkFiles returns an error if a file can no longer be replaced.
func (f *fileRunner) checkFiles() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	// Reading a static role creates nothing.
	if current := f.inFiles.Load(); current != nil && isStaticPassword(current) {
		return nil
	}

	for _, file := range f.files {
		if err := file.Check(); err != nil {
			return fileFailure(file.Path(), err)
		}
	}
	return nil
}

// handOver implements client.KeeperConfig.Handover: it writes a credential to the files.
func (f *fileRunner) handOver(next *client.Secret, life time.Duration) (time.Duration, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return 0, errors.New(`the next credential is not needed, because "run" is ending`)
	}

	isFirst := f.inFiles.Load() == nil
	if isFirst {
		if err := f.checkFirst(next, life); err != nil {
			return 0, err
		}
	}

	changed, err := f.fill(next)
	if err != nil {
		return 0, err
	}

	if changed && !isFirst {
		f.announce(next)
	}
	f.inFiles.Store(next)
	f.outage = outage{}
	f.refused = false

	f.chooseOverlap(life)
	return f.overlap, nil
}

// fill writes the files, and reports whether their content has changed.
func (f *fileRunner) fill(secret *client.Secret) (changed bool, err error) {
	fields, _ := fieldsOf(secret)
	if isStaticPassword(secret) && fields["password"] == "" {
		return false, kit.Local(errors.New("the static role has no password yet"), f.flags.doing, "write its password, or rotate it.")
	}

	var texts [][]byte
	for _, template := range f.flags.templates {
		text, err := template.fill(fields)
		if err != nil {
			return false, err
		}
		texts = append(texts, text)
	}

	if changed, err = credfile.Replace(f.files, texts); err != nil {
		return false, kit.Local(err, "writing the credential", "")
	}
	return changed, nil
}

// announce tells the log and the command that the files have changed.
func (f *fileRunner) announce(next *client.Secret) {
	fmt.Fprintf(f.out.Stderr, "Wrote a new credential to %s: %s.\n", f.paths(), nameOf(next))

	// The failures that follow are printed again, even if their reasons are the same.
	f.reported.Clear()

	select {
	case f.refilled <- struct{}{}:
	default:
	}
}

// execute runs the command until it ends. Without one, it waits for a signal.
func (f *fileRunner) execute() (code int, gone bool) {
	go func() {
		// A Keeper that ends has no credential any more, even if -on-lost lets the command go on.
		defer f.close()
		for {
			select {
			case <-f.keeper.Done():
				return
			case <-time.After(tendInterval):
				f.tend()
			}
		}
	}()

	if f.program != "" {
		return f.runner.execute()
	}

	// From now on the Keeper renews the token.
	f.dropToken()

	// SIGHUP means that the terminal is gone. Without one it is a habitual request to reload, and the service still needs its file.
	atTerminal := kit.IsTerminal(f.in.Stdin)
	return f.awaitEnd(func(s os.Signal) bool { return supervise.AsksToEnd(s) || (atTerminal && s == syscall.SIGHUP) }), true
}

// release removes the files, and then revokes the lease.
func (f *fileRunner) release() bool {
	f.close()
	return f.runner.release()
}

// tend removes the files if their credential has ended and no other will follow soon. While it is valid, it writes those that are missing.
func (f *fileRunner) tend() {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case f.closed:
	case f.keeper.Remaining() > 0:
		if changed, err := f.fill(f.inFiles.Load()); err != nil {
			f.reportFailure(err)
		} else if changed {
			fmt.Fprintf(f.out.Stderr, "Note: something has removed a file, so %s was written again.\n", f.paths())
		}

	case f.refused && f.remove():
		fmt.Fprintf(f.out.Stderr, "%s Removed %s: its lease or token has ended, and the login is refused. \"run\" keeps trying.\n",
			f.out.Paint(f.out.Stderr, kit.Yellow, "WARNING!"), f.paths())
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

// isStaticPassword reports whether a response is the password of a static role.
func isStaticPassword(secret *client.Secret) bool {
	return secret.LeaseID == "" && secret.Data["last_vault_rotation"] != nil
}
