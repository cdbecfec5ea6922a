package importer

import "github.com/leasehold/leasehold/internal/policy"

// sudoOnlyHere are the requests for snapshots, which need sudo here, but not in Vault or OpenBao.
var sudoOnlyHere = []policy.Request{
	{Path: "sys/storage/raft/snapshot", Capability: policy.Read},
	{Path: "sys/storage/raft/snapshot", Capability: policy.Update},
	{Path: "sys/storage/raft/snapshot-force", Capability: policy.Update},
}

// lostWithoutSudo describes the requests that the rules allow at the old server, but not here for lack of sudo.
func lostWithoutSudo(rules []rootedRule) (lost []string) {
	// An empty meeting gives no values to templates, so the ACL has the rules as they are.
	acl := meeting{}.acl(rules)
	for _, request := range sudoOnlyHere {
		withSudo := request
		withSudo.Sudo = true
		if acl.Check(request).Allowed && !acl.Check(withSudo).Allowed {
			lost = append(lost, request.Capability.String()+" on "+request.Path+" also needs sudo here")
		}
	}
	return lost
}

// warnOfMissingSudo adds a warning to each policy of a namespace that allows one of sudoOnlyHere without sudo. The verdicts on login
// roles are not enough, since a backup job's token may have no login role.
func warnOfMissingSudo(ns *namespace) {
	for _, acl := range ns.policies {
		for _, text := range lostWithoutSudo(acl.rooted()) {
			acl.item.warn("%s", text)
		}
	}
}
