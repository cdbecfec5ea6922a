package kit

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// insteadOfEmpty is the annotation of a flag with the sentence from InsteadOfEmpty.
const insteadOfEmpty = "instead-of-empty"

// InsteadOfEmpty adds a sentence to the refusal of an empty value for a flag. It tells how to ask for what that value could be meant as.
func InsteadOfEmpty(flags *pflag.FlagSet, name, sentence string) {
	if err := flags.SetAnnotation(name, insteadOfEmpty, []string{sentence}); err != nil {
		panic(err) // there is no such flag
	}
}

// RefuseEmptyFlags returns a usage error, and the command that args name, if they give a flag nothing but white space. That is what a shell
// variable leaves that is not set, and the command would then act on a default: another namespace, another token, or all leases.
// args must have been through LongFlags.
func RefuseEmptyFlags(root *cobra.Command, args []string) (*cobra.Command, error) {
	cmd, rest, err := root.Find(args)
	if err != nil {
		return root, nil
	}

	// This parses without setting anything, and so sees each value of a flag that is repeated. Other faults are left to the real parsing.
	var refusal error
	cmd.Flags().AddFlagSet(cmd.InheritedFlags())
	_ = cmd.Flags().ParseAll(rest, func(flag *pflag.Flag, value string) error {
		if strings.TrimSpace(value) == "" {
			refusal = EmptyFlag(flag)
		}
		return refusal
	})
	return cmd, refusal
}

// EmptyFlag returns the usage error for a flag without a value.
func EmptyFlag(flag *pflag.Flag) error {
	message := "-" + flag.Name + " has no value, so nothing was done: give one, or leave the flag out."
	for _, sentence := range flag.Annotations[insteadOfEmpty] {
		message += "\n" + sentence
	}
	return Usagef("%s", message)
}
