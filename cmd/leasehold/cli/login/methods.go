package login

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// Methods returns the names of the login methods, sorted.
func Methods() []string { return slices.Sorted(maps.Keys(loginMethods)) }

// loginMethod describes how to log in at one type of auth method.
type loginMethod struct {
	takes []string // the names of its parameters, except "mount"
	// secret is the parameter for which the command prompts if it is missing; "" for none.
	secret string
	try    string // what to try after a refusal

	// login logs in with the given parameters, among which "mount" is the path of the auth method.
	login func(auth *Authenticator, ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error)
}

// loginMethods are the methods by the type of their mount.
var loginMethods = map[string]loginMethod{
	"token": {
		takes: []string{"token"}, secret: "token", login: (*Authenticator).token,
		try: "another token: this one is unknown, expired or revoked here.",
	},
	"userpass": {
		takes: []string{"username", "password"}, secret: "password", login: (*Authenticator).userpass,
		try: "the name and the password again, a little later after several failures; -path if the method is enabled under another name.",
	},
	"approle": {
		takes: []string{"role_id", "secret_id"}, login: (*Authenticator).approle,
		try: "a new secret ID, since each expires after a time or a number of logins; -path if the method is enabled under another name.",
	},
	"jwt": {
		takes: []string{"role", "jwt"}, secret: "jwt", login: (*Authenticator).jwt,
		try: "-explain with an operator's token, which shows what is wrong; -path if the method is enabled under another name.",
	},
	"oidc": {
		takes: browserParameters, login: (*Authenticator).oidc,
		try: "-explain with an operator's token, which shows what is wrong; -path if the method is enabled under another name.",
	},
	"kubernetes": {
		takes: []string{"role", "jwt"}, login: (*Authenticator).kubernetes,
		try: "the line \"a login was refused\" in the leader's log, which gives the reason; " +
			"mount=PATH if the method is enabled under another name.",
	},
	"cert": {
		takes: []string{"name"}, login: (*Authenticator).cert,
		try: "the node's log, which gives the reason; -path if the method is enabled under another name.",
	},
}

// podToken is the path of the service account token in a pod, unless its manifest sets another one.
const podToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

// token checks a token that the user already has by looking it up, and returns it in the form of a login response.
func (auth *Authenticator) token(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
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

func (auth *Authenticator) userpass(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	if given["username"] == "" {
		return nil, kit.Usagef("Missing username! Give it as username=NAME.")
	}
	password, err := auth.requiredParameter(ctx, given, "password")
	if err != nil {
		return nil, err
	}
	return c.LoginUserpass(ctx, given["mount"], given["username"], password)
}

func (auth *Authenticator) approle(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	if given["role_id"] == "" {
		return nil, kit.Usagef("Missing role_id! Give it as role_id=ID, along with secret_id=ID if the role needs one.")
	}
	return c.LoginAppRole(ctx, given["mount"], given["role_id"], given["secret_id"])
}

func (auth *Authenticator) jwt(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	token, err := auth.requiredParameter(ctx, given, "jwt")
	if err != nil {
		return nil, err
	}
	return c.LoginJWT(ctx, given["mount"], given["role"], strings.TrimSpace(token))
}

// kubernetes logs in with a service account token: the parameter jwt, or else the pod's own token.
func (auth *Authenticator) kubernetes(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	token, ok := given["jwt"]
	if !ok {
		var err error
		if token, err = auth.in.OneLine("@" + podToken); err != nil {
			return nil, err
		}
	}
	return c.LoginJWT(ctx, given["mount"], given["role"], strings.TrimSpace(token))
}

// cert logs in with the client certificate of the connection. It first checks that one is configured.
func (auth *Authenticator) cert(ctx context.Context, c *client.Client, given map[string]string) (*client.Secret, error) {
	config, err := auth.conn.Config()
	if err != nil {
		return nil, err
	}
	if config.TLS.ClientCert == "" {
		return nil, kit.Usagef("Missing certificate! Give its file with -client-cert or VAULT_CLIENT_CERT, " +
			"and its key file with -client-key or VAULT_CLIENT_KEY.")
	}
	return c.LoginCert(ctx, given["mount"], given["name"])
}

// explainLogin shows the result that a login by jwt or oidc would have. The server returns it only to tokens whose policies allow it.
func (auth *Authenticator) explainLogin(ctx context.Context, c *client.Client, name string, given map[string]string) error {
	switch name {
	case "jwt":
	case "oidc":
		return auth.explainOIDC(ctx, c, given)
	default:
		return kit.Usagef("Cannot use -explain with the login method %s: it is for jwt and oidc.", name)
	}

	token, err := auth.requiredParameter(ctx, given, "jwt")
	if err != nil {
		return err
	}

	secret, err := c.Write(ctx, "auth/"+given["mount"]+"/explain",
		map[string]string{"role": given["role"], "jwt": strings.TrimSpace(token)})
	if err != nil {
		return kit.Failed(err, "explaining the login")
	}
	return auth.out.Details(secret.Raw())
}
