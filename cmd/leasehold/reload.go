package main

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
)

// reloader handles SIGHUP: it reads the log level again, and has the node read its files and the settings of its seal key.
// All other settings need a restart.
type reloader struct {
	file    string // the configuration file, or "" if there is none
	reread  func() (config.Config, error)
	running config.Config  // the settings that were read at the start
	level   *slog.LevelVar // the level of the log, which a reload sets
	manager *serviceManager
}

// run handles SIGHUP and watches the certificates until ctx ends.
func (r reloader) run(ctx context.Context, n *server.Node, log *slog.Logger, hangup <-chan os.Signal) {
	files := server.NewReloader(n)

	var watching sync.WaitGroup
	watching.Go(func() { files.Run(ctx) })
	defer watching.Wait()

	for {
		select {
		case <-ctx.Done():
			return
		case <-hangup:
		}

		r.manager.reload(func() {
			settingsErr := r.reloadSettings(log)
			files.Reload(ctx, settingsErr)
		})
	}
}

// reloadSettings applies the new log level, and warns of changed settings that need a restart.
func (r reloader) reloadSettings(log *slog.Logger) error {
	c, err := r.reread()
	if err != nil {
		log.Error("the settings were not reloaded", "err", err)
		return err
	}

	// Reading the settings has already refused a level that does not parse.
	was := r.level.Level()
	_ = r.level.UnmarshalText([]byte(c.LogLevel))
	log.Info("reloading", "log_level", c.LogLevel, "was", was)

	if changed := config.Changed(r.running, c); len(changed) > 0 {
		log.Warn("some changed settings only take effect after a restart: restart this node to use them",
			"settings", strings.Join(changed, ", "))
	}
	return nil
}
