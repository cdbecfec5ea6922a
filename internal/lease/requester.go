package lease

import (
	"net/netip"
	"strings"
)

// Login names the login that a token descends from: the path of the auth method, such as "auth/kubernetes/", and its role. Tokens that
// descend from no login have the path of the token mount.
type Login struct{ Auth, Role string }

// Requester describes who requested a lease: a token, by what may be shown of it, and whom it belongs to. The lease of a token is described
// by that token itself. Fields are empty where nothing is known.
type Requester struct {
	Accessor string

	// These are the token's own names, with the meanings that they have in Holder. The login is the one whose quotas apply.
	DisplayName string
	Login
	LoginNamespace string
	ExactName      bool

	// Inherited is Token.Holder.
	Inherited Holder
	// Orphan means that the token does not end with Inherited: it, or one of its ancestors, was created as an orphan or has become one.
	Orphan bool
}

// Own returns the token's own names.
func (r *Requester) Own() Holder {
	return Holder{Name: r.DisplayName, Login: r.Login, Namespace: r.LoginNamespace, ExactName: r.ExactName}
}

// Holder returns under whom the lease is listed: the login that its token, or the creator of an orphan, descends from. A token without one
// is its own holder.
func (r *Requester) Holder() Holder {
	if r.Inherited.IsLogin() {
		return r.Inherited
	}
	return r.Own()
}

// Origin is a Requester with the address of its client.
type Origin struct {
	Requester
	Address netip.Addr // the client's address; the zero value if it is unknown
}

// FoldsNames reports whether the mount at a path stores the names of roles and users in lower case, however they are written. All auth
// methods do, except that of tokens. For secrets engines, names that differ in case are different names.
func FoldsNames(mountPath string) bool {
	return strings.HasPrefix(mountPath, "auth/") && mountPath != tokenMethod
}

// FoldName returns a name, or a path that contains one, in lower case and without surrounding space, as a mount that FoldsNames stores it.
func FoldName(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// StoredName returns the name of a role, or a path below the mount at mountPath, as that mount stores it.
func StoredName(mountPath, name string) string {
	if FoldsNames(mountPath) {
		return FoldName(name)
	}
	return name
}
