package backend

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
)

// NodeUse says that a setting of a mount uses something that belongs to the nodes: a credential, a file, a socket or a variable. All
// namespaces share the nodes, so such a use is for the root namespace to grant. docs/operate/namespaces.md lists the uses.
//
// Which and Where may have values from the nodes' variables and files, so only the root namespace is shown them.
type NodeUse struct {
	Path    string // the path of the setting within the mount
	What    string // a fixed text, such as "the nodes' AWS credentials" or "the nodes' socket"
	Which   string // the name that follows What, such as the socket's path; may be ""
	Where   string // with whom it is used: a host, an account at a host, or the like
	Instead string // a fixed text that says how to do without it, such as "send access_key and secret_key"
}

// Describe returns What followed by Which.
func (u NodeUse) Describe() string { return strings.TrimSpace(u.What + " " + u.Which) }

// IsFromTenant reports whether the request is for a mount in a namespace, and has no token of the root namespace.
func (r *Request) IsFromTenant() bool {
	if r.Mount == nil || r.Mount.Namespace == "" {
		return false
	}
	return r.Token == nil || r.Token.Namespace != ""
}

// AdmitNodeUses checks a write that changes the uses of a setting from before to after. A tenant may keep uses and drop them, but add none.
// A caller of the root namespace who adds one in a namespace gets advice that says so, since the namespace's administrators can then use it
// too.
func (r *Request) AdmitNodeUses(before, after []NodeUse) (advice []string, err error) {
	// Mounts of the root namespace may use anything.
	if r.Mount == nil || r.Mount.Namespace == "" {
		return nil, nil
	}

	for _, use := range after {
		if slices.Contains(before, use) {
			continue
		}

		// The refusal leaves out Which and Where, which a tenant must not see.
		if r.IsFromTenant() {
			return nil, NeedsRootNamespace("%s would make a new use of %s, which needs a token of the root namespace: %s",
				use.Path, use.What, use.Instead)
		}
		advice = append(advice, fmt.Sprintf("this mount of a namespace now uses %s with %s", use.Describe(), use.Where))
	}
	return advice, nil
}

// NeedsRootNamespace returns the refusal of something that no policy of a namespace can grant.
func NeedsRootNamespace(format string, args ...any) error {
	return lease.Errorf(lease.Denied, format, args...).WithCode(lease.CodeNeedsRootNamespace)
}
