package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
)

func serverCommand() *cobra.Command {
	var from sources
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a node",
		Long: `Runs a node until it is told to stop. Settings come from a file (HCL, or JSON if its name ends in
.json), from environment variables (LEASEHOLD_ and the setting in capitals, with "__" for a dot)
and from flags; later ones override earlier ones. "leasehold validate FILE" checks a file.

With -dev it runs a single node in memory and prints its root token: for trying things out only.
Without -dev it needs Linux.`,
		Example: "  leasehold server -dev\n  leasehold server -config=/etc/leasehold/leasehold.hcl",
		Args:    kit.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runServer(cmd, &from) },
	}

	from.register(cmd)
	return cmd
}

// runServer reads the settings, opens the log, and runs a node until it stops.
func runServer(cmd *cobra.Command, from *sources) error {
	// A -dev server keeps its state in memory, and may run on any system.
	if system != "linux" && !from.dev {
		return errNodeNeedsLinux
	}

	loaded, err := from.load(cmd)
	if err != nil {
		notifyFailure(err)
		return errorForJournal(cmd.ErrOrStderr(), err)
	}
	running := loaded.Config

	out, err := openServerOutput(running, cmd.OutOrStdout(), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer out.close()
	for _, name := range loaded.Unknown {
		out.log.Warn("an environment variable is ignored, because it is not a setting", "name", name)
	}

	reload := reloader{
		file:    from.file,
		reread:  func() (config.Config, error) { return rereadSettings(cmd, from, running) },
		running: running,
		level:   out.level,
		manager: &serviceManager{log: out.log},
	}
	err = serve(cmd.Context(), running, out.log, reload, out)

	notifyFailure(err)
	return out.report(err)
}

// rereadSettings reads the settings of a running node again. It refuses those of another node or cluster, because a reload would apply
// their seal settings to this one.
func rereadSettings(cmd *cobra.Command, from *sources, running config.Config) (config.Config, error) {
	loaded, err := from.load(cmd)
	if err != nil {
		return config.Config{}, err
	}

	c := loaded.Config
	if c.NodeID != running.NodeID || c.ClusterName != running.ClusterName {
		return config.Config{}, fmt.Errorf("they are those of node %s of cluster %s, but this is node %s of cluster %s",
			c.NodeID, c.ClusterName, running.NodeID, running.ClusterName)
	}
	return c, nil
}

func validateCommand() *cobra.Command {
	var flagged string // the value of -config
	cmd := &cobra.Command{
		Use:   "validate [FILE]",
		Short: "Check a configuration file",
		Long: `Checks a configuration file together with the LEASEHOLD_ environment variables and the certificates
and keys that they name, and lists every error. If it passes, "leasehold server" accepts the same
configuration. Run it as the node's user, who must be able to read the files. Without a file,
it checks the variables alone, as a container has them.`,
		Example: "  leasehold validate /etc/leasehold/leasehold.hcl",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			if flagged != "" {
				return kit.Usagef("Name the configuration file once: as an argument, or with -config.")
			}
			_, err := kit.OneArg(`name one configuration file, as in "leasehold validate leasehold.hcl".`).First(args)
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if flagged != "" {
				args = []string{flagged}
			}

			// The systemd unit runs this command before a start and before a reload, so the error may go to the journal.
			return errorForJournal(cmd.ErrOrStderr(), validate(cmd, args))
		},
	}

	cmd.Flags().StringVar(&flagged, "config", "", "configuration file, instead of FILE")
	return cmd
}

// validate checks the settings from the file in args, if there is one, and from the environment. It also checks the files that they name.
func validate(cmd *cobra.Command, args []string) error {
	file := ""
	checked := "The environment"
	if len(args) > 0 {
		file = args[0]
		checked = file
	}

	loaded, err := config.Load(config.Default(), file, os.Environ(), nil)
	if err != nil && file == "" {
		return fmt.Errorf("%w\n\nOnly the LEASEHOLD_ variables were checked. Try: leasehold validate FILE", err)
	}
	if err != nil {
		return err
	}

	for _, name := range loaded.Unknown {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+name+" is not a setting")
	}

	if err := loaded.Report(server.CheckFiles(loaded.Config)); err != nil {
		return err
	}

	// A source of the seal key that cannot be used is only a warning here. If neither a source nor the key file can work, the check above
	// has failed.
	unusable, _ := loaded.Config.Seal.CheckFiles()
	for _, f := range unusable {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: seal.%s cannot be used: %v\n", f.Setting, f.Err)
	}

	fmt.Fprintf(cmd.OutOrStdout(), "Success! %s is a valid configuration.\n", checked)
	return nil
}
