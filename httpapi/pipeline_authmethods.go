package httpapi

import (
	"strings"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// mountPath returns the path of the mount that a call is about. Below sys/auth it is that of an auth method.
func (s *resource) mountPath() string { return route.MountPath(s.route.Path, s.captured) }

// isAboutAuthMethod reports whether the call is about an auth method, on any of the possible paths.
func (s *resource) isAboutAuthMethod() bool {
	return strings.HasPrefix(s.mountPath(), route.AuthPrefix)
}

// refuseAuthMethod refuses an auth method on the path for secrets engines: permission to enable or disable secrets engines must not include
// auth methods.
func (s *resource) refuseAuthMethod() error {
	if s.route.OnlyEngines && s.isAboutAuthMethod() {
		return lease.Errorf(lease.Invalid, "%q is an auth method: use sys/auth/%s", s.captured,
			strings.TrimPrefix(s.captured, route.AuthPrefix))
	}
	return nil
}

// tunesAuthMethod reports whether the request reads or changes the settings of an auth method on the path for secrets engines, as Vault's
// client does. It then requires sudo, like the same request below sys/auth. Only the rule for the path that was sent can allow it, but
// one for sys/auth can deny it.
func (s *resource) tunesAuthMethod() bool {
	return s.route != nil && s.route.Path == "sys/mounts/{path}/tune" && s.isAboutAuthMethod()
}

// denialBelowAuth reports whether the request is about an auth method on the path for secrets engines, and a rule denies it below sys/auth.
// It returns that decision, and its path. A wide rule such as that for sys/* does not count, because a more specific one for the path that
// was sent overrides it.
func (s *resource) denialBelowAuth(acl *policy.ACL, request policy.Request, prefix string) (d policy.Decision, path string, denied bool) {
	switch {
	case s.tunesAuthMethod():
		request.Path = prefix + "sys/" + s.captured + "/tune"

	// The list of auth methods shows the same as this read. A denial would keep nothing from a token that has the list, and stop Terraform.
	case s.readsAuthMethod(request) && !acl.Check(policy.Request{Path: prefix + "sys/auth", Capability: policy.Read}).Allowed:
		request.Path = prefix + "sys/" + s.captured

	default:
		return policy.Decision{}, "", false
	}

	d = acl.Check(request)
	return d, request.Path, d.Refusal == policy.DeniedByRule && strings.Contains(d.Rule, "sys/auth")
}

// readsAuthMethod reports whether the request reads the description of an auth method on the path for secrets engines.
func (s *resource) readsAuthMethod(request policy.Request) bool {
	return s.route != nil && s.route.Path == "sys/mounts/{path}" && request.Capability == policy.Read && s.isAboutAuthMethod()
}
