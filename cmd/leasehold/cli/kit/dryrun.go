package kit

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/client"
)

// dryRunTransport replaces the network in a dry run. Instead of sending a request, it fails with a dryRunResult that describes the request
// or the policy that it needs.
type dryRunTransport struct {
	show func(*http.Request) (string, error) // makes the description
}

// dryRunResult is the error that ends a dry run. It has the description of the first request.
type dryRunResult struct{ text string }

func (*dryRunResult) Error() string { return "the request was shown and not sent" }

// RoundTrip implements http.RoundTripper.
func (r dryRunTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	text, err := r.show(request)
	if request.Body != nil {
		request.Body.Close()
	}
	if err != nil {
		return nil, err
	}
	return nil, &dryRunResult{text}
}

// IsDryRun reports whether requests are shown instead of sent.
func (conn *Connection) IsDryRun() bool { return conn.flags.outputCurl || conn.flags.outputPolicy }

// WithoutDryRun returns a copy of the connection whose clients do send their requests.
func (conn *Connection) WithoutDryRun() *Connection {
	other := *conn
	other.flags.outputCurl, other.flags.outputPolicy = false, false
	return &other
}

// configureDryRun makes a client with config send nothing if this is a dry run.
func (conn *Connection) configureDryRun(config *client.Config) error {
	switch {
	case conn.flags.outputCurl && conn.flags.outputPolicy:
		return Usagef("Cannot use -output-curl-string with -output-policy!")
	case conn.flags.outputCurl:
		config.Transport = dryRunTransport{func(r *http.Request) (string, error) { return conn.curl(r, config.TLS) }}
	case conn.flags.outputPolicy:
		config.Transport = dryRunTransport{func(r *http.Request) (string, error) { return conn.policyFor(r), nil }}
	default:
		return nil
	}

	config.MaxRetries = client.NoRetries
	return nil
}

// curl returns the curl command for a request, in the format of Vault's CLI. It refers to the caller's token by its variable or file. The
// body is shown as it is, with any secrets in it.
func (conn *Connection) curl(r *http.Request, tls client.TLSConfig) (string, error) {
	words := []string{"curl"}
	if r.Method != http.MethodGet {
		words = append(words, "-X", r.Method)
	}

	for _, file := range []struct{ option, name string }{
		{"--cacert", tls.CACert}, {"--capath", tls.CAPath}, {"--cert", tls.ClientCert}, {"--key", tls.ClientKey},
	} {
		if file.name != "" {
			words = append(words, file.option, shellQuote(file.name))
		}
	}
	if tls.SkipVerify {
		words = append(words, "--insecure")
	}

	// An idempotency key that the client has generated is omitted, because a second run with it would not create a lease. Such a key is
	// recognized by the number of the attempt that comes with it. A key that the user has set with -header stays.
	names := make([]string, 0, len(r.Header))
	made := r.Header.Get("Idempotency-Key-Attempt") == ""
	for name := range r.Header {
		if made || !strings.HasPrefix(name, "Idempotency-Key") {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	// Headers are in double quotes, so that the shell expands the expression that stands for the token.
	for _, name := range names {
		for _, value := range r.Header[name] {
			value = doubleQuoteEscaper.Replace(value)
			switch name {
			case "X-Vault-Token":
				value = conn.tokenInShell()
			case "Authorization":
				value = "Bearer $VAULT_TOKEN"
			}
			words = append(words, "-H", `"`+name+": "+value+`"`)
		}
	}

	data, err := curlData(r)
	if err != nil {
		return "", err
	}

	// The URL is quoted only if it has characters that are special to a shell.
	address := r.URL.String()
	if strings.ContainsAny(address, "&?'\"$`\\ ();<>|*[]#~!") {
		address = shellQuote(address)
	}
	return strings.Join(append(append(words, data...), address), " "), nil
}

// curlData returns the curl options for a body: the body itself, or standard input if the body is a stream. A body of
// null means that there is none.
func curlData(r *http.Request) ([]string, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return nil, nil
	}
	if r.ContentLength < 0 || r.GetBody == nil {
		return []string{"--data-binary", "@-"}, nil
	}

	body, err := io.ReadAll(r.Body)
	if err != nil || len(body) == 0 || string(body) == "null" {
		return nil, err
	}
	return []string{"-d", shellQuote(string(body))}, nil
}

// tokenInShell returns the shell expression for the token, for use in double quotes. If the token came from -token, there is nothing to
// refer to, and the expression is $VAULT_TOKEN.
func (conn *Connection) tokenInShell() string {
	if conn.flags.token == "" {
		if _, variable := client.Env("TOKEN"); variable != "" {
			return "$" + variable
		}
		if token, err := storedToken(); err == nil && token != "" {
			return "$(cat ~/" + TokenFileName + ")"
		}
	}
	return "$VAULT_TOKEN"
}

// shellQuote puts text in single quotes for a shell.
func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'"'"'`) + "'" }

// doubleQuoteEscaper escapes text for the double quotes of a shell.
var doubleQuoteEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`")

// policyFor returns a policy rule for a request, in the format of Vault's CLI.
func (conn *Connection) policyFor(r *http.Request) string {
	path := strings.Trim(strings.TrimPrefix(r.URL.Path, "/v1/"), "/")

	capabilities := []string{"create", "update"}
	switch list := r.URL.Query().Get("list"); {
	case r.Method == http.MethodDelete:
		capabilities = []string{"delete"}
	case r.Method == http.MethodPatch:
		capabilities = []string{"patch"}
	case r.Method == http.MethodGet && list == "true":
		capabilities = []string{"list"}
	case r.Method == http.MethodGet:
		capabilities = []string{"read"}
	}

	if conn.needsSudo(r) {
		capabilities = append(capabilities, "sudo")
	}
	return fmt.Sprintf("path %q {\n  capabilities = [\"%s\"]\n}", path, strings.Join(capabilities, `", "`))
}
