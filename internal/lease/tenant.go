package lease

import "strings"

// Tenant returns the path of the tenant that a namespace belongs to: the namespace directly below the root that it is, or lies in. Both
// paths end in a slash. The root namespace, whose path is "", is a tenant by itself.
func Tenant(namespacePath string) string {
	return namespacePath[:strings.IndexByte(namespacePath, '/')+1]
}

// NamespaceName returns the path of a namespace as results name it: as it is, or "root" for the root namespace. A request can use that
// name to choose the namespace.
func NamespaceName(path string) string {
	if path == "" {
		return "root"
	}
	return path
}
