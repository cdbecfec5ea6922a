package runcmd

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

// fileFlags are the flags with which "run" keeps a credential in files.
type fileFlags struct {
	files      []string    // the values of -file, as PATH=@TEMPLATE
	modeText   string      // the value of -file-mode
	signalName string      // the value of -signal
	overlap    kit.Seconds // 0 for the default

	// These follow from the flags above.
	templates []fileTemplate
	mode      fs.FileMode
	signal    os.Signal // nil if the command is not told of a change
}

// register adds the flags to cmd.
func (f *fileFlags) register(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringArrayVar(&f.files, "file", nil, "PATH=@TEMPLATE: keep this file current, with each {{FIELD}} filled in; may be repeated")
	set.StringVar(&f.modeText, "file-mode", "0600", "permissions of the files, in octal")
	set.Var(&f.overlap, "overlap", "how long the old credential stays valid after a file has changed; 70m, or 2/5 of the maximum TTL")
	set.StringVar(&f.signalName, "signal", "", "`name` of a signal, such as HUP, that the command gets when a file has changed")
}

// read checks the flags, and reads the templates.
func (f *fileFlags) read(cmd *cobra.Command, hasCommand bool) error {
	if err := f.checkCombination(cmd, hasCommand); err != nil || len(f.files) == 0 {
		return err
	}

	// The file is read before it is replaced, to see that it is still the one that was written.
	mode, err := strconv.ParseUint(f.modeText, 8, 9)
	if err != nil || mode&0o400 == 0 {
		return kit.Usagef("Invalid -file-mode: %s. Give permissions in octal that let the owner read, such as 0640.", kit.Quote(f.modeText))
	}
	f.mode = fs.FileMode(mode)

	if f.signalName != "" {
		if f.signal, err = supervise.ParseSignal(f.signalName); err != nil {
			return kit.Usagef("Invalid -signal: %v.", err)
		}
	}

	seen := map[string]bool{}
	for _, pair := range f.files {
		path, name, _ := strings.Cut(pair, "=@")
		switch {
		case path == "" || name == "" || os.IsPathSeparator(path[len(path)-1]):
			return kit.Usagef("The -file %s is not of the form PATH=@TEMPLATE, with the names of two files.", kit.Quote(pair))
		case seen[filepath.Clean(path)]:
			return kit.Usagef("The -file %s is given twice.", kit.Quote(path))
		}
		seen[filepath.Clean(path)] = true

		template, err := readTemplate(path, name)
		if err != nil {
			return err
		}
		f.templates = append(f.templates, template)
	}
	return nil
}

// checkCombination returns an error for a flag that would have no effect, or the wrong one, with -file or without it.
func (f *fileFlags) checkCombination(cmd *cobra.Command, hasCommand bool) error {
	given := cmd.Flags().Changed
	if len(f.files) == 0 {
		for _, name := range []string{"file-mode", "overlap", "signal"} {
			if given(name) {
				return kit.Usagef("-%s needs -file.", name)
			}
		}
		return nil
	}

	for _, name := range []string{"env", "env-url", "prefix"} {
		if given(name) {
			return kit.Usagef("-%s cannot be used with -file, which keeps the credential out of the environment.", name)
		}
	}

	restart, _ := cmd.Flags().GetBool("restart")
	switch {
	case restart:
		return kit.Usagef("-restart cannot be used with -file, which never stops the command. For one that must reload, use -signal.")
	case given("overlap") && f.overlap == 0:
		return kit.Usagef("Invalid -overlap: it must be more than 0.")
	case given("signal") && !hasCommand:
		return kit.Usagef("-signal needs a command, after a bare --.")
	}
	return nil
}
