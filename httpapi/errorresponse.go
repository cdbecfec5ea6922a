package httpapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/suggest"
)

// loggedPath returns the path for logs. A path without a route or a mount may contain anything, even a token, which old clients of Vault
// send there. So only its first segment is logged.
func (s *resource) loggedPath() string {
	if first, _, more := strings.Cut(s.path, "/"); more && s.route == nil && s.mount == nil {
		return first + "/…"
	}
	return s.path
}

// loggedError returns an error for logs. Where its text contains a path that loggedPath shortens, that is shortened too.
func (s *resource) loggedError(err error) any {
	if shown := s.loggedPath(); err != nil && shown != s.path {
		return strings.ReplaceAll(err.Error(), s.path, shown)
	}
	return err
}

// fail sends an error response.
func (p *pipeline) fail(c *call, err error) {
	h := c.w.Header()

	// A redirect is recorded like a refusal, and becomes an error if no audit device accepts the record.
	var to *redirect
	if errors.As(err, &to) {
		recorded := p.audit.recordRefusal(c, failure{status: http.StatusTemporaryRedirect})
		if recorded.status == http.StatusTemporaryRedirect {
			h["Location"] = []string{to.location}
			delete(h, "Content-Type")
			c.w.WriteHeader(http.StatusTemporaryRedirect)
			return
		}
	}

	f := p.refuse(c, err)

	// A client whose call has failed because it could not be audited is made to connect again, so that it may reach another node.
	if errors.Is(err, audit.ErrNotRecorded) {
		c.shed()
	}

	if f.retry && h["Retry-After"] == nil {
		h["Retry-After"] = valueRetry
	}
	if f.code != "" {
		h[client.ErrorCodeHeader] = []string{string(f.code)}
	}
	if f.subcode != "" {
		h[client.SubcodeHeader] = []string{string(f.subcode)}
	}
	hint := suggest.InNamespace(p.hintOf(c, err), c.namespaceOfCommands())
	if hint != "" {
		h[client.HintHeader] = []string{hint}
	}
	p.setIndex(h)
	c.w.WriteHeader(f.status)

	if c.r.Method == http.MethodHead {
		return
	}
	if _, err := c.w.Write(errorBody(c, err, f, hint)); err != nil {
		p.log.Debug("the response could not be written", "request_id", c.id, "err", err)
	}
}

// hintOf returns what the caller can do about an error.
func (p *pipeline) hintOf(c *call, err error) string {
	if hint := c.hintOfShape(err); hint != "" {
		return hint
	}

	// A name that was not found because it is in another namespace gets the same warning as in a successful response.
	if code := lease.CodeOf(err); code == lease.Invalid || code == lease.NotFound || errors.Is(err, lease.ErrBadToken) {
		if other := p.locate.misdirection(c); other != nil {
			other.setHeaders(c)
			return other.advice
		}
	}

	// A caller who has named the namespace in the path would take the paths in a hint for full paths too. So the hint names the namespace,
	// unless it suggests a command, to which fail adds the namespace as a flag.
	hint := p.locate.hint(c, err)
	if c.mount != nil && c.path != c.fullPath && strings.Contains(hint, c.mount.Path) && !strings.Contains(hint, `"leasehold `) {
		hint += " (in the namespace " + c.ns.Path + ")"
	}
	return c.withProxyHint(cmp.Or(hint, c.hintOfLogin(err), p.hintOfWaiting(err)), err)
}

// hintOfWaiting says what keeps this node from finding the others, if it waits for them and has seen a reason.
func (p *pipeline) hintOfWaiting(err error) string {
	if e, ok := errors.AsType[*lease.Error](p.withoutCluster(err)); ok && e.ErrorCode == lease.CodeNoCluster {
		return p.node.Obstacle()
	}
	return ""
}

// refuse records and logs an error, and returns what the client is told. It also ends the leases that earlier attempts of the call have
// created, if nobody can get them any more.
func (p *pipeline) refuse(c *call, err error) failure {
	f := describeError(p.withoutCluster(err))
	f.texts = c.inNamespace(f.texts)
	f = p.audit.recordRefusal(c, f)

	// Vault's agent logs in again only on these words.
	if f.status == http.StatusForbidden && c.refusesToken(err) {
		f.texts = append(f.texts, route.ErrInvalidToken.Message)
	}

	p.finish.discardEarlier(c, err)
	p.logRefusal(c, err)
	return f
}

