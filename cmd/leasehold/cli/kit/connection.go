package kit

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/client"
)

// globals holds the values of the global flags. That of -format is in Output.
type globals struct {
	address, token, namespace string
	wrapTTL                   Seconds
	tls                       client.TLSConfig
	skipVerify                *pflag.Flag // the flag behind tls.SkipVerify, which tells whether it was given; nil before Register
	header                    []string    // the values of -header, each of the form key=value
	outputCurl, outputPolicy  bool        // show the request, or the policy that it needs, instead of sending it
}

// Connection makes the client of a command from flags, environment and token file.
type Connection struct {
	// LoadRoots is called for a configuration that names no CA, and so trusts the public ones. It may be nil.
	LoadRoots func()

	flags     globals
	out       *Output                  // holds the output format, which is checked before a command connects
	needsSudo func(*http.Request) bool // reports whether the API requires sudo for a request
	coverage  *coverage                // the notes that the responses have brought, for printing after the result
	timeout   time.Duration            // the timeout of a request, unless the user has set one; 0 is the client's default

	// login describes the login that the command has made for its token, if any. It is shared with the copies of the connection.
	login *atomic.Pointer[string]
}

// NewConnection returns a connection whose flags are set by Register. needsSudo is only called for -output-policy.
func NewConnection(out *Output, needsSudo func(*http.Request) bool) *Connection {
	return &Connection{out: out, needsSudo: needsSudo, coverage: new(coverage), login: new(atomic.Pointer[string])}
}

// Register adds the flags that every command has to root.
func (conn *Connection) Register(root *cobra.Command) {
	g := &conn.flags
	flags := root.PersistentFlags()
	flags.StringVar(&g.address, "address", "",
		"address of a node, or of several, separated by commas (VAULT_ADDR; default "+client.DefaultAddress+")")
	flags.StringVar(&g.token, "token", "",
		"token to use (VAULT_TOKEN; then the one stored by \"login\"). Visible to other users of this machine: prefer the variable")
	flags.StringVar(&g.namespace, "namespace", "", "namespace to work in, also spelled -ns (VAULT_NAMESPACE)")
	flags.StringVar(&g.namespace, "ns", "", "same as -namespace")
	flags.Var(&g.wrapTTL, "wrap-ttl", "wrap the response: return a one-time token for \"unwrap\", valid for this long (VAULT_WRAP_TTL)")
	flags.StringVar(&g.tls.CACert, "ca-cert", "", "PEM file of the CA to trust (VAULT_CACERT)")
	flags.StringVar(&g.tls.CAPath, "ca-path", "", "directory of CA files to trust (VAULT_CAPATH)")
	flags.StringVar(&g.tls.ClientCert, "client-cert", "", "PEM file of the client certificate (VAULT_CLIENT_CERT)")
	flags.StringVar(&g.tls.ClientKey, "client-key", "", "PEM file of the client certificate's key (VAULT_CLIENT_KEY)")
	flags.StringVar(&g.tls.ServerName, "tls-server-name", "", "name to expect in the server's certificate (VAULT_TLS_SERVER_NAME)")
	flags.BoolVar(&g.tls.SkipVerify, "tls-skip-verify", false, "accept any certificate: insecure, for tests only (VAULT_SKIP_VERIFY)")
	g.skipVerify = flags.Lookup("tls-skip-verify")
	flags.StringArrayVar(&g.header, "header", nil, "key=value: header to send; may be repeated")
	flags.StringVar(&conn.out.chosen, "format", "", "table, json or yaml (VAULT_FORMAT; default table)")
	flags.BoolVar(&g.outputCurl, "output-curl-string", false,
		"print the equivalent curl command, without the token, instead of sending the request")
	flags.BoolVar(&g.outputPolicy, "output-policy", false, "print the policy that the request needs, instead of sending it")

	for _, name := range []string{"namespace", "ns"} {
		InsteadOfEmpty(flags, name, "The root namespace is -namespace=root.")
	}

	// The help of -namespace mentions -ns already. MarkHidden cannot fail, because the flag was registered above.
	_ = flags.MarkHidden("ns")
}

