package client

import (
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/internal/duration"
)

// Defaults of a Config.
const (
	DefaultAddress    = "https://127.0.0.1:8200"
	DefaultTimeout    = 60 * time.Second
	DefaultMaxRetries = 2
)

// NoRetries, as Config.MaxRetries, turns retries off. A call still goes on to the next address if a node is unavailable, so it may be sent
// to each node once.
const NoRetries = -1

// Config describes how to reach a cluster. The zero value uses the defaults.
type Config struct {
	// Address is the address of any node, as "https://host:port", or those of several, separated by commas. A path before /v1 is kept.
	Address string
	// Addresses are the addresses of further nodes. If a node does not respond or is unavailable, the next one is tried.
	Addresses []string

	Token      string        // the token that is sent with each call; "" for calls that need none
	Namespace  string        // the path of the namespace in which calls work; "" is the root namespace
	WrapTTL    string        // the TTL of the single-use tokens that responses are wrapped under; "" for no wrapping
	TLS        TLSConfig     // the trusted authorities and the client certificate
	Timeout    time.Duration // the limit for one call with all its retries; 0 is DefaultTimeout
	MaxRetries int           // how often a call tries all nodes again; 0 is DefaultMaxRetries, NoRetries is never
	Header     http.Header   // sent with each call, in addition to the client's own headers; not with its checks of a node's health

	// AttemptTimeout limits each attempt at one node; after it the next node is tried. It must be long enough for slow operations, such as
	// creating a login at a slow database. With 0 an attempt lasts for as long as its node responds to health checks, and at a single
	// address until Timeout.
	AttemptTimeout time.Duration

	// RenewAfter is the share of a TTL after which Renewers and Keepers renew, from 0.1 to 0.75. 0 is a half, or 0.7 with a token whose
	// uses are limited. With other tokens, a renewal stays open for a minute while further ones are sent, even if a timeout above is
	// shorter.
	RenewAfter float64

	// OnlyKnownNodes refuses a redirect unless it leads to the same path at one of the addresses, so that the token reaches no
	// other server.
	OnlyKnownNodes bool

	// Transport sends the requests, for needs that the field TLS cannot describe; TLS is then ignored. To get away from a node that has
	// failed, the Client calls the transport's CloseIdleConnections, if it has that method, and sets Close on the next request.
	Transport http.RoundTripper
}

// TLSConfig sets the trusted authorities and the client certificate. All fields but ServerName and SkipVerify are
// file names. When the files change, new connections use the new content. Files that are not usable, such as a
// certificate whose key is not written yet, are ignored until they are.
type TLSConfig struct {
	CACert     string // PEM file of trusted authorities; without it and CAPath, the system's are used
	CAPath     string // a directory of such files; it is ignored if CACert is set
	ClientCert string // PEM file of the client's certificate; it needs ClientKey
	ClientKey  string // PEM file of its key
	ServerName string // name to verify, if it differs from the host of the address
	SkipVerify bool   // do not verify the server's certificate: for experiments only
}

// Env reads one of the environment variables that Vault and OpenBao share, by its name without the prefix ("ADDR").
// BAO_* takes precedence over VAULT_*. It returns the value and the full name of the variable, both empty if neither
// is set; an empty variable counts as unset.
func Env(name string) (value, variable string) {
	for _, prefix := range [...]string{"BAO_", "VAULT_"} {
		if v := os.Getenv(prefix + name); v != "" {
			return v, prefix + name
		}
	}
	return "", ""
}

// ConfigFromEnv reads ADDR (of several nodes, separated by commas), TOKEN, NAMESPACE, WRAP_TTL, CACERT, CAPATH,
// CLIENT_CERT, CLIENT_KEY, TLS_SERVER_NAME, SKIP_VERIFY, CLIENT_TIMEOUT and MAX_RETRIES, each as BAO_* or VAULT_*.
func ConfigFromEnv() (Config, error) {
	env := func(name string) string { v, _ := Env(name); return v }
	config := Config{
		Address:   env("ADDR"),
		Token:     env("TOKEN"),
		Namespace: env("NAMESPACE"),
		WrapTTL:   env("WRAP_TTL"),
		TLS: TLSConfig{
			CACert:     env("CACERT"),
			CAPath:     env("CAPATH"),
			ClientCert: env("CLIENT_CERT"),
			ClientKey:  env("CLIENT_KEY"),
			ServerName: env("TLS_SERVER_NAME"),
		},
	}

	if v, name := Env("SKIP_VERIFY"); name != "" {
		skip, err := strconv.ParseBool(v)
		if err != nil {
			return Config{}, fmt.Errorf("%s is %q: it must be true or false", name, v)
		}
		config.TLS.SkipVerify = skip
	}

	if v, name := Env("CLIENT_TIMEOUT"); name != "" {
		timeout, err := duration.Parse(v)
		if err != nil {
			return Config{}, fmt.Errorf("%s is %q: it must be seconds or a duration such as 30s", name, v)
		}
		config.Timeout = timeout
	}

	if v, name := Env("MAX_RETRIES"); name != "" {
		retries, err := strconv.Atoi(v)
		if err != nil || retries < 0 {
			return Config{}, fmt.Errorf("%s is %q: it must be a number, 0 or more", name, v)
		}
		config.MaxRetries = retries

		// In the environment 0 means no retries, but in a Config it means the default.
		if retries == 0 {
			config.MaxRetries = NoRetries
		}
	}

	return config, nil
}
