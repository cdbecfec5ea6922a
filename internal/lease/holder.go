package lease

import (
	"iter"
	"strings"
	"unique"
)

// tokenMethod is the path of the auth method of tokens that come from no login.
const tokenMethod = "auth/token/"

// Holder is the person or service to whom tokens and leases belong: a login, or else a token that has none.
type Holder struct {
	Name string // the display name
	Login

	// Namespace is the NamespaceName of the namespace in which the login took place. Each namespace has its own auth methods, so two people
	// can be alike in all other names. It is empty in records from below feature.LoginNamespaces.
	Namespace string

	// ExactName means that the auth method tells names apart by case. Records from below feature.Holders lack it: see Holder.IsCalled.
	ExactName bool
}

// IsLogin reports whether the holder has logged in, and so is more than a token.
func (h *Holder) IsLogin() bool { return h.Auth != "" && h.Auth != tokenMethod }

// IsKnown reports whether Name is that of the holder. A record from below feature.Holders may only have the name of a child token.
func (h *Holder) IsKnown() bool {
	if h.IsLogin() && IsNameOfChild(h.Name) {
		return strings.HasPrefix(h.Name, MethodName(h.Auth))
	}
	return h.Name != ""
}

// IsCalled reports whether the holder's auth method would take name for the holder's.
func (h *Holder) IsCalled(name string) bool {
	if name == h.Name {
		return true
	}
	if h.ExactName || !FoldsNames(h.Auth) || len(name) > MaxIDLen {
		return false
	}

	// A method that ignores case makes the display name from its path and the user, who is also the role. That form identifies such a name
	// even in a record that does not say what kind of method it was.
	method, endsInUser := strings.CutSuffix(h.Name, h.Role)
	user, sameMethod := strings.CutPrefix(name, method)
	return endsInUser && sameMethod && FoldName(user) == h.Role && method == MethodName(h.Auth)+"-"
}

// Spellings yields each display name of which Holder.IsCalled may accept name, once.
func Spellings(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		// A user's name is a part of a lease ID, so it cannot be longer.
		if !yield(name) || len(name) > MaxIDLen || FoldName(name) == name {
			return
		}

		// The path of the method may end at any dash.
		seen := map[string]bool{name: true}
		for i := range len(name) {
			if name[i] != '-' {
				continue
			}

			stored := name[:i+1] + FoldName(name[i+1:])
			if !seen[stored] && !yield(stored) {
				return
			}
			seen[stored] = true
		}
	}
}

// MethodName returns how the display names of logins spell the path of their auth method: "corp-eu" for "auth/corp/eu/".
func MethodName(path string) string {
	return strings.ReplaceAll(strings.Trim(strings.TrimPrefix(path, "auth/"), "/"), "/", "-")
}

// IsNameOfChild reports whether a display name has the form that a token gets when another token creates it, and not a login.
func IsNameOfChild(displayName string) bool {
	return displayName == "token" || strings.HasPrefix(displayName, "token-")
}

// SharedHolder is a Holder that is in memory once, however many tokens have it. The zero value stands for the zero Holder.
type SharedHolder struct{ handle unique.Handle[Holder] }

// Share returns the SharedHolder of h.
func (h Holder) Share() SharedHolder {
	if h == (Holder{}) {
		return SharedHolder{}
	}
	return SharedHolder{unique.Make(h)}
}

// IsZero reports whether there is no holder.
func (s SharedHolder) IsZero() bool { return s == SharedHolder{} }

// Value undoes Holder.Share.
func (s SharedHolder) Value() Holder {
	if s.IsZero() {
		return Holder{}
	}
	return s.handle.Value()
}
