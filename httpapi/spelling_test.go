//go:build !race

// Thousands of requests follow one another here, which takes too long with the race detector.

package httpapi_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/lessor/tokens"
)

// TestT5_EveryPathByEveryTokenInEverySpelling runs the matrix in the root namespace.
func TestT5_EveryPathByEveryTokenInEverySpelling(t *testing.T) {
	m, all := newMatrix(t, "")
	m.bearers = append(m.invalidTokens(), m.validTokens()...)

	asked := 0
	for i, c := range all {
		t.Run(c.name(), func(t *testing.T) {
			m.t = t
			m.write(c.path)
			send := func(b *bearer, method, path string) reply {
				client := from(fmt.Sprintf("192.0.%d.%d:1", i/250, 1+i%250)) // so that failures are not counted for one address
				return m.call(method, path, m.alive(b), c.body, client, contentType("application/merge-patch+json"))
			}

			for _, b := range m.bearers {
				plain := send(b, c.method, c.path)
				if c.refused(b, plain) == b.may(&c) {
					t.Errorf("token %q: got %d %s, want allowed: %t", b.name, plain.status, plain.text, b.may(&c))
					continue
				}
				m.checkRefusal(&c, b, plain)

				for _, s := range spellings(&c) {
					got := send(b, s.method, s.path)
					asked++
					m.checkSpelling(&c, b, s, plain, got)
				}
			}
		})
	}
	t.Logf("%d spellings", asked)
}

// refused reports whether the response is a refusal. Without a valid token, the routes that unwrap responses return an
// error about the wrapping token.
func (c *cell) refused(b *bearer, got reply) bool {
	return isDenied(got) || (b.invalid && c.opens && got.status == 400 && got.errors()[0] == badWrapping)
}

// checkRefusal checks that a caller without a valid token gets no information, and that others see the path that was refused.
func (m *matrix) checkRefusal(c *cell, b *bearer, got reply) {
	m.t.Helper()
	list := got.errors()

	switch {
	case got.status != http.StatusForbidden || !isDenied(got):
	case b.invalid:
		want(m.t, b.name, got, 403, "permission denied", "invalid token")
		if len(list) != 2 {
			m.t.Errorf("token %q: got %q, want two texts", b.name, list)
		}
	default:
		want(m.t, b.name, got, 403, multi("permission denied"))
		switch {
		case len(list) != 2:
			m.t.Errorf("token %q: got %q, want two texts", b.name, list)
		case list[1] == "invalid token":
			m.t.Errorf("token %q: got %q, although the token is valid", b.name, list)
		case b.rule != nil && !strings.Contains(list[1], c.path):
			m.t.Errorf("token %q: got %q, want a second text that names the path", b.name, list)
		}
	}
}

// TestT5_EveryPathInANamespace runs the matrix in a nested namespace, with its own tokens and those of the namespaces
// above. The namespace is given by header, by path and by both.
func TestT5_EveryPathInANamespace(t *testing.T) {
	m, all := newMatrix(t, "unit/inner/")
	m.bearers = m.residents()

	asked := 0
	for i, c := range all {
		t.Run(c.name(), func(t *testing.T) {
			m.t = t
			m.write(c.path)
			send := func(b *bearer, by, path string) reply {
				client := from(fmt.Sprintf("192.0.%d.%d:1", i/250, 1+i%250))
				return m.call(c.method, path, m.alive(b), c.body, client, contentType("application/merge-patch+json"), inNamespace(by))
			}

			for _, b := range m.bearers {
				plain := send(b, "unit/inner", c.path)
				if c.refused(b, plain) == b.may(&c) {
					t.Errorf("token %q: got %d %s, want allowed: %t", b.name, plain.status, plain.text, b.may(&c))
				}

				for _, form := range [][2]string{
					{"/unit/inner/", c.path}, {"unit", "inner/" + c.path}, {"", "unit/inner/" + c.path},
					{"", "unit%2Finner%2F" + strings.ReplaceAll(c.path, "/", "%2f")},
				} {
					got := send(b, form[0], form[1])
					asked++
					if got.status != plain.status {
						t.Errorf("token %q, %s in %q: got %d %s, want %d", b.name, form[1], form[0], got.status, got.text, plain.status)
					} else if isDenied(got) && got.text != plain.text {
						t.Errorf("token %q, %s in %q: got %s, want the denial %s", b.name, form[1], form[0], got.text, plain.text)
					}
				}

				for _, form := range [][2]string{
					{"UNIT/INNER", c.path}, {"unit/INNER", c.path}, {"unit", "INNER/" + c.path},
					{"", "Unit/Inner/" + c.path}, {"inner", c.path}, {"", "inner/" + c.path},
					{"unit/inner/unit", c.path}, {"unit/inner", "unit/inner/" + c.path},
					{"", "unit%252Finner/" + c.path}, {"unit%2Finner", c.path}, {"beside", "unit/inner/" + c.path},
				} {
					if got := send(b, form[0], form[1]); got.status/100 != 4 {
						t.Errorf("token %q, %s in %q: got %d %s, want it refused", b.name, form[1], form[0], got.status, got.text)
					}
					asked++
				}
			}
		})
	}
	t.Logf("%d requests", asked)
}

