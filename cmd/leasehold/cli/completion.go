package cli

import (
	"github.com/spf13/cobra"
)

func completionCommand(out *output) *cobra.Command {
	shells := []string{"bash", "zsh", "fish", "powershell"}
	cmd := &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "Print a completion script for a shell",
		Long: `Prints a script that makes a shell complete commands and flags, and lease IDs, paths and policies
from the server, if it responds within a second. To load it in each new shell:

  bash        leasehold completion bash > /etc/bash_completion.d/leasehold
  zsh         leasehold completion zsh > "${fpath[1]}/_leasehold"
  fish        leasehold completion fish > ~/.config/fish/completions/leasehold.fish
  powershell  leasehold completion powershell | Out-String | Invoke-Expression`,
		Example:               "  source <(leasehold completion bash)",
		ValidArgs:             shells,
		DisableFlagsInUseLine: true,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		shell, err := OneArg("for which shell? bash, zsh, fish or powershell.").First(args)
		if err != nil {
			return err
		}
		root := cmd.Root()
		switch shell {
		case "bash":
			err = root.GenBashCompletionV2(out.stdout, true)
		case "zsh":
			err = root.GenZshCompletion(out.stdout)
		case "fish":
			err = root.GenFishCompletion(out.stdout, true)
		case "powershell":
			err = root.GenPowerShellCompletionWithDesc(out.stdout)
		default:
			return usagef("Unknown shell: %s. Use bash, zsh, fish or powershell.", quote(shell))
		}
		if err != nil {
			return localf(err, "writing the script", "")
		}
		return nil
	}
	return cmd
}