// Connect makes the client from flags, environment and token file, in this order of precedence.
func (conn *Connection) Connect() (*client.Client, error) {
	config, err := conn.Config()
	if err != nil {
		return nil, err
	}
	config.Timeout = cmp.Or(config.Timeout, conn.timeout)
	return conn.ClientOf(config)
}

// slowTimeout is longer than the 90 seconds that the server allows for a request that has to wait for several targets.
const slowTimeout = 100 * time.Second

// Slow wraps run so that its requests get slowTimeout, unless the user has set a timeout. The command then still receives the server's
// response if targets hang, and that response says which ones they are.
func (conn *Connection) Slow(run RunE) RunE {
	return func(cmd *cobra.Command, args []string) error {
		conn.timeout = slowTimeout
		return run(cmd, args)
	}
}

// RunE is the type of the field of cobra.Command with that name.
type RunE = func(cmd *cobra.Command, args []string) error

// Run makes a RunE that checks the format, connects, and calls do. Afterwards it prints the server's notes about what the result does not
// cover.
func (conn *Connection) Run(do func(cmd *cobra.Command, c *client.Client, args []string) error) RunE {
	return func(cmd *cobra.Command, args []string) error {
		if err := conn.out.CheckFormat(); err != nil {
			return err
		}
		c, err := conn.Connect()
		if err != nil {
			return err
		}

		defer conn.coverage.print(conn.out)
		return do(cmd, c, args)
	}
}

// WithArgs is like Run, but also checks the number of arguments against want before it calls do.
func (conn *Connection) WithArgs(want Args, do func(cmd *cobra.Command, c *client.Client, args []string) error) RunE {
	return conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if err := want.Check(args); err != nil {
			return err
		}
		return do(cmd, c, args)
	})
}

// WithoutArgs is like Run, but refuses any arguments.
func (conn *Connection) WithoutArgs(do func(cmd *cobra.Command, c *client.Client) error) RunE {
	return conn.WithArgs(Args{}, func(cmd *cobra.Command, c *client.Client, _ []string) error { return do(cmd, c) })
}

// WithArg is like Run, for a command with at most one argument. do gets the argument as Args.First returns it.
func (conn *Connection) WithArg(want Args, do func(cmd *cobra.Command, c *client.Client, arg string) error) RunE {
	return conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		arg, err := want.First(args)
		if err != nil {
			return err
		}
		return do(cmd, c, arg)
	})
}

// AtPath is like WithArg, for an argument that is a path. do gets it without surrounding slashes.
func (conn *Connection) AtPath(want Args, do func(cmd *cobra.Command, c *client.Client, path string) error) RunE {
	return conn.WithArg(want, func(cmd *cobra.Command, c *client.Client, path string) error { return do(cmd, c, CleanPath(path)) })
}

// AddHeader makes the connection's later clients send a header, as -header does.
func (conn *Connection) AddHeader(name, value string) {
	conn.flags.header = append(conn.flags.header, name+"="+value)
}

// ClientOf makes a client from config, and lets the connection see the headers of its responses. If config is invalid, the error says
// whether the address or another setting is the cause.
func (conn *Connection) ClientOf(config client.Config) (*client.Client, error) {
	c, err := client.New(config)
	if err == nil {
		conn.out.namespace = config.Namespace
		return c.WithResponseCheck(conn.coverage.check), nil
	}

	if strings.HasSuffix(config.Token, "\r") || strings.HasSuffix(config.Address, "\r") {
		return nil, Local(err, "setting up the connection",
			"the file that sets VAULT_TOKEN and VAULT_ADDR with Unix line ends: a value ends in the carriage return of Windows.")
	}

	// Find out whether the address is the cause, by trying it without the other settings.
	if _, wrong := client.New(client.Config{Address: config.Address, Transport: http.DefaultTransport}); wrong != nil {
		what := fmt.Errorf("%s is not a URL: write http://host:port or https://host:port", conn.AddressSource())

		// The client's error says more about several addresses or an IPv6 one: it names the wrong one, or the missing brackets.
		if strings.Contains(config.Address, ",") || strings.Count(config.Address, ":") > 2 {
			what = fmt.Errorf("%s: %w", conn.AddressSource(), wrong)
		}
		return nil, Local(what, "setting up the connection", "an address such as http://127.0.0.1:8200 for -address or VAULT_ADDR.")
	}
	return nil, Local(err, "setting up the connection",
		"the connection flags and their variables are listed under \"Global Flags\" in -help.")
}

