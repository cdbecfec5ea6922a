package kit

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lazy"
)

// hint returns what to try after a refusal: the advice for that specific error if there is any, or else that for its class.
func (rep *Reporter) hint(e *client.Error) string {
	if hint := rep.specificHint(e); hint != "" {
		return hint
	}

	switch e.Code {
	case client.Denied:
		return rep.hintOfDenial(e)
	case client.NotFound:
		return hintOfAbsence(e)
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
		// An error without the server's list of messages has come from a proxy.
		if e.Errors == nil {
			return "check whether it took effect before you repeat it: a proxy got no response from its node."
		}
		return "check whether it took effect before you repeat it."
	case client.Upstream, client.Internal:
		return "the node's log for details."
	}
	return "correct the request; \"leasehold path-help " + pathOf(e) + "\" lists the parameters."
}

// hintOfAbsence returns the hint for a 404.
func hintOfAbsence(e *client.Error) string {
	switch text := strings.Join(e.Errors, "\n"); {
	case strings.Contains(text, "unsupported path"):
		first, _, _ := strings.Cut(pathOf(e), "/")
		return "check the path; \"leasehold path-help " + first + "\" lists those that exist."
	case text == "" || strings.Contains(text, "no handler for route"):
		return "check the path; \"leasehold secrets list\" shows what is mounted."
	}

	// Any other message already says what is missing.
	return ""
}

// LacksRule reports whether the server has accepted a token, and refused the request because its policies do not grant it.
func LacksRule(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Code == client.Denied && (says(e, "no policy ") || says(e, " does not grant "))
}

// says reports whether a message of the server contains a text.
func says(e *client.Error, text string) bool {
	return slices.ContainsFunc(e.Errors, func(message string) bool { return strings.Contains(message, text) })
}

// loginPath matches the path "login" of an auth method, and the paths below it. Its group is the path of the mount.
var loginPath = lazy.Regexp(`(?:^|/)(auth/.+/)login(?:/|$)`)

// CheckLoginMount returns the first thing to try if a login was denied, and "" for other errors. The server does not tell a caller
// without a token whether the method is enabled.
func CheckLoginMount(err error) string {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Code != client.Denied {
		return ""
	}

	match := loginPath().FindStringSubmatch(pathOf(e))
	if match == nil {
		return ""
	}
	return `check with "leasehold auth list" that ` + match[1] + " is enabled"
}

// pathOf returns the API path of a refused request, without "/v1/". If the URL cannot be parsed, it returns a placeholder for hints.
func pathOf(e *client.Error) string {
	target, err := url.Parse(e.URL)
	if err != nil {
		return "PATH"
	}
	_, path, _ := strings.Cut(target.Path, "/v1/")
	return path
}

// hintOfDenial returns the hint for a denied request. The cases that the server's message identifies come first.
func (rep *Reporter) hintOfDenial(e *client.Error) string {
	from := rep.conn.tokenSource()
	switch {
	case says(e, " does not grant create,update ") && strings.Contains(pathOf(e), "/creds/"):
		return `reading the path, which is how credentials are leased: "leasehold read", or -path with "leasehold run".`
	case LacksRule(e):
		return "add what is missing to a policy of the token, if the path is spelt right, or use another token (" + from +
			"). \"leasehold token lookup\" lists its policies."
	case says(e, "belongs to another namespace"):
		return "the token's own namespace, with -namespace or VAULT_NAMESPACE."
	case says(e, "can only be used to unwrap"):
		return `"leasehold unwrap" with this token, and then the token that it returns.`
	case CheckLoginMount(e) != "":
		return CheckLoginMount(e) + "; if it is, the node's log says why the login was refused."
	case from == noToken:
		return "log in with \"leasehold login\", or set VAULT_TOKEN: " + from + "."
	case pathOf(e) == "auth/token/lookup-self":
		return "log in again with \"leasehold login\": the token is invalid or has expired (" + from + ")."

	// A bare "permission denied" names no missing rule, so the token itself was not accepted.
	case slices.Equal(e.Errors, []string{client.ErrDenied.Error()}):
		return "log in again with \"leasehold login\": the token is invalid, has expired, or is bound to other addresses (" + from + ")."
	}
	return "\"leasehold token lookup\" shows what the token may do (" + from + "); \"leasehold login\" logs in with another."
}

