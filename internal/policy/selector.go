package policy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
)

const (
	aliasPrefix = "identity.entity.aliases."
	authPrefix  = "auth/"
	selectors   = "{{" + aliasPrefix + "<mount>.name}} or {{" + aliasPrefix + "<mount>.metadata.<key>}}"
)

// accessorForm matches the accessors of auth mounts. Such a name never stands for a path: otherwise a mount that is enabled at
// the accessor of another would get the rights of that one's logins.
var accessorForm = regexp.MustCompile(`^auth_[^/.]+_[0-9a-f]{8}$`)

// AuthMount is an auth mount as a template names it.
type AuthMount struct {
	Name string // as written
	Path string // the path that Name stands for, such as "auth/kubernetes/"; "" if Name is an accessor
}

// selector is what stands between "{{" and "}}".
type selector struct {
	text  string
	mount AuthMount
	key   string // of the metadata; "" selects the name
}

// template is a pattern with selectors. Each selector has a piece of literal text before and after it, which may be empty.
type template struct {
	literals  []string
	selectors []selector
}

// parseTemplate returns the template in a pattern, nil if there is none. Errors do not name the path.
func parseTemplate(pattern string, line int) (*template, error) {
	if !strings.Contains(pattern, "{{") {
		return nil, nil
	}
	t := &template{}
	for rest := pattern; ; {
		literal, after, opened := strings.Cut(rest, "{{")
		inside, after, closed := strings.Cut(after, "}}")
		if opened != closed || strings.Contains(literal, "}}") || strings.Contains(inside, "{{") {
			return nil, fmt.Errorf("unbalanced templating characters on line %d", line)
		}
		t.literals = append(t.literals, literal)
		if !opened {
			return t, nil
		}
		s, err := parseSelector(strings.TrimSpace(inside), line)
		if err != nil {
			return nil, err
		}
		t.selectors, rest = append(t.selectors, s), after
	}
}

// parseSelector reads a selector. Both the mount and the key may contain dots, so the first ".metadata." separates them.
func parseSelector(text string, line int) (selector, error) {
	rest, isAlias := strings.CutPrefix(text, aliasPrefix)
	name, key, _ := strings.Cut(rest, ".metadata.")
	found := key != ""
	if !found {
		name, found = strings.CutSuffix(rest, ".name")
	}
	if !isAlias || !found || strings.Contains(name+".", ".custom_metadata.") {
		return selector{}, refuseSelector(text, line)
	}
	s := selector{text: text, mount: AuthMount{Name: name}, key: key}
	if accessorForm.MatchString(name) {
		return s, nil
	}
	path := strings.TrimSuffix(strings.TrimPrefix(name, authPrefix), "/")
	if lease.CheckPath(path) != nil {
		return selector{}, fmt.Errorf("%q on line %d is neither the accessor nor the path of an auth method", shorten(name), line)
	}
	s.mount.Path = authPrefix + path + "/"
	return s, nil
}

// refuseSelector returns the error for a selector that is not supported, with what to use instead.
func refuseSelector(text string, line int) error {
	alias, instead := strings.HasPrefix(text, aliasPrefix), ""
	switch {
	case strings.HasPrefix(text, "identity.groups."):
		instead = "give each group a login role with its own policy, " +
			"or map a claim to metadata and use {{" + aliasPrefix + "<mount>.metadata.<key>}}"
	case strings.HasPrefix(text, "identity.entity.metadata."), alias && strings.Contains(text, ".custom_metadata."):
		instead = "use the metadata of the login, {{" + aliasPrefix + "<mount>.metadata.<key>}}"
	case text == "identity.entity.id", text == "identity.entity.name", alias && strings.HasSuffix(text, ".id"):
		instead = "use the name of the login, {{" + aliasPrefix + "<mount>.name}}"
	default:
		return unsupportedf(ErrUnknownSelector, "unknown selector %q on line %d: use %s", shorten(text), line, selectors)
	}
	return unsupportedf(ErrNeedsIdentityStore, "%q on line %d needs an identity store, which Leasehold does not have: %s",
		shorten(text), line, instead)
}

// sample returns the pattern with an ordinary letter for each selector, so that it can be checked like one without any.
func (t *template) sample() string { return strings.Join(t.literals, "x") }

// runsOn reports whether a value is followed by a "*" in the same segment, so that the pattern also matches longer values.
func (t *template) runsOn() bool {
	last := t.literals[len(t.literals)-1]
	return strings.HasSuffix(last, "*") && !strings.Contains(last, "/")
}

// Templated reports whether the policy has a template.
func (p *Policy) Templated() bool {
	return slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.template != nil })
}

// AuthMounts returns the auth mounts that the policy's templates name, each once.
func (p *Policy) AuthMounts() []AuthMount {
	var mounts []AuthMount
	seen := map[AuthMount]bool{}
	for i := range p.Rules {
		if t := p.Rules[i].template; t != nil {
			for _, s := range t.selectors {
				if !seen[s.mount] {
					mounts, seen[s.mount] = append(mounts, s.mount), true
				}
			}
		}
	}
	return mounts
}
