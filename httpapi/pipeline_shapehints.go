package httpapi

import (
	"errors"
	"strings"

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
	leadsNowhere := lease.CodeOf(err) == lease.Denied || errors.Is(err, errNoNamespace) || (c.mount == nil && err == c.pathErr)
	if leadsNowhere && strings.HasPrefix(c.fullPath, "v1/") {
		return hintDoubledPrefix
	}

	// A login needs no token. If it is refused for lack of one, its path is wrong.
	if c.refusesToken(err) && !c.looksLikeLogin() && !c.comesFromLibrary() {
		return c.hintOfTokenPlace()
	}
	return ""
}

// looksLikeLogin reports whether the path has the form of a login, in any namespace.
func (q *request) looksLikeLogin() bool {
	_, belowAuth, _ := strings.Cut("/"+q.fullPath+"/", "/"+authPrefix)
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
