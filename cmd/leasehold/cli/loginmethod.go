package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
)

// authenticator logs in by any method, and asks for what is missing.
type authenticator struct {
	conn *connection
	out  *output
	in   *input
}

type loginMethod struct {
	takes []string // its parameters, except the mount
	// secret is the parameter for which the command prompts if it is missing; "" for none.
	secret string
	try    string // what to try after a refusal
	login  func(auth *authenticator, ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error)
}

// loginMethods are the methods by the type of their mount.
var loginMethods = map[string]loginMethod{
	"token": {
		takes: []string{"token"}, secret: "token", login: (*authenticator).token,
		try: "another token: this one is unknown, expired or revoked here.",
	},
	"userpass": {
		takes: []string{"username", "password"}, secret: "password", login: (*authenticator).userpass,
		try: "the name and the password again, a little later after several failures; -path if the method is enabled under another name.",
	},
	"approle": {
		takes: []string{"role_id", "secret_id"}, login: (*authenticator).approle,
		try: "a new secret ID, since each expires after a time or a number of logins; -path if the method is enabled under another name.",
	},
	"jwt": {
		takes: []string{"role", "jwt"}, secret: "jwt", login: (*authenticator).jwt,
		try: "-explain with an operator's token, which shows what is wrong; -path if the method is enabled under another name.",
	},
	"oidc": {
		takes: browserParameters, login: (*authenticator).oidc,
		try: "-explain with an operator's token, which shows what is wrong; -path if the method is enabled under another name.",
	},
	"kubernetes": {
		takes: []string{"role", "jwt"}, login: (*authenticator).kubernetes,
		try: "the line \"a login was refused\" in the leader's log, which gives the reason; mount=PATH if the method is enabled under another name.",
	},
	"cert": {
		takes: []string{"name"}, login: (*authenticator).cert,
		try: "the node's log, which gives the reason; -path if the method is enabled under another name.",
	},
}

// podToken is the path of the service account token in a pod, unless its manifest sets another one.
const podToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

func (auth *authenticator) token(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	token, err := auth.requiredParameter(ctx, given, "token")
	if err != nil {
		return nil, err
	}
	token = strings.TrimSpace(token)
	// The response must not be wrapped: it contains no new secret.
	found, err := c.WithToken(token).WithWrapTTL(0).LookupSelf(ctx)
	if err != nil {
		return nil, err
	}
	data := &found.Data
	return &client.Secret{Auth: &client.Auth{
		ClientToken: token, Accessor: data.Accessor,
		Policies: data.Policies, TokenPolicies: data.Policies, Metadata: data.Meta,
		LeaseDuration: data.TTL, Renewable: data.Renewable,
		EntityID: data.EntityID, TokenType: data.Type, Orphan: data.Orphan, NumUses: data.NumUses,
	}}, nil
}

func (auth *authenticator) userpass(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	if given["username"] == "" {
		return nil, usagef("Missing username! Give it as username=NAME.")
	}
	password, err := auth.requiredParameter(ctx, given, "password")
	if err != nil {
		return nil, err
	}
	return c.LoginUserpass(ctx, given["mount"], given["username"], password)
}

func (auth *authenticator) approle(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	if given["role_id"] == "" {
		return nil, usagef("Missing role_id! Give it as role_id=ID, along with secret_id=ID if the role needs one.")
	}
	return c.LoginAppRole(ctx, given["mount"], given["role_id"], given["secret_id"])
}

func (auth *authenticator) jwt(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	token, err := auth.requiredParameter(ctx, given, "jwt")
	if err != nil {
		return nil, err
	}
	return c.LoginJWT(ctx, given["mount"], given["role"], strings.TrimSpace(token))
}

func (auth *authenticator) kubernetes(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	token, ok := given["jwt"]
	if !ok {
		var err error
		if token, err = auth.in.oneLine("@" + podToken); err != nil {
			return nil, err
		}
	}
	return c.LoginJWT(ctx, given["mount"], given["role"], strings.TrimSpace(token))
}

func (auth *authenticator) cert(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	config, err := auth.conn.config()
	if err != nil {
		return nil, err
	}
	if config.TLS.ClientCert == "" {
		return nil, usagef("Missing certificate! Give its file with -client-cert or VAULT_CLIENT_CERT, and its key file with -client-key or VAULT_CLIENT_KEY.")
	}
	return c.LoginCert(ctx, given["mount"], given["name"])
}

// explainLogin shows the result that a login would have. The server returns it only to tokens whose policies allow
// it.
func (auth *authenticator) explainLogin(ctx context.Context, c *client.Client, name string, given map[string]string) error {
	switch name {
	case "jwt":
	case "oidc":
		return auth.explainOIDC(ctx, c, given)
	default:
		return usagef("Cannot use -explain with the login method %s: it is for jwt and oidc.", name)
	}
	token, err := auth.requiredParameter(ctx, given, "jwt")
	if err != nil {
		return err
	}
	secret, err := c.Write(ctx, "auth/"+given["mount"]+"/explain", map[string]string{"role": given["role"], "jwt": strings.TrimSpace(token)})
	if err != nil {
		return failed(err, "explaining the login")
	}
	return auth.out.details(secret.Raw())
}

// requiredParameter returns a parameter that the login needs, from the arguments or from a prompt.
func (auth *authenticator) requiredParameter(ctx context.Context, given map[string]string, name string) (string, error) {
	switch value, ok := given[name]; {
	case ok && strings.TrimSpace(value) == "":
		return "", usagef("Missing %s! The value is empty.", name)
	case ok:
		return value, nil
	case !auth.in.canAsk():
		return "", usagef("Missing %s! There is no terminal to prompt on: "+
			"give it as %s=@FILE, or on standard input as %s=-.", name, name, name)
	}
	typed, err := ask(ctx, strings.ToUpper(name[:1])+name[1:]+" (will be hidden): ")
	if err == nil && typed == "" {
		err = usagef("Missing %s! Nothing was typed.", name)
	}
	return typed, err
}

// loginArgs parses the arguments of a login: KEY=VALUE, KEY=@FILE, KEY=-, a JSON object as @FILE or -, and the bare
// token for the method "token".
func (auth *authenticator) loginArgs(name string, method loginMethod, args []string) (map[string]string, error) {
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
			pairs, err = auth.in.object(arg)
		case value == "-" && key == method.secret && auth.in.canAsk():
			continue // at a terminal a prompt reads it without echo
		default:
			pairs[key], err = auth.in.oneLine(value)
		}
		if err != nil {
			return nil, err
		}
		for key, value := range pairs {
			text, isText := value.(string)
			_, twice := given[key]
			switch {
			case key != "mount" && !slices.Contains(method.takes, key):
				return nil, usagef("The login method %s has no parameter %s: it takes %s.", name, quote(key), strings.Join(method.takes, ", "))
			case !isText:
				return nil, usagef("The parameter %s must be a string, but is %s.", key, fmt.Sprint(value))
			case twice:
				return nil, usagef("The parameter %s is given twice.", key)
			}
			given[key] = text
		}
	}
	return given, nil
}
