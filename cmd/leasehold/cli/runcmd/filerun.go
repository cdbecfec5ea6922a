package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/credfile"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

// repeatNotesAfter is the least time after which a failure is printed again.
const repeatNotesAfter = time.Hour

// fileRunner is the holding of "run -file". Its Keeper hands each credential over to the files, and the command goes on running.
type fileRunner struct {
	*runner
	files []*credfile.File // in the order of flags.templates

	// mu guards the files and the fields below, which the Keeper's goroutines use.
	mu        sync.Mutex
	running   *client.Keeper // nil until take has returned
	closed    bool           // the files are gone for good
	refused   bool           // the last login was refused, and no credential has come since
	overlap   time.Duration  // the overlap that was returned for the last credential
	outage    outage
	gap       int       // how often tend has found no valid credential since the last one
	forgotten time.Time // when the failures that were printed were last forgotten
}

// newFileRunner claims the files, so that a path that cannot be used is refused before there is a lease. The caller must call close.
func newFileRunner(r *runner) (*fileRunner, error) {
	f := &fileRunner{runner: r, forgotten: time.Now()}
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
	f.gap = 0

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

	// A failure that returns is printed again, but not with each of many short-lived credentials.
	if time.Since(f.forgotten) > repeatNotesAfter {
		f.forgotten = time.Now()
		f.reported.Clear()
	}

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

// isStaticPassword reports whether a response is the password of a static role.
func isStaticPassword(secret *client.Secret) bool {
	return secret.LeaseID == "" && secret.Data["last_vault_rotation"] != nil
}
