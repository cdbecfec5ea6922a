package pathcmd

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func unwrapCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unwrap [TOKEN]",
		Short: "Open a wrapped response",
		Long: `Unwraps a response that was wrapped with -wrap-ttl. The argument is the wrapping token; - reads it
from standard input, and without an argument your own token is used. A wrapping token works once: if
somebody else has used it, this command fails and says so.`,
		Example: `  leasehold token create -wrap-ttl=5m -field=wrapping_token
  leasehold unwrap hvs.example
  leasehold unwrap -field=token - < wrapping-token`,
	}

	cmd.RunE = conn.WithArgs(kit.Args{Max: 1}, func(cmd *cobra.Command, c *client.Client, args []string) error {
		// Without an argument the token stays empty, which makes the client unwrap its own token.
		token := ""
		if len(args) == 1 {
			var err error
			if token, err = in.Text(args[0]); err != nil {
				return err
			}

			token = strings.TrimSpace(token)
			if token == "" {
				return kit.Usagef("The wrapping token is empty: leave the argument out to unwrap your own token.")
			}
		}

		secret, err := c.Unwrap(cmd.Context(), token)
		if err != nil {
			return refusedUnwrap(err)
		}
		return printUnwrapped(out, secret)
	})
	return out.FieldFlag(cmd)
}

// refusedUnwrap returns the failure of "unwrap". If the wrapping token is not valid, it warns that somebody else may have read the secret.
func refusedUnwrap(err error) error {
	err = kit.Failed(err, "unwrapping")

	// errors.Is also recognizes the text of the refusal. Vault and OpenBao send no error code, and the warning matters there too.
	if f, ok := errors.AsType[*kit.Failure](err); ok && errors.Is(err, client.ErrUnwrapped) {
		f.Try = "a new wrapping token: this one has expired or was already used. If you did not use it, treat its contents as exposed."
	}
	return err
}

// printUnwrapped prints an unwrapped response as it would have been printed without wrapping.
func printUnwrapped(out *kit.Output, secret *client.Secret) error {
	if len(secret.Raw()) == 0 {
		out.Success("Successfully unwrapped. There was no data in the wrapped secret.")
		return nil
	}

	// The response to a list is recognized by its field "keys", if that holds only names.
	listed, isList := secret.Data["keys"].([]any)
	if !isList || out.Field != "" {
		return out.Secret(secret.Raw())
	}

	keys := make([]string, 0, len(listed))
	for _, key := range listed {
		name, ok := key.(string)
		if !ok {
			return out.Secret(secret.Raw())
		}
		keys = append(keys, name)
	}

	out.Warn(secret.Warnings)
	return out.Keys(keys, "Keys")
}
