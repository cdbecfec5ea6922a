// Package login logs in by any auth method, and prompts for what is missing. It has the command "login", and the Authenticator with
// which "run" and "lock" log in by themselves. Each method is an entry of loginMethods.
package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// Authenticator logs in by any method, and asks for what is missing.
type Authenticator struct {
	conn *kit.Connection
	out  *kit.Output
	in   *kit.Input
}

// New returns an authenticator. It prompts only if the standard input of in is a terminal.
func New(conn *kit.Connection, out *kit.Output, in *kit.Input) *Authenticator {
	return &Authenticator{conn: conn, out: out, in: in}
}

// LogIn logs in by the method that typed names, with KEY=VALUE arguments, for a command that needs a token of its own. It may be called
// again when the token ends: regular files in the arguments are read each time, because platforms replace the tokens in them. limited is
// ctx with the time limit for a login that needs no person.
func (auth *Authenticator) LogIn(ctx, limited context.Context, c *client.Client, typed string, args []string) (*client.Secret, error) {
	name, method, err := loginMethodOf(typed)
	if err != nil {
		return nil, err
	}

	// Standard input and pipes can be read only once, so their text is kept for the next login.
	auth.in.KeepStreams()
	given, err := auth.loginArgs(name, method, args)
	if err != nil {
		return nil, err
	}

	given["mount"] = kit.CleanPath(cmp.Or(given["mount"], name))

	// A person at a browser or a prompt does not get the time limit.
	if name == "oidc" || (method.secret != "" && given[method.secret] == "") {
		limited = ctx
	}

	secret, err := method.login(auth, limited, c, given)
	if err == nil && secret.Auth == nil {
		err = errors.New("the response contains no token")
	}
	if err != nil {
		return nil, auth.refusedLogin(err, method, given)
	}

	auth.conn.NoteLogin(name, given["mount"])
	auth.out.Warn(secret.Warnings)
	return secret, nil
}

// loginMethodOf returns the name and the definition of the method that the user has typed, or a usage error.
func loginMethodOf(typed string) (string, loginMethod, error) {
	name := kit.CleanPath(typed)
	method, ok := loginMethods[name]
	if !ok {
		return "", loginMethod{}, kit.Usagef(
			"Unknown login method: %s. Use one of %s; for other methods, use \"leasehold write auth/...\".",
			kit.Quote(name), strings.Join(Methods(), ", "))
	}
	return name, method, nil
}

// refusedLogin returns the failure for the error of a login. If the server has refused the login, it adds the method's advice on what to
// try.
func (auth *Authenticator) refusedLogin(err error, method loginMethod, given map[string]string) error {
	err = kit.Failed(err, "authenticating")
	switch client.CodeOf(err) {
	case client.Invalid, client.Denied, client.NotFound:
		if f, ok := errors.AsType[*kit.Failure](err); ok {
			f.Try = method.try
			if check := kit.CheckLoginMount(err); check != "" {
				f.Try = check + "; if it is, " + method.try
			}

			// The server refuses a user of another namespace like an unknown one, so this is said whatever the reason was.
			if !auth.out.NamesNamespace() && method.secret != "token" {
				f.Try += " If the user or role is in a namespace, add -namespace."
			}

			// Only the server knows of some causes, such as a proxy that it does not trust.
			if refused, ok := errors.AsType[*client.Error](err); ok && refused.Hint != "" {
				f.Try += " " + kit.Sentence(refused.Hint)
			}

			// A forgotten "@" explains the refusal, so this advice replaces the other.
			if name := credentialNamingAFile(given); name != "" {
				f.Try = name + "=@FILE, with an @: the name of a file was sent instead of its content."
			}
		}
	}
	return err
}

// credentialNamingAFile returns the parameter whose value is the name of a file where a credential belongs; "" if there is none.
func credentialNamingAFile(given map[string]string) string {
	for _, name := range []string{"role_id", "secret_id", "jwt", "token", "password"} {
		if file, err := os.Stat(given[name]); err == nil && !file.IsDir() {
			return name
		}
	}
	return ""
}

// requiredParameter returns a parameter that the login needs, from the arguments or from a prompt.
func (auth *Authenticator) requiredParameter(ctx context.Context, given map[string]string, name string) (string, error) {
	switch value, ok := given[name]; {
	case ok && strings.TrimSpace(value) == "":
		return "", kit.Usagef("Missing %s! The value is empty.", name)
	case ok:
		return value, nil
	case !auth.in.CanAsk():
		return "", kit.Usagef("Missing %s! There is no terminal to prompt on: "+
			"give it as %s=@FILE, or on standard input as %s=-.", name, name, name)
	}

	typed, err := kit.AskSecret(ctx, strings.ToUpper(name[:1])+name[1:]+" (will be hidden): ")
	if err == nil && typed == "" {
		err = kit.Usagef("Missing %s! Nothing was typed.", name)
	}
	return typed, err
}

// loginArgs parses the arguments of a login into parameters by name: KEY=VALUE, KEY=@FILE, KEY=-, and a JSON object as @FILE or -. For the
// method "token", an argument without "=" is the token itself, or the @FILE or - that has it.
func (auth *Authenticator) loginArgs(name string, method loginMethod, args []string) (map[string]string, error) {
	given := map[string]string{}
	for _, arg := range args {
		if name == "token" && !strings.Contains(arg, "=") {
			arg = "token=" + arg
		}

		key, value, isPair := strings.Cut(arg, "=")
		pairs := map[string]any{key: value}
		var err error
		switch {
		case !isPair || strings.HasPrefix(arg, "@"):
			pairs, err = auth.in.Object(arg)
		case value == "-" && key == method.secret && auth.in.CanAsk():
			// At a terminal, standard input would echo the secret. It is left out here, so that requiredParameter prompts for it without
			// echo.
			continue
		case key == "password" && kit.IsSource(value):
			// The line end is left to the server, which may have a hash that includes it.
			pairs[key], err = auth.in.Text(value)
		default:
			pairs[key], err = auth.in.OneLine(value)
		}
		if err != nil {
			return nil, err
		}

		for key, value := range pairs {
			text, isText := value.(string)
			_, twice := given[key]
			switch {
			case key != "mount" && !slices.Contains(method.takes, key):
				return nil, kit.Usagef("The login method %s has no parameter %s: it takes %s.",
					name, kit.Quote(key), strings.Join(method.takes, ", "))
			case !isText:
				return nil, kit.Usagef("The parameter %s must be a string, but is %s.", key, fmt.Sprint(value))
			case twice:
				return nil, kit.Usagef("The parameter %s is given twice.", key)
			}
			given[key] = text
		}
	}
	return given, nil
}
