package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/credfile"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// defaultOverlap outlasts the connections of common pools: half an hour in HikariCP and sqlx, and an hour in pgx and psycopg.
const defaultOverlap = 70 * time.Minute

// fileRunner is the holding of "run -file". Its Keeper hands each credential over to the files, and the command goes on running.
type fileRunner struct {
	*runner
	files []*credfile.File // in the order of flags.templates

	// mu guards the files and the fields below, which the Keeper's goroutines use.
	mu      sync.Mutex
	running *client.Keeper // nil until take has returned
	closed  bool           // the files are gone for good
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

	// A file that somebody has overwritten would have each attempt create a credential and drop it again.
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
			if _, refused := errors.AsType[*client.Error](err); refused && !temporary(err) && !isOutage(err) {
				f.removeIfEnded()
			}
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

	f.chooseOverlap(life)
	return f.overlap, nil
}

// checkFirst returns an error if the first credential shows that the flags cannot be obeyed.
func (f *fileRunner) checkFirst(first *client.Secret, life time.Duration) error {
	wanted := f.flags.overlap.Duration()
	switch {
	// A second holder of a lock is what a lock prevents, and a command must not outlive its lock.
	case first.MountType == "lock":
		return kit.Usagef(`-file cannot be used with a lock. Use "leasehold lock".`)

	case isStaticPassword(first) && wanted != 0:
		return kit.Usagef("-overlap cannot be used with a static role. Set the overlap of the role instead.")

	case wanted > life/2:
		err := fmt.Errorf("the credential can live for %s, which allows an overlap of %s at most", kit.FormatDuration(life),
			kit.FormatDuration(life/2))
		return kit.Local(err, "planning an overlap of "+kit.FormatDuration(wanted),
			"a shorter -overlap, or a higher maximum TTL for the role and for the token.")
	}
	return nil
}

// fill writes the files, and reports whether their content has changed.
func (f *fileRunner) fill(secret *client.Secret) (changed bool, err error) {
	fields, _ := fieldsOf(secret)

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

// chooseOverlap sets the overlap for a credential with the given life, and says so if that is less than the command may count on.
func (f *fileRunner) chooseOverlap(life time.Duration) {
	wanted := f.flags.overlap.Duration()
	if wanted == 0 {
		wanted = defaultOverlap
	}

	overlap := min(wanted, life/2)
	if life != 0 && overlap < wanted && overlap != f.overlap {
		fmt.Fprintf(f.out.Stderr, "Note: the credential can live for %s, so the overlap is %s. A connection must not be kept for longer.\n",
			kit.FormatDuration(life), kit.FormatDuration(overlap))
	}
	f.overlap = overlap
}

// execute runs the command until it ends. Without one, it waits for a signal.
func (f *fileRunner) execute() (code int, gone bool) {
	// A Keeper that ends has no credential any more, even if -on-lost lets the command go on.
	go func() {
		<-f.keeper.Done()
		f.close()
	}()

	if f.program != "" {
		return f.runner.execute()
	}

	// From now on the Keeper renews the token.
	f.dropToken()
	return f.awaitEnd(), true
}

// release removes the files, and then revokes the lease.
func (f *fileRunner) release() bool {
	f.close()
	return f.runner.release()
}

// removeIfEnded removes the files if their credential has ended. It is called when a login was refused, so that no other will follow soon.
func (f *fileRunner) removeIfEnded() {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.running != nil && !f.closed && f.running.Remaining() == 0 && f.remove() {
		fmt.Fprintf(f.out.Stderr, "%s Removed %s: the credential has ended, and the login is refused. \"run\" keeps trying.\n",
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