// hints says what to try after an error, by its error code. Not every code has an entry.
var hints = map[client.ErrorCode]string{
	client.CodeNamespaceNotFound: `check -namespace and VAULT_NAMESPACE; "leasehold namespace list" lists the child namespaces.`,
	client.CodeMountNotVisible: `"leasehold secrets list": there may be no mount at that path. Or the token has no access to it: ` +
		`"leasehold token capabilities PATH".`,
	client.CodePathInUse: `another -path; "leasehold secrets list" and "leasehold auth list" ` +
		`show the paths in use.`,
	client.CodeNeedsRootNamespace: "what the message suggests, or ask an administrator of the root namespace: no policy here can grant it.",
	client.CodeMountNotFound:      `"leasehold secrets list" and "leasehold auth list" show what is mounted where.`,
	client.CodeTokenNotFound:      `another token: this one is invalid or has expired. For the ID of a lease, use "leasehold lease".`,
	client.CodeNotInitialized:     "the command above, once for the whole cluster; it prints the root token.",
	client.CodeNoCluster:          "start the missing nodes; each node logs which others it can see.",
	client.CodeAlreadyInitialized: `the root token that was shown at initialization; ` +
		`"leasehold operator init -status" only checks.`,
	client.CodeNoOtherVoter: `"leasehold operator members": ` +
		`the leader can only hand over to another healthy voter, and there is none.`,
	client.CodeMemberNotFound: `"leasehold operator raft list-peers" shows the members' names.`,
	client.CodeMemoryLow:      `"leasehold operator members" shows the memory use and limit of each node.`,
	client.CodeGossipDisabled: "set gossip.address and gossip.key_file on every node and restart it.",
	client.CodeFingerprintInvalid: `"leasehold operator seal-key status" shows the fingerprints of the ` +
		`keys that the nodes have.`,
	client.CodeLeaseQuotaExceeded:   `revoke leases that are not needed: "leasehold quota list" shows the largest users of each quota.`,
	client.CodeStorageQuotaExceeded: `"leasehold quota storage", in the root namespace, shows what kind of data the tenant has most of.`,
	client.CodeAtMostExceeded:       "the same command with -preview instead of -at-most, to see what it covers.",
	client.CodeLeaseNotFound: whatIsLeased + " Or it belongs to another token, even of the same login: " +
		"the default policy covers only a token's own leases.",
	client.CodeLeaseExpired:      whatIsLeased,
	client.CodeLeaseNotRenewable: "a new one: this one cannot be extended.",
	client.CodeMaxTTLReached:     "a new one: this one cannot be extended.",
	client.CodeLeaseIrrevocable: `"leasehold lease lookup" shows the error; ` +
		`remove its cause, then revoke again with -sync.`,
	client.CodeRenewalFailed: "fix the target, then renew again: the lease is unchanged.",
	client.CodeRevocationFailed: `fix the target: the lease is invalid, and its revocation is retried. ` +
		`"leasehold lease lookup ID" shows the last error and the next attempt.`,
	client.CodeWrappingTokenMissing: "the wrapping token as the argument: your own token is not one.",
}

// whatIsLeased is the hint for a lease that was not found or has expired.
const whatIsLeased = `"leasehold lease list PREFIX" shows the leases that exist; this one may have ended.`

// databaseKinds are names that people try as types of mounts. All of these databases are served by the engine "database".
var databaseKinds = []string{"postgresql", "postgres", "mysql", "mariadb", "redis", "valkey"}

