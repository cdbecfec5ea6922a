package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease/charset"
)

// newLogger makes the logger of the settings. Its level can be changed.
func newLogger(c Config, w io.Writer) (*slog.Logger, *slog.LevelVar) {
	level := new(slog.LevelVar)
	_ = level.UnmarshalText([]byte(c.LogLevel)) // Validate has checked it
	options := &slog.HandlerOptions{Level: level}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(escaping{w}, options)), level
	}
	return slog.New(slog.NewTextHandler(w, options)), level
}

// escaping escapes characters in the JSON log that cannot be printed. The text log quotes them itself.
type escaping struct{ io.Writer }

// Write implements io.Writer. It receives whole lines.
func (w escaping) Write(lines []byte) (int, error) {
	if _, err := w.Writer.Write(charset.EscapeJSON(lines)); err != nil {
		return 0, err
	}
	return len(lines), nil
}

// reloader handles SIGHUP: it reads the log level, the seal keys and the certificates again, and reopens the audit
// files, which may have been moved away. All other settings need a restart.
type reloader struct {
	reread  func() (Config, error)
	running Config // as read at the start
	level   *slog.LevelVar
	manager *manager
}

// run handles SIGHUP and watches the certificates until ctx ends.
func (r reloader) run(ctx context.Context, n *node, hangup <-chan os.Signal) {
	asked := make(chan chan<- struct{})
	var wg sync.WaitGroup
	wg.Go(func() { n.certs.watch(ctx, n.log, asked) })
	defer wg.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangup:
		}
		r.manager.reload(func() { r.reload(ctx, n, asked) })
	}
}

// reload reads everything again, and returns when that is done.
func (r reloader) reload(ctx context.Context, n *node, asked chan<- chan<- struct{}) {
	c, err := r.reread()
	n.problems.Report(health.ReloadFailed, "settings", err)
	if err != nil {
		n.log.Error("the settings were not reloaded", "err", err)
	} else if was := r.level.Level(); r.level.UnmarshalText([]byte(c.LogLevel)) == nil {
		n.log.Info("reloading", "log_level", c.LogLevel, "was", was)
		if changed := changedSettings(r.running, c); len(changed) > 0 {
			n.log.Warn("some changed settings only take effect after a restart: restart this node to use them", "settings", strings.Join(changed, ", "))
		}
	}
	n.rereadKeys()
	if err := n.audit.Reopen(); err != nil {
		n.log.Error("an audit device could not be reopened", "err", err)
	} else if n.audit.Enabled() {
		n.log.Info("audit files were reopened")
	}
	done := make(chan struct{})
	select {
	case asked <- done:
		<-done
	case <-ctx.Done():
	}
}

// stopGrace limits an orderly stop: finish requests, transfer leadership, close the stores.
const stopGrace = 25 * time.Second

// serve runs a node until ctx ends, or until the node itself has a fatal error.
func serve(ctx context.Context, c Config, log *slog.Logger, reload reloader, stdout io.Writer) error {
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	defer signal.Stop(hangup)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	log = log.With("node", c.NodeID)
	relaxTimers()
	n, err := openNode(ctx, c, log, fail)
	if err != nil {
		return err
	}
	var beside sync.WaitGroup
	beside.Go(func() { reload.run(ctx, n, hangup) })
	beside.Go(func() { reload.manager.watch(ctx, n) })
	defer beside.Wait()
	if err := n.announce(ctx, stdout); err != nil {
		fail(err)
	}
	<-ctx.Done()
	cause := context.Cause(ctx)
	reload.manager.stop(cause.Error())
	signalled := errors.Is(cause, context.Canceled)
	if signalled {
		log.Info("stopping", "reason", cause)
	} else {
		log.Error("stopping", "reason", cause)
	}
	if errors.Is(cause, disk.ErrStalled) {
		return cause // exit at once: an orderly stop waits for the disk, and this node would stay the leader meanwhile
	}
	stopping, cancel := context.WithTimeout(context.Background(), stopGrace)
	defer cancel()
	if err := n.close(stopping); err != nil {
		log.Error("stopped with an error", "err", err)
		return err
	}
	log.Info("stopped")
	if signalled {
		return nil
	}
	return cause
}
