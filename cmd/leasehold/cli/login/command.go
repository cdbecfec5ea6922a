package login

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// loginFlags are the flags of login, without the parameters of the method.
type loginFlags struct {
	method, path, name          string // the type of the auth method, the path of its mount, and the role of a cert login
	noStore, noPrint, tokenOnly bool
	explain                     bool
}

// Command returns "login".
func Command(conn *kit.Connection, out *kit.Output, auth *Authenticator) *cobra.Command {
	var flags loginFlags
	cmd := &cobra.Command{
		Use:   "login [TOKEN | KEY=VALUE...]",
		Short: "Log in and store the token for later commands",
		Long: `Logs in and stores the token in ~/.vault-token, which only you can read; later commands use it
unless VAULT_TOKEN or -token is set. The methods:

  token      checks a token that you have: TOKEN, or token=TOKEN
  userpass   username=NAME and password=PASSWORD
  approle    role_id=ID and, unless the role needs none, secret_id=ID
  jwt        jwt=TOKEN, which GitHub Actions, GitLab or Kubernetes gave you, and role=ROLE
  oidc       through your browser; role=ROLE, unless there is a default one
  kubernetes role=ROLE, in a pod; jwt=@FILE if its token is not in the usual place
  cert       -client-cert=FILE and -client-key=FILE, and, to choose a role, -name=ROLE

KEY=- reads a value from standard input and KEY=@FILE from a file, which keeps it out of the shell's
history and the process list. If the token or password is missing, you are prompted for it, without
echo. With -wrap-ttl the token comes wrapped: it is unwrapped and stored, or with -no-store or
-token-only left wrapped and shown.

oidc opens a browser, and waits two minutes for the redirect to localhost:8250. If this machine has
no browser, as over SSH, open the printed URL on your own machine. The final redirect will fail
there: paste its URL into the terminal. Or connect with "ssh -L 8250:localhost:8250 HOST", and the
redirect works.

-explain does not log in: it uses an operator's token to show whether a jwt or oidc login would
succeed, and why.`,
		Example: `  leasehold login - < root-token
  leasehold login -method=userpass username=ann
  leasehold login -method=approle role_id=@role-id secret_id=@secret-id
  leasehold login -method=jwt role=ci jwt=@token
  leasehold login -method=oidc role=staff
  leasehold login -method=cert -client-cert=web.pem -client-key=web-key.pem -name=web
  VAULT_TOKEN=$(leasehold login -token-only -method=userpass username=ci password=-)`,
	}

	set := cmd.Flags()
	set.StringVar(&flags.method, "method", "token", "how to log in: "+strings.Join(Methods(), ", "))
	set.StringVar(&flags.path, "path", "", "path of the auth method; default: its type")
	set.StringVar(&flags.name, "name", "", "role for a cert login, same as name=ROLE; default: the first that accepts the certificate")
	set.BoolVar(&flags.noStore, "no-store", false, "print the token, but do not store it")
	set.BoolVar(&flags.noPrint, "no-print", false, "store the token, but do not print it")
	set.BoolVar(&flags.tokenOnly, "token-only", false, "print only the token, and do not store it")
	set.BoolVar(&flags.explain, "explain", false, "explain whether a login by jwt or oidc would succeed, and why")
	registerBrowserFlags(cmd)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if flags.tokenOnly {
			flags.noStore, out.Field = true, "token"
		}
		if flags.noStore && flags.noPrint {
			return kit.Usagef("Cannot use -no-store with -no-print: the token would be lost.")
		}
		return auth.login(cmd, c, flags, args)
	})
	return out.FieldFlag(cmd)
}

// login logs in by the method that the flags name, and stores and prints the token. With -explain it only shows what would happen.
func (auth *Authenticator) login(cmd *cobra.Command, c *client.Client, flags loginFlags, args []string) error {
	name, method, err := loginMethodOf(cmp.Or(flags.method, "token"))
	if err != nil {
		return err
	}
	given, err := auth.loginArgs(name, method, args)
	if err != nil {
		return err
	}

	// Some parameters can also be given as flags.
	if flags.name != "" {
		if name != "cert" || given["name"] != "" {
			return kit.Usagef("Cannot use -name here: it selects the role for -method=cert, and may be given only once.")
		}
		given["name"] = flags.name
	}
	if err := takeBrowserFlags(cmd, name, given); err != nil {
		return err
	}
	given["mount"] = kit.CleanPath(cmp.Or(given["mount"], flags.path, name))

	if flags.explain {
		return auth.explainLogin(cmd.Context(), c, name, given)
	}

	secret, err := method.login(auth, cmd.Context(), c, given)
	if err != nil {
		return auth.refusedLogin(err, method, given)
	}

	// A wrapped token has to be unwrapped before it can be stored. If it is not to be stored, it is shown as it is.
	if secret.WrapInfo != nil {
		if flags.noStore {
			if flags.tokenOnly {
				auth.out.Field = "wrapping_token"
			}
			return auth.out.Secret(secret.Raw())
		}
		if secret, err = unwrapLogin(cmd, c, secret.WrapInfo); err != nil {
			return err
		}
	}
	return auth.loggedIn(secret, flags)
}

// unwrapLogin returns the login response that is wrapped under the token in wrap.
func unwrapLogin(cmd *cobra.Command, c *client.Client, wrap *client.WrapInfo) (*client.Secret, error) {
	// Without a token of its own, the client authenticates with the wrapping token, and not with one from an earlier login.
	secret, err := c.WithToken("").Unwrap(cmd.Context(), wrap.Token)
	if err == nil && secret.Auth == nil {
		err = fmt.Errorf("the wrapped response contains no token")
	}
	if err != nil {
		return nil, kit.Failed(err, "unwrapping the token")
	}
	return secret, nil
}

// loggedIn stores the new token and prints it, as far as the flags ask for that. If it cannot be stored, the error is returned after the
// token has been printed.
func (auth *Authenticator) loggedIn(secret *client.Secret, flags loginFlags) error {
	var unstored error
	var overridden string
	if !flags.noStore {
		if err := kit.StoreToken(secret.Auth.ClientToken); err != nil {
			// The token is shown nevertheless, because it cannot be read again.
			unstored = kit.Local(err, "storing the token", "-no-store, and VAULT_TOKEN in the environment.")
			flags.noPrint = false
		} else if _, variable := client.Env("TOKEN"); variable != "" {
			fmt.Fprintf(auth.out.Stderr, "WARNING! The variable %s is set and overrides the stored token: unset it.\n\n", variable)
			overridden = " once " + variable + " is unset"
		}
	}

	if flags.noPrint {
		return nil
	}

	if auth.out.Format() == kit.FormatTable && auth.out.Field == "" {
		fmt.Fprint(auth.out.Stderr, "Success! You are now authenticated.")
		switch {
		case flags.noStore:
			fmt.Fprint(auth.out.Stderr, " The token is not stored: to use it, set VAULT_TOKEN.")
		case unstored == nil:
			fmt.Fprintf(auth.out.Stderr, " The token is stored in ~/%s; later commands use it%s.", kit.TokenFileName, overridden)
		}
		fmt.Fprint(auth.out.Stderr, "\n\n")
	}

	// The method "token" builds its result itself, so there is no raw response to print.
	raw := secret.Raw()
	if len(raw) == 0 {
		var err error
		if raw, err = kit.Encode(secret); err != nil {
			return kit.Local(err, "writing the response", "")
		}
	}
	if err := auth.out.Secret(raw); err != nil {
		return err
	}
	return unstored
}