// specificHint returns what to try after one specific error, "" if there is no advice for it.
func (rep *Reporter) specificHint(e *client.Error) string {
	if e.ErrorCode == client.CodeMountTypeUnknown {
		types, methods := rep.mountTypes()

		// The server's message ends with the type that was asked for: "plugin not found in the catalog: TYPE".
		_, asked, _ := strings.Cut(e.Reason(), "catalog: ")
		switch {
		case strings.HasPrefix(pathOf(e), "sys/auth/"):
			types = methods
		case slices.Contains(methods, asked):
			return "\"leasehold auth enable " + asked + "\": it is an auth method, not a secrets engine."
		case slices.Contains(databaseKinds, asked):
			return "\"leasehold secrets enable -path=" + asked + " database\": one engine serves all kinds of databases."
		}
		return "one of the available types: " + strings.Join(types, ", ") + "."
	}

	// A drill's refusal to call a target is recognized by its text, because renewals and revocations report it under their own error codes.
	if strings.Contains(strings.Join(e.Errors, "\n"), "this cluster is a drill") {
		return "the same command against the real cluster, with -address or VAULT_ADDR: a drill stays a drill."
	}

	// This response comes from net/http, before any handler could give it a code.
	if target, err := url.Parse(e.URL); err == nil && strings.Contains(e.Body, "HTTP request to an HTTPS server") {
		return "the same address with https://, as in: export VAULT_ADDR=https://" + target.Host
	}

	// An address that was copied from the browser has the path of the web UI, below which no path of the API exists.
	noSuchPath := e.Code == client.NotFound || e.Code == client.Unsupported
	if target, err := url.Parse(e.URL); err == nil && noSuchPath && strings.HasPrefix(target.Path, "/ui/") {
		return "the address without the path of the web UI, as in: export VAULT_ADDR=" + target.Scheme + "://" + target.Host
	}

	// The server's own advice takes precedence over the table.
	if e.Hint != "" {
		return e.Hint + "."
	}
	return hints[e.ErrorCode]
}

// unreachable explains an error without a response. It always names the address and where it was set, because a wrong
// address is the usual cause.
func (rep *Reporter) unreachable(err error) (what, try string) {
	at := rep.conn.AddressSource()
	other := "name another node with -address or VAULT_ADDR."

	_, wrongName := errors.AsType[x509.HostnameError](err)
	outdated, invalid := errors.AsType[x509.CertificateInvalidError](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, foreign := errors.AsType[tls.RecordHeaderError](err)
	_, name := errors.AsType[*net.DNSError](err)

	// An error of verification wraps its reason, so the specific problems with a certificate come before the general case.
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) && lacksPort(rep.conn.address()):
		return "nothing is listening at " + at + ".", "the address with its port, usually 8200, as in " + client.DefaultAddress + "."
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing is listening at " + at + ".", "start that node, or " + other + " For a trial, \"leasehold server -dev\" starts one."
	case foreign || errors.Is(err, http.ErrSchemeMismatch):
		return at + " speaks plain http, not https.",
			"the same address with http://, as in: export VAULT_ADDR=" + plainAddress(rep.conn.address())
	case wrongName:
		return "the certificate of " + at + " is for another name.",
			"one of its names in the address, or with -tls-server-name or VAULT_TLS_SERVER_NAME."
	case invalid && outdated.Reason == x509.Expired:
		return "the certificate of " + at + " has expired or is not valid yet.",
			"check this machine's clock; if it is right, renew the node's certificate (\"leasehold cluster renew\")."
	case strings.Contains(err.Error(), "tls: certificate required"):
		return at + " requires a client certificate.", "-client-cert and -client-key, or VAULT_CLIENT_CERT and VAULT_CLIENT_KEY. " +
			"Or this is the port between the nodes, usually 8201, and not the API's."
	case certificate:
		return "the certificate of " + at + " is not trusted.", "-ca-cert or VAULT_CACERT with the authority that signed it."
	case name:
		return "the host name in " + at + " cannot be resolved.", other
	case errors.Is(err, context.DeadlineExceeded) || os.IsTimeout(err):
		return at + " did not respond in time.", "\"leasehold status\" to see whether the cluster has a leader; " +
			"VAULT_CLIENT_TIMEOUT to wait longer. The request may have taken effect: check before you repeat it."
	}
	return "no valid response from " + at + ".", other + " Or this is the port between the nodes, usually 8201, and not the API's."
}

// lacksPort reports whether an address, or the first of a list, is a URL without a port.
func lacksPort(address string) bool {
	first, _, _ := strings.Cut(address, ",")
	target, err := url.Parse(first)
	return err == nil && target.Host != "" && target.Port() == ""
}

// plainAddress returns an address, or a list of them, with http instead of https.
func plainAddress(address string) string { return strings.ReplaceAll(address, "https://", "http://") }
