package main

import (
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"
)

const devRootTokenID, devListenAddress = "dev_root_token_id", "dev_listen_address"

// sources are the flags that name the sources of a node's settings, and those that are settings themselves.
type sources struct {
	file    string
	dev     bool
	flagged map[string]*string // by key
}

func (s *sources) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.file, "config", "", "configuration file")
	f.BoolVar(&s.dev, "dev", false, "run a single in-memory node, for trying things out")
	s.flagged = map[string]*string{
		devListenAddress: f.String(flagName(devListenAddress), "", "address of the -dev server (VAULT_DEV_LISTEN_ADDRESS; default 127.0.0.1:8200)"),
		devRootTokenID:   f.String(flagName(devRootTokenID), "", "root token of the -dev server (VAULT_DEV_ROOT_TOKEN_ID; default random)"),
	}
	for _, set := range settings {
		s.flagged[set.key] = f.String(flagName(set.key), "", set.help)
		if _, ok := set.into(new(Config)).(*bool); ok {
			f.Lookup(flagName(set.key)).NoOptDefVal = "true"
		}
	}
	// The help omits the global flags, because they describe how to reach a server, and these commands reach none.
	usage := regexp.MustCompile(`(?s)\{\{if \.HasAvailableInheritedFlags\}\}.*?\{\{end\}\}`)
	cmd.SetUsageTemplate(usage.ReplaceAllString(cmd.UsageTemplate(), ""))
}

// load reads all sources. The error lists the faults and their remedies.
func (s *sources) load(cmd *cobra.Command) (*loader, error) {
	given, err := s.given(cmd)
	if err != nil {
		return nil, err
	}
	l, err := loadConfig(s.base(), s.file, os.Environ(), given)
	if err != nil && s.file == "" && !s.dev {
		err = fmt.Errorf("%w\n\nTry: -config=FILE with the settings of this node, or -dev to try things out", err)
	}
	return l, err
}

// base returns the defaults, which the sources change.
func (s *sources) base() Config {
	if s.dev {
		return devConfig()
	}
	return defaultConfig()
}

// given returns the settings that were set as flags.
func (s *sources) given(cmd *cobra.Command) (map[string]string, error) {
	var wrong error
	for _, name := range []string{"address", "token", "namespace"} {
		if cmd.Flags().Changed(name) {
			wrong = fmt.Errorf("-%s is for client commands; to set where a server listens, use -%s", name, flagName("listener.address"))
		}
	}
	given := make(map[string]string)
	for key, value := range s.flagged {
		if cmd.Flags().Changed(flagName(key)) {
			given[key] = *value
		}
	}
	for _, key := range []string{devListenAddress, devRootTokenID} {
		if _, ok := given[key]; ok && !s.dev {
			wrong = fmt.Errorf("-%s is for the -dev server: add -dev, or leave it out", flagName(key))
		}
	}
	return given, wrong
}
