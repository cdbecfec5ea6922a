package operatorcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// defaultSealKey is the path of the seal key in the Debian package.
const defaultSealKey = "/etc/leasehold/seal.key"

// RootRequest is a request for a root token, with the token that it creates.
type RootRequest struct {
	client.RootRequest
	Token string
}

// RootRequests reads seal keys and returns a request for a root token for each of them.
type RootRequests func(sealKeyFile string) ([]RootRequest, error)

func generateRootCommand(conn *kit.Connection, out *kit.Output, rootRequests RootRequests) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "generate-root",
		Short: "Create a root token with the seal key, when no other token is left",
		Long: `Creates a root token on a running cluster. Run it on a node, as a user who can read the seal key,
which is used instead of a token. Neither the key nor the new token is sent. The audit log records
the call. Revoke the token once you have created others.`,
		Example: `  leasehold operator generate-root
  leasehold operator generate-root -seal-key-file=cluster/n1/seal.key`,
	}
	cmd.Flags().StringVar(&file, "seal-key-file", defaultSealKey, "file that contains the nodes' seal key")
	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		requests, err := rootRequests(file)
		if err != nil {
			return kit.Local(err, "reading the seal key", "-seal-key-file, on a node, as root or as the user leasehold.")
		}
		var made *client.Envelope[client.RootToken]
		var token string
		for _, r := range requests { // while the seal key is being changed, the file also holds a key that is not in use
			token = r.Token
			made, err = c.GenerateRoot(cmd.Context(), r.RootRequest)
			if refusal := (*client.Error)(nil); !errors.As(err, &refusal) || refusal.Code != client.Denied {
				break
			}
		}
		if err != nil {
			return kit.Failed(err, "creating a root token")
		}
		if out.Format() != kit.FormatTable {
			return out.Value(struct {
				RootToken string `json:"root_token"`
				Accessor  string `json:"accessor"`
			}{token, made.Data.Accessor})
		}
		fmt.Fprintf(out.Stdout, "Root Token: %s\n", token)
		fmt.Fprint(out.Stderr,
			"\nIt is not shown again. Create tokens or logins for operators with it, then revoke it: leasehold token revoke -self\n")
		return nil
	})
	return cmd
}
