package httpapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// These are the path prefixes of the routes with which an operator frees memory, or stops a client that fills the cluster.
var (
	revokeFolders = []string{"sys/leases/revoke-prefix/", "sys/revoke-prefix/", "sys/leases/revoke-force/", "sys/revoke-force/"}
	quotaFolders  = []string{route.LeaseQuotaPath + "/", route.RateQuotaPath + "/", route.StorageQuotaPath + "/"}
)

// mayFreeMemory reports whether a token may revoke some prefix or change some quota. Logins for such tokens go on while a node is low on
// memory, or their tenant has reached its storage quota.
func (a *authorizer) mayFreeMemory(t *lease.Token) bool {
	acl, cancel := a.aclOf(t)
	defer cancel()
	if acl.Root() {
		return true
	}

	// Revoking a prefix requires sudo. Quotas exist in the root namespace only.
	frees := func(folder, path string) bool {
		isQuota := slices.Contains(quotaFolders, folder)
		if isQuota && (t.Namespace != "" || !strings.HasPrefix(path, folder)) {
			return false
		}
		return acl.Check(policy.Request{Path: path, Capability: policy.Update, Sudo: !isQuota}).Allowed
	}

	folders := slices.Concat(revokeFolders, quotaFolders)
	if slices.ContainsFunc(folders, func(folder string) bool { return frees(folder, folder+anyName) }) {
		return true
	}

	// The ACL is checked for one path at a time, so each rule supplies sample paths. They are checked against the whole ACL, because
	// another rule may deny them.
	for pattern := range acl.Patterns {
		for _, folder := range folders {
			if slices.ContainsFunc(pathsBelow(folder, pattern), func(path string) bool { return frees(folder, path) }) {
				return true
			}
		}

		if acl.Err() != nil {
			break
		}
	}
	return false
}

// anyName takes the place of a wildcard in a sample path.
const anyName = "x"

// pathsBelow returns sample paths below folder, in the token's namespace or in one below it, that a rule's pattern may match.
func pathsBelow(folder, pattern string) (paths []string) {
	// If the pattern contains the folder, it becomes a sample itself, with a name in place of its wildcards.
	stem, glob := strings.CutSuffix(strings.ReplaceAll(pattern, "+", anyName), "*")
	if strings.Contains(stem, folder) {
		return []string{stem, stem + anyName}
	}

	// A final * can also stand for the folder, or for the rest of it: "team/sys/*" covers it in the namespace team. So the folder is tried
	// after each slash of the pattern where it fits.
	for i := 1; glob && i <= len(stem); i++ {
		if stem[i-1] == '/' && strings.HasPrefix(folder, stem[i:]) {
			paths = append(paths, stem[:i]+folder+anyName)
		}
	}
	return paths
}
