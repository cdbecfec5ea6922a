package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

// loginFlags are the flags of login, without the parameters of the method.
type loginFlags struct {
	method, path, name          string
	noStore, noPrint, tokenOnly bool
	explain                     bool
}

func loginCommand(conn *connection, out *output, auth *authenticator) *cobra.Command {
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
	set.StringVar(&flags.method, "method", "token", "how to log in: "+strings.Join(slices.Sorted(maps.Keys(loginMethods)), ", "))
	set.StringVar(&flags.path, "path", "", "path of the auth method; default: its type")
	set.StringVar(&flags.name, "name", "", "role for a cert login, same as name=ROLE; default: the first that accepts the certificate")
	set.BoolVar(&flags.noStore, "no-store", false, "print the token, but do not store it")
	set.BoolVar(&flags.noPrint, "no-print", false, "store the token, but do not print it")
	set.BoolVar(&flags.tokenOnly, "token-only", false, "print only the token, and do not store it")
	set.BoolVar(&flags.explain, "explain", false, "explain whether a login by jwt or oidc would succeed, and why")
	registerBrowserFlags(cmd)
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if flags.tokenOnly {
			flags.noStore, out.field = true, "token"
		}
		if flags.noStore && flags.noPrint {
			return usagef("Cannot use -no-store with -no-print: the token would be lost.")
		}
		return auth.login(cmd, c, flags, args)
	})
	return out.fieldFlag(cmd)
}

func (auth *authenticator) login(cmd *cobra.Command, c *client.Client, flags loginFlags, args []string) error {
	name, method, err := loginMethodOf(cmp.Or(flags.method, "token"))
	if err != nil {
		return err
	}
	given, err := auth.loginArgs(name, method, args)
	if err != nil {
		return err
	}
	if flags.name != "" {
		if name != "cert" || given["name"] != "" {
			return usagef("Cannot use -name here: it selects the role for -method=cert, and may be given only once.")
		}
		given["name"] = flags.name
	}
	if err := takeBrowserFlags(cmd, name, given); err != nil {
		return err
	}
	given["mount"] = cleanPath(cmp.Or(given["mount"], flags.path, name))
	if flags.explain {
		return auth.explainLogin(cmd.Context(), c, name, given)
	}
	secret, err := method.login(auth, cmd.Context(), c, given)
	if err != nil {
		return refusedLogin(err, method)
	}
	if secret.WrapInfo != nil {
		if flags.noStore {
			if flags.tokenOnly {
				auth.out.field = "wrapping_token"
			}
			return auth.out.secret(secret.Raw())
		}
		if secret, err = unwrapLogin(cmd, c, secret.WrapInfo); err != nil {
			return err
		}
	}
	return auth.loggedIn(secret, flags)
}

func loginMethodOf(typed string) (string, loginMethod, error) {
	name := cleanPath(typed)
	method, ok := loginMethods[name]
	if !ok {
		return "", loginMethod{}, usagef("Unknown login method: %s. Use one of %s; for other methods, use \"leasehold write auth/...\".",
			quote(name), strings.Join(slices.Sorted(maps.Keys(loginMethods)), ", "))
	}
	return name, method, nil
}

// refusedLogin adds to a refused login what else to try.
func refusedLogin(err error, method loginMethod) error {
	err = failed(err, "authenticating")
	switch client.CodeOf(err) {
	case client.Invalid, client.Denied, client.NotFound:
		if f, ok := errors.AsType[*failure](err); ok {
			f.try = method.try
		}
	}
	return err
}

// unwrapLogin returns the token of a wrapped login response.
func unwrapLogin(cmd *cobra.Command, c *client.Client, wrap *client.WrapInfo) (*client.Secret, error) {
	secret, err := c.WithToken("").Unwrap(cmd.Context(), wrap.Token)
	if err == nil && secret.Auth == nil {
		err = fmt.Errorf("the wrapped response contains no token")
	}
	if err != nil {
		return nil, failed(err, "unwrapping the token")
	}
	return secret, nil
}

// loggedIn stores the new token and prints it.
func (auth *authenticator) loggedIn(secret *client.Secret, flags loginFlags) error {
	var unstored error
	if !flags.noStore {
		if err := storeToken(secret.Auth.ClientToken); err != nil {
			// The token is shown nevertheless, because it cannot be read again.
			unstored = localf(err, "storing the token", "-no-store, and VAULT_TOKEN in the environment.")
			flags.noPrint = false
		} else if _, variable := client.Env("TOKEN"); variable != "" {
			fmt.Fprintf(auth.out.stderr, "WARNING! The variable %s is set and overrides the stored token: unset it.\n\n", variable)
		}
	}
	if flags.noPrint {
		return nil
	}
	if auth.out.format() == formatTable && auth.out.field == "" {
		fmt.Fprint(auth.out.stderr, "Success! You are now authenticated.")
		switch {
		case flags.noStore:
			fmt.Fprint(auth.out.stderr, " The token is not stored: to use it, set VAULT_TOKEN.")
		case unstored == nil:
			fmt.Fprintf(auth.out.stderr, " The token is stored in ~/%s; later commands use it.", tokenFileName)
		}
		fmt.Fprint(auth.out.stderr, "\n\n")
	}
	raw := secret.Raw()
	if len(raw) == 0 { // the method "token" has no such response
		var err error
		if raw, err = encode(secret); err != nil {
			return localf(err, "writing the response", "")
		}
	}
	if err := auth.out.secret(raw); err != nil {
		return err
	}
	return unstored
}