// Config returns the client's configuration from flags, environment and token file.
func (conn *Connection) Config() (client.Config, error) {
	config, err := client.ConfigFromEnv()
	if err != nil {
		return config, Local(err, "reading the environment", "Correct or unset the variable.")
	}

	if err := conn.checkVariables(); err != nil {
		return config, err
	}

	// A person or a script should see a failure at once, so there are no retries unless the environment asks for them.
	if config.MaxRetries == 0 {
		config.MaxRetries = client.NoRetries
	}

	// Flags take precedence over the environment, if they are given.
	g := &conn.flags
	for _, set := range []struct{ flag, into *string }{
		{&g.address, &config.Address},
		{&g.token, &config.Token},
		{&g.namespace, &config.Namespace},
		{&g.tls.CACert, &config.TLS.CACert},
		{&g.tls.CAPath, &config.TLS.CAPath},
		{&g.tls.ClientCert, &config.TLS.ClientCert},
		{&g.tls.ClientKey, &config.TLS.ClientKey},
		{&g.tls.ServerName, &config.TLS.ServerName},
	} {
		if *set.flag != "" {
			*set.into = *set.flag
		}
	}
	if g.wrapTTL != 0 {
		config.WrapTTL = g.wrapTTL.Wire()
	}
	if g.skipVerify != nil && g.skipVerify.Changed {
		config.TLS.SkipVerify = g.tls.SkipVerify
	}

	if namesNoCA := config.TLS.CACert == "" && config.TLS.CAPath == ""; namesNoCA && conn.LoadRoots != nil {
		conn.LoadRoots()
	}

	// The token file is read only if neither the flag nor the environment has a token.
	if config.Token == "" {
		if config.Token, err = storedToken(); err != nil {
			return config, Local(err, "reading the stored token", "Store another with \"leasehold login\", or set VAULT_TOKEN.")
		}
	}

	config.Header = http.Header{}
	for _, header := range g.header {
		name, value, ok := strings.Cut(header, "=")
		if !ok || name == "" {
			return config, Usagef("The header %s is not of the form key=value.", Quote(header))
		}
		config.Header.Add(name, value)
	}

	return config, conn.configureDryRun(&config)
}

// address returns the effective address.
func (conn *Connection) address() string {
	value, _ := client.Env("ADDR")
	return cmp.Or(conn.flags.address, value, client.DefaultAddress)
}

// HasAddress reports whether a flag or a variable names an address.
func (conn *Connection) HasAddress() bool {
	value, _ := client.Env("ADDR")
	return conn.flags.address != "" || value != ""
}

// AddressSource describes the address and where it was set.
func (conn *Connection) AddressSource() string {
	if conn.flags.address != "" {
		return conn.flags.address + " (from the flag -address)"
	}
	if value, variable := client.Env("ADDR"); variable != "" {
		return value + " (from the variable " + variable + ")"
	}
	return client.DefaultAddress + " (the default; neither -address nor VAULT_ADDR is set)"
}

// NoteLogin records that the command has logged in for its token, so that a refusal can name that login. conn may be nil.
func (conn *Connection) NoteLogin(method, mount string) {
	if conn != nil {
		conn.login.Store(new("the login with -method=" + method + " at auth/" + mount + "/"))
	}
}

// tokenSource describes where the token was set.
func (conn *Connection) tokenSource() string {
	if login := conn.login.Load(); login != nil {
		return "the token came from " + *login
	}
	if conn.flags.token != "" {
		return "the token came from the flag -token"
	}
	if _, variable := client.Env("TOKEN"); variable != "" {
		return "the token came from the variable " + variable + conn.overridden()
	}
	if token, err := storedToken(); err == nil && token != "" {
		return "the token came from ~/" + TokenFileName
	}
	return noToken
}

// overridden says that a variable hides the token of a login, so that another login would not help. It returns "" if none is stored.
func (conn *Connection) overridden() string {
	fromVariable, _ := client.Env("TOKEN")
	if stored, err := storedToken(); err != nil || stored == "" || stored == fromVariable {
		return ""
	}
	return ": unset it to use the token of your last login"
}

// noToken is what tokenSource returns if there is no token.
const noToken = "no token was sent"
