package route

import "strings"

// MountPath returns the path of the mount that a route below sys/mounts or sys/auth is about. path is that of the call or of its row, and
// captured the part that matches the braces.
func MountPath(path, captured string) string {
	if strings.HasPrefix(path, "sys/auth/") {
		return AuthPrefix + captured
	}
	return captured
}