// residents returns the kinds of tokens in a namespace. For the namespace and each one above it there are rules that match
// the path as its policies see it, and rules that would only match elsewhere.
func (m *matrix) residents() []*bearer {
	homes := []struct{ name, id, below string }{
		{"its own", "above1", ""}, {"its parent's", "above0", "inner/"}, {"the root's", "", "unit/inner/"},
	}

	var list []*bearer
	add := func(b *bearer) {
		b.policy = fmt.Sprint("p", len(list))
		b.make = func() string { return m.token(b, 0) }
		list = append(list, b)
	}

	for _, h := range homes {
		at := func(rule func(string) string, below string) func(string) string {
			return func(path string) string { return rule(below + path) }
		}
		add(&bearer{name: h.name + " without sudo", home: h.id, rule: at(grant(allVerbs), h.below), may: only(verbs, false)})
		add(&bearer{name: h.name + " with sudo", home: h.id, rule: at(grant(allVerbs+`, "sudo"`), h.below), may: only(verbs, true)})
		add(&bearer{name: h.name + " with all but this", home: h.id, may: deniedByName, rule: func(path string) string {
			return grant(allVerbs+`, "sudo"`)("*") + grant(`"deny"`)(h.below+path)
		}})

		for _, other := range homes {
			if other.id != h.id {
				add(&bearer{name: h.name + " with rules as of " + other.name, home: h.id,
					rule: at(grant(allVerbs+`, "sudo"`), other.below), may: only(0, false)})
			}
		}

		root := &bearer{name: h.name + " root", home: h.id, may: func(*cell) bool { return true }}
		root.make = func() string {
			return m.NewToken(m.Root(), tokens.Request{Namespace: h.id, Policies: []string{"root"}, TTL: time.Hour}).Bearer
		}
		list = append(list, root)
	}

	beside := &bearer{name: "a stranger's", may: func(c *cell) bool { return c.open }, make: func() string {
		return m.NewToken(m.Root(), tokens.Request{Namespace: "beside", Policies: []string{"root"}, TTL: time.Hour}).Bearer
	}}
	invalid := &bearer{name: "nobody's", make: func() string { return "lhs.unknown" }, may: beside.may, invalid: true}
	return append(list, beside, invalid)
}

// spelling is another way to write a cell's path, or a path that only looks like it.
type spelling struct {
	what         string
	method, path string
	same         bool // it has the same meaning
	// aliased means that it has the same meaning, but the refusal names the other path.
	aliased bool
	// stranger means that it is a different path, for which there is no rule.
	stranger bool
}

