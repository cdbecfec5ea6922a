package httpapi

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/httpapi/route"
)

// CheckWrite returns why a write outside of mounts would be refused whatever the state of the cluster, above all for its size. It is for
// programs that prepare requests. namespace is a path with its final slash, or empty. It checks namespaces, the description and options
// of a tuned mount, password policies, token roles, the names of quotas, and policies, except for what only the mounts show. For other
// paths it returns nil.
func CheckWrite(namespace, path string, params map[string]any) error {
	ep, name := routesByPath().find(strings.Trim(path, "/"))
	if ep == nil || ep.rows[route.OpWrite] == nil {
		return nil
	}

	r := ep.rows[route.OpWrite]
	in := r.Input.Read(params)

	var err error
	if r.Check != nil {
		err = r.Check(namespace, name, in)
	}

	// A parameter that cannot be read is reported first, since the check above has seen a wrong value for it.
	return cmp.Or(in.Err(), err)
}
