package httpapi

import (
	"cmp"
	"maps"
	"strings"

	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/quotas"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// CheckWrite returns why a write outside of mounts would be refused whatever the state of the cluster, above all for its size. It is for
// programs that prepare requests. namespace is a path with its final slash, or empty. It checks namespaces, the description and options
// of a tuned mount, password policies, token roles, the names of quotas, and the names of policies at sys/policies/acl/. For other paths
// it returns nil.
func CheckWrite(namespace, path string, params map[string]any) error {
	ep, name := routesByPath().find(strings.Trim(path, "/"))
	if ep == nil || ep.rows[opWrite] == nil {
		return nil
	}

	r := ep.rows[opWrite]
	in := r.input.Read(params)

	var err error
	switch r.path {
	case "sys/namespaces/{path}":
		err = mounts.CheckNamespace(namespace, name, in.StringMap("custom_metadata"))
	case "sys/mounts/{path}/tune", "sys/auth/{path}/tune":
		// Some settings are stored among the mount's options, so they are checked together with those.
		options := map[string]string{}
		maps.Copy(options, in.StringMap("options"))
		readKept(in, options)
		err = mounts.CheckMount(name, strings.HasPrefix(r.path, "sys/auth/"), in.String("description"), options)
	case "sys/policies/acl/{name}":
		err = mounts.CheckPolicyName(name)
	case "sys/policies/password/{name}":
		var text string
		if text, err = plainPolicy(in.String("policy")); err == nil {
			err = mounts.CheckPasswordPolicy(name, text)
		}
	case "auth/token/roles/{name}":
		role := &tokens.Role{Name: name}
		err = cmp.Or(changeRole(role, in), tokens.CheckRole(role))
	case leaseQuotaPath + "/{path}", rateQuotaPath + "/{path}":
		err = quotas.CheckName(name)
	}

	// A parameter that cannot be read is reported first, since the check above has seen a wrong value for it.
	return cmp.Or(in.Err(), err)
}
