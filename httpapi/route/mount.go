package route

import (
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/lessor/engines"
)

// MountPath returns the path of the mount that a route below sys/mounts or sys/auth is about. path is that of the call or of its row, and
// captured the part that matches the braces.
func MountPath(path, captured string) string {
	if strings.HasPrefix(path, "sys/auth/") {
		return AuthPrefix + captured
	}
	return captured
}

// ReadOfObject returns the request that reads what a request to an engine changes.
func ReadOfObject(req engines.Request) engines.Request {
	req.Operation, req.Params, req.CreateOnly = backend.Read, nil, false
	return req
}
