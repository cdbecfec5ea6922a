package main

import (
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/server/config"
)

// sources are the flags that name the sources of a node's settings, and those that are settings themselves.
type sources struct {
	file    string             // the value of -config; empty if there is no file
	dev     bool               // the value of -dev
	flagged map[string]*string // the values of the flags that are settings, by the key of the setting
}

// register adds -config, -dev and a flag for each setting to cmd.
func (s *sources) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.file, "config", "", "configuration file")
	f.BoolVar(&s.dev, "dev", false, "run a single in-memory node, for trying things out")

	s.flagged = map[string]*string{
		config.DevListenAddress: f.String(config.FlagName(config.DevListenAddress), "",
			"address of the -dev server (VAULT_DEV_LISTEN_ADDRESS; default 127.0.0.1:8200)"),
		config.DevRootTokenID: f.String(config.FlagName(config.DevRootTokenID), "",
			"root token of the -dev server (VAULT_DEV_ROOT_TOKEN_ID; default random)"),
	}

	// All settings are taken as text, which package config parses. A boolean one may be given without a value.
	for _, set := range config.Settings {
		s.flagged[set.Key] = f.String(config.FlagName(set.Key), "", set.Help)
		kit.InsteadOfEmpty(f, config.FlagName(set.Key), "To turn the setting off, leave it out of the file and the environment too.")
		if _, ok := set.Field(new(config.Config)).(*bool); ok {
			f.Lookup(config.FlagName(set.Key)).NoOptDefVal = "true"
		}
	}

	// The help omits the global flags, because they describe how to reach a server, and these commands reach none.
	usage := regexp.MustCompile(`(?s)\{\{if \.HasAvailableInheritedFlags\}\}.*?\{\{end\}\}`)
	cmd.SetUsageTemplate(usage.ReplaceAllString(cmd.UsageTemplate(), ""))
}

// load reads all sources. The error lists the faults and how to fix them.
func (s *sources) load(cmd *cobra.Command) (*config.Loader, error) {
	given, err := s.given(cmd)
	if err != nil {
		return nil, err
	}

	l, err := config.Load(s.base(), s.file, os.Environ(), given)
	if err != nil && s.file == "" && !s.dev {
		err = fmt.Errorf("%w\n\nTry: -config=FILE with the settings of this node, or -dev to try things out", err)
	}
	return l, err
}

// base returns the defaults, which the sources change.
func (s *sources) base() config.Config {
	if s.dev {
		return config.Dev()
	}
	return config.Default()
}

// given returns the values of the settings that were set as flags, by key. It returns an error if a flag does not apply to this server.
func (s *sources) given(cmd *cobra.Command) (map[string]string, error) {
	// These global flags are for reaching a server. They are refused, so that -address is not mistaken for the address to listen on.
	var err error
	for _, name := range []string{"address", "token", "namespace"} {
		if cmd.Flags().Changed(name) {
			err = fmt.Errorf("-%s is for client commands; to set where a server listens, use -%s",
				name, config.FlagName("listener.address"))
		}
	}

	given := make(map[string]string)
	for key, value := range s.flagged {
		if cmd.Flags().Changed(config.FlagName(key)) {
			given[key] = *value
		}
	}

	for _, key := range []string{config.DevListenAddress, config.DevRootTokenID} {
		if _, ok := given[key]; ok && !s.dev {
			err = fmt.Errorf("-%s is for the -dev server: add -dev, or leave it out", config.FlagName(key))
		}
	}
	return given, err
}
