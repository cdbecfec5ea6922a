package kit

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
)

// HolderName returns the display name of the person or service that a requester belongs to; "" if there is no requester.
func HolderName(r *client.Requester) string {
	if r == nil || r.DisplayName == "" {
		return ""
	}

	// A node of the last release names no holder, but the token of a login is its own.
	own := lease.Holder{Name: r.DisplayName, Login: lease.Login{Auth: r.Auth}}
	if r.Holder == "" && own.IsKnown() {
		return own.Name
	}
	return cmp.Or(r.Holder, "(unknown)")
}

// HolderLogin returns the login of a requester's holder, which for an orphan is that of its creator, if that has one. r may be nil.
func HolderLogin(r *client.Requester) client.Creator {
	switch {
	case r == nil:
		return client.Creator{}
	case r.Creator != nil && IsLogin(r.Creator.Auth):
		return *r.Creator
	}
	return client.Creator{DisplayName: HolderName(r), Auth: r.Auth, AuthRole: r.AuthRole, AuthNamespace: r.AuthNamespace}
}

// IsLogin reports whether the path of an auth method is one at which clients log in, and not that of plain tokens.
func IsLogin(auth string) bool {
	holder := lease.Holder{Login: lease.Login{Auth: auth}}
	return holder.IsLogin()
}

// TokenName returns what the name of its holder does not say about the requesting token: its own name, and that it is an orphan.
func TokenName(r *client.Requester) string {
	switch {
	case r == nil:
	case r.Creator != nil:
		return r.DisplayName + " (orphan of " + r.Creator.DisplayName + ")"
	case r.DisplayName != HolderName(r):
		return r.DisplayName
	}
	return ""
}

// RequesterName names a requester by its holder's login, as -auth takes it: "approle/ci". A display name may not identify anyone: all
// clients of an AppRole mount share one. It only stands in where there is no role, as for plain tokens.
func RequesterName(r *client.Requester) string {
	switch login := HolderLogin(r); {
	case r == nil:
		return ""
	case login.AuthRole != "":
		return LoginName(login.Auth + login.AuthRole)
	}
	return cmp.Or(HolderName(r), LoginName(r.Auth), r.Accessor)
}

// PersonName returns HolderName if that says more than RequesterName, and otherwise "".
func PersonName(r *client.Requester) string {
	login := HolderLogin(r)
	method := lease.MethodName(login.Auth)
	if login.AuthRole == "" || login.DisplayName == method || login.DisplayName == method+"-"+login.AuthRole {
		return ""
	}
	return login.DisplayName
}

// LoginName shortens the path of an auth method, with or without a role after it: "auth/approle/" becomes "approle".
func LoginName(path string) string { return strings.TrimSuffix(strings.TrimPrefix(path, "auth/"), "/") }

// LoginIn returns the path of an auth method or a login with its namespace before it, as -auth takes it: "root/auth/oidc".
func LoginIn(namespace, path string) string {
	if namespace == "" {
		return path
	}
	return strings.TrimSuffix(namespace, "/") + "/" + strings.TrimSuffix(path, "/")
}
