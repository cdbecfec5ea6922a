package importer

import (
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// aliasTemplate matches the start of a template for an alias. Its second group names the auth method, by accessor or by path.
var aliasTemplate = lazy.Regexp(`(\{\{\s*identity\.entity\.aliases\.)([^{}\s]+?)(\.(?:custom_)?metadata\.|\.(?:name|id)\s*\}\})`)

// renameMethods replaces the name of the auth method in each template.
func renameMethods(text string, rename func(name string) string) string {
	return aliasTemplate().ReplaceAllStringFunc(text, func(template string) string {
		match := aliasTemplate().FindStringSubmatch(template)
		return match[1] + rename(match[2]) + match[3]
	})
}

// rewriteAccessors replaces the accessors in templates by those of the same auth methods here.
func (p *Plan) rewriteAccessors(text string) string {
	return renameMethods(text, func(name string) string {
		if m := p.byAccessor[name]; m != nil && m.accessorHere != "" {
			return m.accessorHere
		}
		return name
	})
}

// outdated is put before an accessor of the old server that is found in a policy here, where its auth method has or will get another one.
// The mark keeps such a template from comparing equal to the old server's.
const outdated = "outdated:"

// withOldAccessors returns a policy of this server with the old server's accessors in its templates. The default policies are compared in
// that form.
func (p *Plan) withOldAccessors(ns *namespace, text string) string {
	return ns.withoutPaths(renameMethods(text, func(name string) string {
		for _, m := range p.byAccessor {
			if m.accessorHere == name {
				return m.accessor
			}
		}

		// An accessor that was copied here unchanged names no auth method of this server.
		if m := p.byAccessor[name]; m != nil && m.fields != nil {
			return outdated + name
		}
		return name
	}))
}

// withoutPaths replaces the paths of auth methods in templates by their accessors at the old server. Only a Leasehold lets a template name
// an auth method by its path.
func (ns *namespace) withoutPaths(text string) string {
	return renameMethods(text, func(name string) string {
		for _, m := range ns.mounts {
			if m.path == ns.path+"auth/"+name+"/" {
				return m.accessor
			}
		}
		return name
	})
}

// asNeededHere returns a pattern of the old server, after parseLiterally, as an operator must write it here. An auth method that has no
// accessor here yet is named by its path.
func (p *Plan) asNeededHere(ns *namespace, pattern string) string {
	return renameMethods(p.rewriteAccessors(asWritten(pattern)), func(name string) string {
		if m := p.byAccessor[name]; m != nil && m.accessorHere == "" && m.fields != nil && m.namespace == ns {
			return strings.TrimSuffix(strings.TrimPrefix(m.path, ns.path+"auth/"), "/")
		}
		return name
	})
}
