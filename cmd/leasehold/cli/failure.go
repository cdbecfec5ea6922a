package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

// exitCode ends a command whose result has been reported already.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit %d", int(e)) }

// usageError is the error of a wrong command line.
type usageError struct{ message string }

func (e *usageError) Error() string { return e.message }

func usagef(format string, args ...any) error { return &usageError{fmt.Sprintf(format, args...)} }

// failure is an error with what the command was doing and what the user can try. Without a hint of its own the hint
// is derived from err.
type failure struct {
	doing string
	err   error
	try   string
	local bool // a local error, whatever err is

	outcome string // a sentence about what was or was not done; may be empty
}

func (f *failure) Error() string { return f.doing + ": " + f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// failed adds what a request was for to its error. It returns nil if err is nil.
func failed(err error, doing string, args ...any) error {
	if err == nil {
		return nil
	}
	if f, ok := errors.AsType[*failure](err); ok {
		return f // it already has a more precise description
	}
	if u, ok := errors.AsType[*usageError](err); ok {
		return u
	}
	return &failure{doing: fmt.Sprintf(doing, args...), err: err}
}

// localf returns a failure that the server did not cause.
func localf(err error, doing, try string) error {
	return &failure{doing: doing, err: err, try: try, local: true}
}

// reporter prints errors, with what the user can try.
type reporter struct {
	out        *output
	conn       *connection
	mountTypes func() (engines, methods []string) // the types that the server offers
}

// report prints an error, if there is one, and returns the exit code.
func (rep *reporter) report(cmd *cobra.Command, err error) int {
	if err == nil {
		return exitDone
	}
	if code, ok := errors.AsType[exitCode](err); ok {
		return int(code)
	}
	if request, ok := errors.AsType[*dryRunResult](err); ok {
		fmt.Fprintln(rep.out.stdout, request.text)
		return exitDone
	}
	if usage, ok := errors.AsType[*usageError](err); ok {
		fmt.Fprintf(rep.out.stderr, "%s\n\nTry: %s -help\n", usage.message, cmd.CommandPath())
		return exitLocal
	}
	f, ok := errors.AsType[*failure](err)
	if !ok { // from the parser or from a command of another package
		fmt.Fprintf(rep.out.stderr, "Error: %v\n", err)
		return exitLocal
	}
	what, why, try, code := rep.explain(f)
	fmt.Fprintf(rep.out.stderr, "%s %s: %s\n", rep.out.paint(rep.out.stderr, red, "Error"), f.doing, what)
	if why != "" {
		fmt.Fprintf(rep.out.stderr, "\n%s\n", why)
	}
	if f.outcome != "" {
		fmt.Fprintf(rep.out.stderr, "\n%s\n", f.outcome)
	}
	if f.try != "" {
		try = f.try
	}
	if try != "" {
		fmt.Fprintf(rep.out.stderr, "\nTry: %s\n", try)
	}
	return code
}

// withCode reports err now, and ends the command with another exit code.
func (rep *reporter) withCode(code int, err error) error {
	if rep.report(nil, err) == exitDone {
		return nil // a dry run
	}
	return exitCode(code)
}

// explain returns what happened, the details, what to try, and the exit code.
func (rep *reporter) explain(f *failure) (what, why, try string, code int) {
	if errors.Is(f.err, context.Canceled) {
		return "interrupted", "", "", exitLocal
	}
	if f.local || errors.Is(f.err, client.ErrPath) {
		return f.err.Error(), "", "", exitLocal
	}
	if refused, ok := errors.AsType[*client.Error](f.err); ok {
		return refusal(refused), quoteAnswer(refused), rep.hint(refused), exitServer
	}
	what, try = rep.unreachable(f.err)
	return what, f.err.Error(), try, exitServer
}

// refusal describes in one line which side caused the refusal.
func refusal(e *client.Error) string {
	if e.ErrorCode == client.CodeAlreadyInitialized {
		return "the cluster is already initialized. Vault's wording follows, for programs that match it."
	}
	if e.StatusCode >= http.StatusInternalServerError {
		return "the server could not carry out the request."
	}
	return "the server refused the request."
}

// quoteAnswer formats the server's message like Vault's CLI, because scripts search for it.
func quoteAnswer(e *client.Error) string {
	var out strings.Builder
	fmt.Fprintf(&out, "URL: %s %s\nCode: %d. ", e.Method, e.URL, e.StatusCode)
	switch {
	case len(e.Errors) > 0:
		out.WriteString("Errors:\n")
		for _, text := range e.Errors {
			fmt.Fprintf(&out, "\n* %s", strings.TrimSpace(text))
		}
	case e.Body != "":
		out.WriteString("Raw message:\n\n" + e.Body)
	default:
		out.WriteString(http.StatusText(e.StatusCode))
	}
	if e.RequestID != "" && e.StatusCode >= http.StatusInternalServerError {
		out.WriteString("\n\nIn the nodes' logs: request_id " + e.RequestID)
	}
	return out.String()
}

// hint returns what to try after a refusal, by its error code or else by its class.
func (rep *reporter) hint(e *client.Error) string {
	if hint := rep.specificHint(e); hint != "" {
		return hint
	}
	switch e.Code {
	case client.Denied:
		return rep.hintOfDenial(e)
	case client.NotFound:
		return "check the path; \"leasehold secrets list\" shows what is mounted."
	case client.Unsupported:
		return "another command for this path: read, write, list or delete."
	case client.Conflict:
		return "again once the cause above is resolved."
	case client.TooLarge:
		return "a smaller request."
	case client.Limited:
		return "again in a moment, or with fewer requests at once."
	case client.Unavailable:
		return "again in a moment; \"leasehold status\" shows whether the cluster has a leader. Nothing was changed."
	case client.Uncertain:
		return "check whether it took effect before you repeat it: the cluster lost its leader in the meantime."
	case client.Upstream, client.Internal:
		return "the node's log for details; the engine's target may be down."
	}
	return "correct the request; \"leasehold path-help " + pathOf(e) + "\" lists the parameters."
}

func pathOf(e *client.Error) string {
	target, err := url.Parse(e.URL)
	if err != nil {
		return "PATH"
	}
	_, path, _ := strings.Cut(target.Path, "/v1/")
	return path
}

func (rep *reporter) hintOfDenial(e *client.Error) string {
	from := rep.conn.tokenSource()
	switch {
	case from == noToken:
		return "log in with \"leasehold login\", or set VAULT_TOKEN: " + from + "."
	case pathOf(e) == "auth/token/lookup-self":
		return "log in again with \"leasehold login\": the token is invalid or has expired (" + from + ")."
	}
	return "\"leasehold token lookup\" shows what the token may do (" + from + "); \"leasehold login\" logs in with another."
}

// hints say what to try after the errors that have a code.
var hints = map[client.ErrorCode]string{
	client.CodeNamespaceNotFound: `check -namespace and VAULT_NAMESPACE; "leasehold namespace list" lists the child namespaces.`,
	client.CodeMountNotVisible: `"leasehold secrets list": there may be no mount at that path. Or the token has no access to it: ` +
		`"leasehold token capabilities PATH".`,
	client.CodePathInUse: `another -path; "leasehold secrets list" and "leasehold auth list" ` +
		`show the paths in use.`,
	client.CodeMountNotFound:  `"leasehold secrets list" and "leasehold auth list" show what is mounted where.`,
	client.CodeTokenNotFound:  "another token: this one is invalid or has expired.",
	client.CodeNotInitialized: "the command above, once for the whole cluster; it prints the root token.",
	client.CodeNoCluster:      "start the missing nodes; each node logs which others it can see.",
	client.CodeAlreadyInitialized: `the root token that was shown at initialization; ` +
		`"leasehold operator init -status" only checks.`,
	client.CodeNoOtherVoter: `"leasehold operator members": ` +
		`the leader can only hand over to another healthy voter, and there is none.`,
	client.CodeMemberNotFound: `"leasehold operator raft list-peers" shows the members' names.`,
	client.CodeMemoryLow:      `"leasehold operator members" shows the memory use and limit of each node.`,
	client.CodeGossipDisabled: "set gossip.address and gossip.key_file on every node and restart it.",
	client.CodeFingerprintInvalid: `"leasehold operator seal-key status" shows the fingerprints of the ` +
		`keys that the nodes have.`,
	client.CodeLeaseQuotaExceeded: `revoke leases that are not needed: "leasehold quota list" shows the largest users of each quota.`,
	client.CodeAtMostExceeded:     "the same command with -preview instead of -at-most, to see what it covers.",
	client.CodeLeaseNotFound:      whatIsLeased,
	client.CodeLeaseExpired:       whatIsLeased,
	client.CodeLeaseNotRenewable:  "a new one: this one cannot be extended.",
	client.CodeMaxTTLReached:      "a new one: this one cannot be extended.",
	client.CodeLeaseIrrevocable: `"leasehold lease lookup" shows the error; ` +
		`remove its cause, then revoke again with -sync.`,
	client.CodeRenewalFailed: "fix the target, then renew again: the lease is unchanged.",
	client.CodeRevocationFailed: `fix the target: the lease is invalid, and its revocation is retried. ` +
		`"leasehold lease lookup ID" shows the last error and the next attempt.`,
	client.CodeWrappingTokenMissing: "the wrapping token as the argument: your own token is not one.",
}

const whatIsLeased = `"leasehold lease list PREFIX" shows the leases that exist; this one may have ended.`

// specificHint returns what to try after one specific error, "" if there is no advice for it.
func (rep *reporter) specificHint(e *client.Error) string {
	if e.ErrorCode == client.CodeMountTypeUnknown {
		types, methods := rep.mountTypes()
		if strings.HasPrefix(pathOf(e), "sys/auth/") {
			types = methods
		}
		return "one of the available types: " + strings.Join(types, ", ") + "."
	}
	// Renewals and revocations quote this error as that of the target, under their own codes.
	if strings.Contains(strings.Join(e.Errors, "\n"), "this cluster is a drill") {
		return "the same command against the real cluster, with -address or VAULT_ADDR: a drill stays a drill."
	}
	// This response comes from net/http, before any handler could give it a code.
	if target, err := url.Parse(e.URL); err == nil && strings.Contains(e.Body, "HTTP request to an HTTPS server") {
		return "the same address with https://, as in: export VAULT_ADDR=https://" + target.Host
	}
	return hints[e.ErrorCode]
}

// unreachable explains an error without a response. It always names the address and where it was set, because a wrong
// address is the usual cause.
func (rep *reporter) unreachable(err error) (what, try string) {
	at := rep.conn.addressSource()
	other := "name another node with -address or VAULT_ADDR."
	_, wrongName := errors.AsType[x509.HostnameError](err)
	outdated, invalid := errors.AsType[x509.CertificateInvalidError](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, foreign := errors.AsType[tls.RecordHeaderError](err)
	_, name := errors.AsType[*net.DNSError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing is listening at " + at + ".", "start a node (\"leasehold server -dev\"), or " + other
	case foreign || errors.Is(err, http.ErrSchemeMismatch):
		return at + " speaks plain http, not https.", "the same address with http://, as in: export VAULT_ADDR=" + plainAddress(rep.conn.address())
	case wrongName:
		return "the certificate of " + at + " is for another name.", "one of its names in the address, or with -tls-server-name or VAULT_TLS_SERVER_NAME."
	case invalid && outdated.Reason == x509.Expired:
		return "the certificate of " + at + " has expired or is not valid yet.", "check this machine's clock; if it is right, renew the node's certificate (\"leasehold tls cert create\")."
	case strings.Contains(err.Error(), "tls: certificate required"):
		return at + " requires a client certificate.", "-client-cert and -client-key, or VAULT_CLIENT_CERT and VAULT_CLIENT_KEY."
	case certificate:
		return "the certificate of " + at + " is not trusted.", "-ca-cert or VAULT_CACERT with the authority that signed it."
	case name:
		return "the host name in " + at + " cannot be resolved.", other
	case errors.Is(err, context.DeadlineExceeded) || os.IsTimeout(err):
		return at + " did not respond in time.", "\"leasehold status\" to see whether the cluster has a leader; VAULT_CLIENT_TIMEOUT to wait longer. The request may have taken effect: check before you repeat it."
	}
	return "no valid response from " + at + ".", other
}

// plainAddress returns an address, or a list of them, with http instead of https.
func plainAddress(address string) string { return strings.ReplaceAll(address, "https://", "http://") }

// quote puts text in double quotes without escaping.
func quote(text string) string { return `"` + text + `"` }

// sentence formats a library's message like the CLI's own.
func sentence(text string) string {
	if text == "" {
		return text
	}
	text = strings.TrimSuffix(numberError.ReplaceAllStringFunc(text, plainMessage), ".")
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// numberError matches Go's error for an invalid number or boolean.
var numberError = regexp.MustCompile(`strconv\.(\w+): parsing ("[^"]*"): (invalid syntax|value out of range)`)

// plainMessage rewrites that error for users.
func plainMessage(text string) string {
	switch m := numberError.FindStringSubmatch(text); {
	case m[3] == "value out of range":
		return m[2] + " is too large"
	case m[1] == "ParseBool":
		return m[2] + " is neither true nor false"
	case m[1] == "ParseUint":
		return m[2] + " is not a whole number, or is negative"
	default:
		return m[2] + " is not a whole number"
	}
}
