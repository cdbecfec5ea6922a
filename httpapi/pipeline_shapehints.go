package httpapi

import (
	"cmp"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// These hints are for mistakes in a request that was put together by hand. Callers without a token get them too, so they are fixed texts,
// and depend neither on what exists nor on whether a token is valid (T2, T29).
const (
	hintMissingPrefix = "put /v1/ in lower case directly after the host and port, as in /v1/sys/health; VAULT_ADDR needs no path"
	hintDoubledPrefix = "leave v1/ out of the address or the path: the URL has it twice, which only a mount or namespace named v1 needs"

	hintMissingToken  = "send a token in the header X-Vault-Token: it is missing or empty, as when its variable is not set"
	hintMisnamedToken = "send the token in a header named exactly X-Vault-Token: other names are not read"
	hintTokenInQuery  = "send the token in the header X-Vault-Token: one in the URL does not authenticate, and may end up in logs"
	hintAuthorization = `send the token in the header X-Vault-Token, or as "Authorization: Bearer TOKEN": other forms are not read`
	hintBearerInToken = "send only the token in the header X-Vault-Token, without the word Bearer"

	hintQuotedToken  = "send the token alone: this one has quotes or spaces around it or in it, as after copying it from JSON or a .env file"
	hintForeignToken = "use a token of Leasehold, which begins with lhs.: this one has the form of a token of Vault or OpenBao"

	hintOfVariable = "put the header into double quotes: the token begins with $, so the shell has not replaced the variable"
	hintNoToken    = "send a token, which begins with lhs.: this looks like an accessor, a role ID or a secret ID, which are no tokens"

	hintOfBody = `send one JSON object, in single quotes for the shell, as in -d '{"ttl": "1h"}'. ` +
		`A file such as a policy goes into a field: jq -Rs '{policy: .}' FILE | curl -d @-`

	hintLoginName      = "put the user's name into the path, as in login/NAME, and send only the password in the body"
	hintLoginMethod    = `log in with POST, and send the credentials in the body: "leasehold write" and curl -d do that`
	hintLoginNamespace = "check the credentials and the path; if the user or role is in a namespace, " +
		"name that with -namespace or the header X-Vault-Namespace"
	hintPartOfID = "give the whole ID, which begins with the path that issued the lease: if a list of PREFIX showed NAME, it is PREFIX/NAME"
)

const (
	// headerLibrary is sent by the client libraries of Leasehold and Vault.
	headerLibrary = "X-Vault-Request"
	// headerGuessedToken is a name that people try for headerToken. It does not authenticate.
	headerGuessedToken = internalPrefix + "Token"
)

// hintOfShape returns the hint for a request whose URL or headers have the wrong form, "" if that is not the cause of err.
func (c *call) hintOfShape(err error) string {
	if errors.Is(err, errNotFound) {
		return hintMissingPrefix
	}

	// A path that leads nowhere is denied or not found, depending on the token. All these errors get the same hint.
	leadsNowhere := lease.CodeOf(err) == lease.Denied || errors.Is(err, route.ErrNoNamespace) || (c.mount == nil && err == c.pathErr)
	if leadsNowhere && strings.HasPrefix(c.fullPath, "v1/") {
		return hintDoubledPrefix
	}

	// No ID is without a slash, so this says nothing about the leases that exist.
	if c.leaseID != "" && !strings.Contains(c.leaseID, "/") && isUnknownLease(err) {
		return hintPartOfID
	}

	// A login needs no token. If it is refused for lack of one, its path or its method is wrong.
	switch {
	case !c.refusesToken(err):
		return ""
	case c.looksLikeLogin() && c.op == route.OpRead:
		return hintLoginMethod
	case c.looksLikeLogin() && c.params["username"] != nil && strings.HasSuffix(c.fullPath, "/login"):
		return hintLoginName
	case c.looksLikeLogin():
		return ""
	case c.comesFromLibrary():
		return hintOfTokenForm(c.bearer())
	}
	return cmp.Or(c.hintOfTokenPlace(), hintOfTokenForm(c.bearer()))
}

// isUnknownLease reports whether err is one of Vault's errors for an ID that no lease has.
func isUnknownLease(err error) bool {
	e, ok := errors.AsType[*lease.Error](err)
	return ok && e.ErrorCode == lease.ErrLeaseNotFound.ErrorCode
}

// foreignToken matches the tokens of Vault and OpenBao.
var foreignToken = lazy.Regexp(`^(hv[sbr]\.|[sbr]\.\w{24})`)

// identifier matches an accessor and a UUID.
var identifier = lazy.Regexp(`^([A-Za-z0-9]{24}(\.\w+)?|[0-9a-f-]{36})$`)

// hintOfTokenForm says what is wrong with the text of a token that was refused, "" if it looks like one.
func hintOfTokenForm(token string) string {
	switch {
	case strings.HasPrefix(token, "$"):
		return hintOfVariable
	case strings.ContainsAny(token, "\"'` \t\u00a0\u201c\u201d"):
		return hintQuotedToken
	case foreignToken().MatchString(token):
		return hintForeignToken
	case identifier().MatchString(token):
		return hintNoToken
	}
	return ""
}

// hintOfLogin is the hint for a refused login that names no namespace. It is the same whether or not the user exists anywhere.
func (c *call) hintOfLogin(err error) string {
	code := lease.CodeOf(err)
	namesNamespace := c.r.Header.Get(headerNamespace) != "" || !strings.HasPrefix(c.fullPath, route.AuthPrefix)
	if (code != lease.Invalid && code != lease.Denied) || !c.looksLikeLogin() || namesNamespace || c.comesFromLibrary() {
		return ""
	}
	return hintLoginNamespace
}

// looksLikeLogin reports whether the path has the form of a login, in any namespace.
func (q *request) looksLikeLogin() bool {
	_, belowAuth, _ := strings.Cut("/"+q.fullPath+"/", "/"+route.AuthPrefix)
	return strings.Contains(belowAuth, "/login/")
}

// comesFromLibrary reports whether a client library has set the headers, so that advice about them is of no use. The command line would
// show that advice in place of its own, which is to log in. Commands for curl are often copied with the libraries' header.
func (q *request) comesFromLibrary() bool {
	return q.r.Header.Get(headerLibrary) != "" && !strings.HasPrefix(q.r.UserAgent(), "curl/")
}

// hintOfTokenPlace says where the token belongs, "" if the request has one there.
func (q *request) hintOfTokenPlace() string {
	if strings.HasPrefix(q.r.Header.Get(headerToken), bearerPrefix) {
		return hintBearerInToken
	}
	if q.bearer() != "" {
		return ""
	}

	switch authorization := strings.TrimSpace(q.r.Header.Get("Authorization")); {
	case namesToken(q.r.Header):
		return hintMisnamedToken
	case namesToken(q.query):
		return hintTokenInQuery

	// The word Bearer alone is the right form with an empty variable.
	case authorization != "" && authorization != strings.TrimSpace(bearerPrefix):
		return hintAuthorization
	}

	// curl leaves out a header whose value is empty, so an empty one and a missing one share a hint.
	return hintMissingToken
}

// namesToken reports whether one of the headers or parameters has a value, and a name that suggests a token.
func namesToken(fields map[string][]string) bool {
	for name, values := range fields {
		// A follower adds this header by itself.
		if name == headerBearer {
			continue
		}
		if strings.Contains(strings.ToLower(name), "token") && len(values) > 0 && values[0] != "" {
			return true
		}
	}
	return false
}