// inNamespace returns the texts of a response with the flag -namespace added to the commands that they suggest. Engines write these
// commands for their mount, and do not know its namespace.
func (c *call) inNamespace(texts []string) []string {
	if len(texts) == 0 {
		return texts
	}

	completed := make([]string, len(texts))
	for i, text := range texts {
		completed[i] = suggest.InNamespace(text, c.namespaceOfCommands())
	}
	return completed
}

// namespaceOfCommands returns the namespace for the commands that a response suggests. A caller who names the root namespace explicitly is
// taken to have another one as its default, and so needs the flag for the root too.
func (c *call) namespaceOfCommands() string {
	if c.ns.Path == "" && strings.Trim(c.r.Header.Get(headerNamespace), "/") == "root" {
		return "root"
	}
	return c.ns.Path
}

// logRefusal logs faults of the server, the reasons for failed logins, and the errors of targets. The client is told less about these.
func (p *pipeline) logRefusal(c *call, err error) {
	if isFault(err) {
		p.log.Error("request failed", "request_id", c.id, "method", c.r.Method, "path", c.loggedPath(),
			"namespace", c.ns.Path, "err", err)
	} else if why := c.loginRefusal(err); why != "" {
		p.log.Warn("a login was refused", "request_id", c.id, "path", c.loggedPath(),
			"namespace", c.ns.Path, "client", c.addr, "reason", why)
	} else if message := targetMessage(err); message != "" {
		p.log.Warn("a target failed a request", "request_id", c.id, "method", c.r.Method, "path", c.loggedPath(),
			"namespace", c.ns.Path, "err", suggest.InNamespace(message, c.ns.Path))
	}
}

// refusesToken reports whether err means that the caller's token is missing or not valid, whether that was found at authentication, after a
// wait, or when a command was applied. It compares pointers: a policy's refusal has the same message, so errors.Is would match that too.
func (c *call) refusesToken(err error) bool {
	e, _ := errors.AsType[*lease.Error](err)
	return e == lease.ErrDenied && !c.needsNoToken()
}

// withoutCluster replaces the errors for "not initialized" and "no leader" by more exact ones if this node is still starting or waits for a
// cluster to form. It returns other errors unchanged.
func (p *pipeline) withoutCluster(err error) error {
	// The usual error advises "operator init". That is wrong for a cluster that initializes itself, and for a node that has a leader
	// and has not applied its log yet.
	if errors.Is(err, lease.ErrNotInitialized) {
		if p.initializesItself || (p.state.Applied() == 0 && p.node.LeaderID() != "") {
			return errStarting
		}
	}

	if !errors.Is(err, route.ErrNoLeader) {
		return err
	}
	why := p.node.Waiting()
	if why == "" {
		return err
	}
	return &lease.Error{Code: lease.Unavailable, ErrorCode: lease.CodeNoCluster,
		Message: "no cluster has been formed yet, " + why + ": nothing was done"}
}

// advise adds a warning to the response's header for warnings. Unlike a warning in the body, that leaves a 204 as it is: Vault answers many
// writes with that status, and programs rely on it.
func (c *call) advise(text string) {
	// A call that does not come from a request has no response.
	if c.w == nil {
		return
	}

	h := c.w.Header()
	h[client.WarningHeader] = append(h[client.WarningHeader], suggest.InNamespace(text, c.namespaceOfCommands()))
}

// errorBody returns the body of the response to err: the messages of f, which is err as the client is told it, the hint, and any partial
// results.
func errorBody(c *call, err error, f failure, hint string) []byte {
	// Vault's client takes a 404 with any other key for a failure instead of "not found". Outside /v1/ that is the truth.
	if f.status == http.StatusNotFound && !errors.Is(err, errNotFound) {
		hint = ""
	}

	// A name of another namespace gets the same body as one that does not exist (T4).
	if c.w.Header()[client.OtherNamespaceHeader] != nil {
		hint = ""
	}

	partial, ok := errors.AsType[*route.PartialError](err)

	// Results are withheld from a caller who was to get them wrapped, and if f says instead that the audit log has failed.
	if !ok || c.wrapTTL != 0 || f.status != describeError(err).status {
		return jsoncodec.AppendErrorsWithHint(nil, f.texts, hint)
	}

	// If the results cannot be encoded, the client still gets the messages.
	body, err := json.Marshal(client.ErrorBody{
		Errors: describe.List(f.texts), Hint: hint, Data: partial.Found.Data, Warnings: c.inNamespace(partial.Found.Warnings),
	})
	if err != nil {
		return jsoncodec.AppendErrorsWithHint(nil, f.texts, hint)
	}
	return append(body, '\n')
}