// spellings returns all spellings that differ from the plain one.
func spellings(c *cell) []spelling {
	first, rest, _ := strings.Cut(c.path, "/")
	last := c.path[strings.LastIndexByte(c.path, '/')+1:]
	list := []spelling{
		{what: "an encoded letter", path: fmt.Sprintf("%%%02X%s", c.path[0], c.path[1:]), same: true},
		{what: "an encoded letter in lower case", path: c.path[:len(c.path)-1] + fmt.Sprintf("%%%02x", c.path[len(c.path)-1]), same: true},
		{what: "encoded slashes", path: strings.ReplaceAll(c.path, "/", "%2F"), same: true},
		{what: "a slash at the end", path: c.path + "/", same: c.slashed()},
		{what: "an encoded slash at the end", path: c.path + "%2f", same: c.slashed()},
		{what: "a double slash", path: first + "//" + rest},
		{what: "a double slash at the end", path: c.path + "//"},
		{what: "a slash at the beginning", path: "/" + c.path},
		{what: "a dot", path: "./" + c.path},
		{what: "a way down and up", path: "x/../" + c.path},
		{what: "an encoded way down and up", path: "x/%2e%2e/" + c.path},
		{what: "encoded twice", path: strings.Replace(c.path+"/x", "/", "%252F", 1), stranger: true},
		{what: "upper case", path: strings.ToUpper(c.path), stranger: true},
		{what: "the first part in upper case", path: strings.ToUpper(first) + c.path[len(first):], stranger: true},
		{what: "the last part in upper case", path: c.path[:len(c.path)-len(last)] + strings.ToUpper(last),
			same: c.folds, stranger: !c.folds && last != strings.ToUpper(last)},
		{what: "less", path: strings.TrimSuffix(c.path[:len(c.path)-1], "/"), stranger: true},
		{what: "more", path: c.path + "x", stranger: true},
		{what: "a slash encoded twice at the end", path: c.path + "%252F", stranger: true},
		{what: "a part more", path: c.path + "/x", stranger: true},
		{what: "a blank", path: c.path + "%20", stranger: true},
	}

	if c.alias != "" {
		list = append(list, spelling{what: "the old name", path: c.alias, same: true, aliased: true})
	}
	if c.also != "" {
		list = append(list, spelling{what: "another case", path: c.also, same: true})
	}

	for i := range list {
		list[i].method = c.method
	}
	switch c.method {
	case "LIST":
		list = append(list, spelling{what: "list by a query", method: "GET", path: c.path + "?list=true", same: true},
			spelling{what: "list by a query and a slash", method: "GET", path: c.path + "/?list=1", same: true})
	case "POST":
		list = append(list, spelling{what: "PUT", method: "PUT", path: c.path, same: true})
	}
	return list
}

// slashed reports whether a trailing slash makes no difference. For paths of an engine that is only true for lists.
func (c *cell) slashed() bool {
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(c.path, p) })
	}
	switch c.method {
	case "LIST":
		return true
	case "DELETE":
		return !c.ofMount
	case "GET":
		return begins("sys/mounts/", "sys/auth/", "sys/internal/ui/mounts/", "sys/namespaces/")
	case "POST":
		return begins("sys/leases/revoke-prefix/", "sys/leases/revoke-force/", "sys/revoke-prefix/", "sys/revoke-force/")
	}
	return false
}

// checkSpelling checks that a path with the same meaning gives the same decision and response, and that a different path is
// neither served nor allowed by a rule for the path that it looks like.
func (m *matrix) checkSpelling(c *cell, b *bearer, s spelling, plain, got reply) {
	m.t.Helper()
	what := fmt.Sprintf("token %q, %s %s (%s)", b.name, s.method, s.path, s.what)
	switch {
	case s.same && (isDenied(got) != isDenied(plain) || got.status != plain.status):
		m.t.Errorf("%s: got %d %s, want %d as for the plain path", what, got.status, got.text, plain.status)
	case s.same && isDenied(got) && !s.aliased && got.text != plain.text:
		m.t.Errorf("%s: got %s, want %s as for the plain path", what, got.text, plain.text)
	case s.same:
	case s.stranger && !b.wide && !c.serves(s.path) && !isDenied(got):
		m.t.Errorf("%s: got %d %s, want it denied: it is another path", what, got.status, got.text)
	case !s.stranger && got.status/100 == 2:
		m.t.Errorf("%s: got %d %s, want it refused or redirected", what, got.status, got.text)
	case !s.stranger && got.status == http.StatusTemporaryRedirect:
		if to := got.header.Get("Location"); strings.Contains(to, "//") {
			m.t.Errorf("%s: redirected to %q, want no double slash", what, to)
		} else if !strings.HasPrefix(to, "/v1/") {
			m.t.Errorf("%s: redirected to %q, want a path below /v1/", what, to)
		}
	}
}

// serves reports whether the path, which has another meaning, is served by a route that requires no policy, or ends in a
// token for the same route, as early clients send it.
func (c *cell) serves(path string) bool {
	for _, below := range []string{"sys/internal/ui/mounts", "sys/leases/history"} {
		if strings.HasPrefix(c.path, below) && strings.HasPrefix(path, below+"/") {
			return true
		}
	}
	byToken := []string{"auth/token/lookup", "auth/token/renew", "auth/token/revoke", "auth/token/revoke-orphan"}
	return slices.Contains(byToken, c.path) && path == c.path+"/x"
}
