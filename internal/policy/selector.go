package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	aliasPrefix    = "identity.entity.aliases."
	authPrefix     = "auth/"
	validSelectors = "{{" + aliasPrefix + "<mount>.name}} or {{" + aliasPrefix + "<mount>.metadata.<key>}}"
)

// accessorForm matches the accessors of auth mounts. Such a name never stands for a path: otherwise a mount that is enabled at
// the accessor of another would get the rights of that one's logins.
var accessorForm = lazy.Regexp(`^auth_[^/.]+_[0-9a-f]{8}$`)

// AuthMount is an auth mount as a template names it.
type AuthMount struct {
	Name string // as written
	Path string // the path that Name stands for, such as "auth/kubernetes/"; "" if Name is an accessor
}

// selector is what stands between "{{" and "}}".
type selector struct {
	text  string
	mount AuthMount
	key   string // the metadata key that is selected; "" selects the name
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
	rest := pattern
	for {
		literal, afterOpen, opened := strings.Cut(rest, "{{")
		inside, afterClose, closed := strings.Cut(afterOpen, "}}")
		hasStrayBraces := strings.Contains(literal, "}}") || strings.Contains(inside, "{{")
		if opened != closed || hasStrayBraces {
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
		t.selectors = append(t.selectors, s)
		rest = afterClose
	}
}

// parseSelector reads a selector, and refuses those that are not supported.
func parseSelector(text string, line int) (selector, error) {
	mount, key, ok := splitSelector(text)
	if !ok {
		return selector{}, refuseSelector(text, line)
	}

	s := selector{text: text, mount: AuthMount{Name: mount}, key: key}
	if accessorForm().MatchString(mount) {
		return s, nil
	}

	path := strings.TrimPrefix(mount, authPrefix)
	path = strings.TrimSuffix(path, "/")
	if lease.CheckPath(path) != nil {
		return selector{}, fmt.Errorf("%q on line %d is neither the accessor nor the path of an auth method", shorten(mount), line)
	}
	s.mount.Path = authPrefix + path + "/"
	return s, nil
}

// splitSelector returns the mount of a selector and its metadata key, which is "" if it selects the name. ok is false if it has neither
// of the valid forms.
func splitSelector(text string) (mount, key string, ok bool) {
	rest, isAlias := strings.CutPrefix(text, aliasPrefix)
	if !isAlias {
		return "", "", false
	}

	// Both the mount and the key may contain dots, so the first ".metadata." separates them.
	mount, key, _ = strings.Cut(rest, ".metadata.")
	if key == "" {
		var selectsName bool
		mount, selectsName = strings.CutSuffix(rest, ".name")
		if !selectsName {
			return "", "", false
		}
	}

	// Vault's <mount>.custom_metadata.name must not pass for the name of a login at "<mount>.custom_metadata".
	if strings.Contains(mount+".", ".custom_metadata.") {
		return "", "", false
	}
	return mount, key, true
}

// refuseSelector returns the error for a selector that is not supported, with what to use instead.
func refuseSelector(text string, line int) error {
	isAlias := strings.HasPrefix(text, aliasPrefix)
	selectsGroup := strings.HasPrefix(text, "identity.groups.")
	selectsEntityMetadata := strings.HasPrefix(text, "identity.entity.metadata.")
	selectsCustomMetadata := isAlias && strings.Contains(text, ".custom_metadata.")
	selectsEntity := text == "identity.entity.id" || text == "identity.entity.name"
	selectsAliasID := isAlias && strings.HasSuffix(text, ".id")

	var instead string
	switch {
	case selectsGroup:
		instead = "give each group a login role with its own policy, " +
			"or map a claim to metadata and use {{" + aliasPrefix + "<mount>.metadata.<key>}}"
	case selectsEntityMetadata || selectsCustomMetadata:
		instead = "use the metadata of the login, {{" + aliasPrefix + "<mount>.metadata.<key>}}"
	case selectsEntity || selectsAliasID:
		instead = "use the name of the login, {{" + aliasPrefix + "<mount>.name}}"
	default:
		return unsupportedf(ErrUnknownSelector, "unknown selector %q on line %d: use %s", shorten(text), line, validSelectors)
	}
	return unsupportedf(ErrNeedsIdentityStore, "%q on line %d needs an identity store, which Leasehold does not have: %s",
		shorten(text), line, instead)
}

// sample returns the pattern with an ordinary letter for each selector, so that it can be checked like one without any.
func (t *template) sample() string { return strings.Join(t.literals, "x") }

// lastLiteral returns the text after the last selector.
func (t *template) lastLiteral() string { return t.literals[len(t.literals)-1] }

// separator returns the text between the last selector and the closing "*".
func (t *template) separator() string { return strings.TrimSuffix(t.lastLiteral(), "*") }

// doubleDash separates a value from the rest of a name that cannot have a slash. A value that would make it ambiguous counts as missing.
const doubleDash = "--"

// endsInDoubleDash reports whether the last value is followed by doubleDash and the closing "*" in the same segment.
func (t *template) endsInDoubleDash() bool {
	return t.endsInSameSegment() && strings.HasPrefix(t.lastLiteral(), doubleDash)
}

// endsInSameSegment reports whether the last value is followed by the closing "*" in the same segment.
func (t *template) endsInSameSegment() bool {
	last := t.lastLiteral()
	return strings.HasSuffix(last, "*") && !strings.Contains(last, "/")
}

// matchesLongerValues reports whether the pattern with one value also matches the paths that it has with a longer one.
func (t *template) matchesLongerValues() bool {
	if !t.endsInSameSegment() || t.endsInDoubleDash() {
		return false
	}

	// Kubernetes limits the characters of its names, and its UIDs all have one length.
	switch t.selectors[len(t.selectors)-1].key {
	case "service_account_namespace":
		return !strings.ContainsAny(t.separator(), "_.")
	case "service_account_name":
		return !strings.Contains(t.separator(), "_")
	case "service_account_uid":
		return false
	}
	return true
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
		t := p.Rules[i].template
		if t == nil {
			continue
		}

		for _, s := range t.selectors {
			if !seen[s.mount] {
				seen[s.mount] = true
				mounts = append(mounts, s.mount)
			}
		}
	}
	return mounts
}
