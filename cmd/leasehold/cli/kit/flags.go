package kit

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/spelling"
)

// LongFlags gives each long flag with one dash the two dashes that the parser needs. It reads the line as the parser
// does, down the tree of commands, past the values of flags, up to a bare "--", so that it does not change values
// that look like flags.
func LongFlags(root *cobra.Command, args []string) []string {
	root.InitDefaultHelpFlag()
	root.InitDefaultVersionFlag()

	cmd, positional := root, false
	out := make([]string, 0, len(args))
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return append(out, args[i:]...)
		}

		// A word that is not a flag names a subcommand, unless an argument has come before it. The flags that follow are those of that
		// subcommand.
		if len(arg) < 2 || arg[0] != '-' {
			if next := Subcommand(cmd, arg); next != nil && !positional {
				cmd = next
				cmd.InitDefaultHelpFlag()
			} else {
				positional = true
			}
			out = append(out, arg)
			continue
		}

		name, _, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		known, takesValue := lookupFlag(cmd, name)
		if isLong(cmd, arg, name, known) {
			arg = "-" + arg
		}
		out = append(out, arg)

		// The value of a flag is copied as it is, even if it begins with a dash.
		if takesValue && !hasValue && i+1 < len(args) {
			i++
			out = append(out, args[i])
		}
	}
	return out
}

// isLong reports whether arg is a long flag with one dash. An unknown flag counts as long if it begins with a lower-case letter and cannot
// be a group of short ones, so that the error message shows its full name.
func isLong(cmd *cobra.Command, arg, name string, known bool) bool {
	if strings.HasPrefix(arg, "--") || len(name) < 2 {
		return false
	}
	if known {
		return true
	}

	// ShorthandLookup panics on a character of more than one byte, so the comparison with 'z' comes first.
	for _, letter := range name {
		if letter > 'z' || cmd.Flags().ShorthandLookup(string(letter)) == nil {
			return name[0] >= 'a' && name[0] <= 'z'
		}
	}
	return false
}

// FirstArgument returns the last command that args name, and the first argument after it, "" if there is none. Like LongFlags, it skips the
// values of flags and stops at a bare "--".
func FirstArgument(root *cobra.Command, args []string) (*cobra.Command, string) {
	cmd := root
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		arg := args[i]
		if len(arg) < 2 || arg[0] != '-' {
			next := Subcommand(cmd, arg)
			if next == nil {
				return cmd, arg
			}
			cmd = next
			continue
		}

		name, _, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if _, takesValue := lookupFlag(cmd, name); takesValue && !hasValue {
			i++
		}
	}
	return cmd, ""
}

// Subcommand returns the child of cmd with this name or alias, or nil.
func Subcommand(cmd *cobra.Command, name string) *cobra.Command {
	for _, c := range cmd.Commands() {
		if c.Name() == name || c.HasAlias(name) {
			return c
		}
	}
	return nil
}

// lookupFlag reports whether cmd has a flag of this name, and whether the next argument is its value.
func lookupFlag(cmd *cobra.Command, name string) (known, takesValue bool) {
	flag := cmd.Flags().Lookup(name)
	if len(name) == 1 {
		flag = cmd.Flags().ShorthandLookup(name)
	}
	if flag == nil {
		flag = cmd.Root().PersistentFlags().Lookup(name)
	}

	// A flag that has a value for when none is given, as a boolean has, does not take the next argument.
	return flag != nil, flag != nil && flag.NoOptDefVal == ""
}

// FlagError returns the usage error for an error of the parser. If cmd has a flag that resembles an unknown one, it suggests that.
func FlagError(cmd *cobra.Command, err error) error {
	message := Sentence(err.Error())
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return Usagef("%s", message)
	}

	var names []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			names = append(names, flag.Name)
		}
	})

	// Short names get fewer edits, since two would turn almost any of them into another.
	name := unknown.GetSpecifiedName()
	if near := spelling.Nearest(name, names, min(len(name)/2, 2)); near != "" {
		message += "\nDid you mean -" + near + "?"
	}
	if takesPairs().MatchString(cmd.Use) {
		message += "\nData takes no dashes: if this is a field, write " + name + "=VALUE."
	}
	return Usagef("%s", message)
}

// takesPairs matches the usage line of a command that takes data as arguments.
var takesPairs = lazy.Regexp(`=V(ALUE)?\.\.\.`)
