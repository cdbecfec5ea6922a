package accessapi

import (
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
)

// TokenAndPolicyRoutes returns the rows for tokens, policies and capabilities.
func (h Handlers) TokenAndPolicyRoutes() []route.Row {
	return slices.Concat(h.tokens.routes(), h.policies.routes(), h.capabilities.routes())
}

// NamespaceRoutes returns the rows for namespaces.
func (h Handlers) NamespaceRoutes() []route.Row { return h.namespaces.routes() }

// PasswordPolicyRoutes returns the rows for password policies.
func (h Handlers) PasswordPolicyRoutes() []route.Row { return h.passwords.routes() }

// newTokenTable ignores wait, which "leasehold run" sends to whatever it leases from.
var newTokenTable = field.NewTable(newTokenFields...).Harmless(backend.WaitParam)

var tokenRoleTable = field.NewTable(tokenRoleFields()...).Harmless("name", "alias_metadata").WithImplied(namesByGlob).WithHint(
	"leave it out: a token role limits time with token_explicit_max_ttl or token_period, and policies with allowed_policies")

func (h *tokenHandlers) routes() []route.Row {
	return slices.Concat([]route.Row{
		{Path: "auth/token/create", Operation: route.Write, Where: route.OnLeader, Finish: route.FinishedWithToken,
			Input: newTokenTable, Body: client.TokenCreateRequest{}, Form: apidoc.NewToken, Serve: h.createToken,
			Help: "Creates a child of the calling token: ttl, explicit_max_ttl, " +
				"period, policies, num_uses, no_parent, meta, display_name."},
		{Path: "auth/token/create-orphan", Operation: route.Write, Where: route.OnLeader, Finish: route.FinishedWithToken,
			Input: newTokenTable, Body: client.TokenCreateRequest{}, Form: apidoc.NewToken, Serve: h.createToken,
			Help: "Creates a token without a parent."},
	}, h.roleRoutes(), []route.Row{
		{Path: "auth/token/accessors", Operation: route.List, Access: route.Sudo,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listAccessors,
			Help: "Lists the accessors of the namespace's tokens: after, limit."},
		{Path: "auth/token/lookup-self", Operation: route.Read | route.Write, AboutSelf: true,
			Body: client.TokenRequest{}, Output: client.TokenLookup{}, Serve: h.lookupSelf,
			IgnoresExtras: true, Help: "Describes the calling token."},
		{Path: "auth/token/lookup", Operation: route.Read | route.Write, Subject: route.Token,
			Input: field.NewTable(param.Token), Body: client.TokenRequest{}, Output: client.TokenLookup{}, Serve: h.lookupToken,
			IgnoresExtras: true, Help: "Describes a token: token; default: the calling one."},
		{Path: "auth/token/lookup-accessor", Operation: route.Write, Subject: route.Accessor,
			Input: field.NewTable(param.Accessor), Body: client.TokenRequest{}, Output: client.TokenLookup{}, Serve: h.lookupAccessor,
			IgnoresExtras: true, Help: "Describes the token with an accessor: accessor."},
		{Path: "auth/token/renew-self", Operation: route.Write, AboutSelf: true, Where: route.OnLeader, Finish: route.Finished,
			Input: field.NewTable(param.Token, param.Increment), Body: client.TokenRequest{}, Form: apidoc.NewToken, Serve: h.renewSelf,
			IgnoresExtras: true, Help: "Extends the calling token: increment."},
		{Path: "auth/token/renew", Operation: route.Write, Subject: route.Token, Where: route.OnLeader, Finish: route.Finished,
			Input: field.NewTable(param.Token, param.Increment), Body: client.TokenRequest{}, Form: apidoc.NewToken, Serve: h.renewToken,
			IgnoresExtras: true, Help: "Extends a token: token, increment."},
		{Path: "auth/token/renew-accessor", Operation: route.Write, Subject: route.Accessor, Where: route.OnLeader, Finish: route.Finished,
			Input: field.NewTable(param.Accessor, param.Increment), Body: client.TokenRequest{}, Form: apidoc.NewToken,
			Serve:         h.renewAccessor,
			IgnoresExtras: true, Help: "Extends the token with an accessor: accessor, increment."},
		{Path: "auth/token/revoke-self", Operation: route.Write, AboutSelf: true, Where: route.OnLeader, Finish: route.Finished,
			Input: field.NewTable(param.Preview), Output: client.RevocationPreview{}, Statuses: route.DoneOrPreview, Serve: h.revokeSelf,
			Preview: h.ownAccessor,
			Help:    "Revokes the calling token, its children and all their leases."},
		{Path: "auth/token/revoke", Operation: route.Write, Subject: route.Token, Where: route.OnLeader, Finish: route.Finished,
			Input: field.NewTable(param.Token, param.Preview), Body: client.TokenRequest{}, Output: client.RevocationPreview{},
			Statuses: route.DoneOrPreview, Serve: h.revokeToken, Preview: h.accessorOfBearer,
			Help: "Revokes a token, its children and all their leases: token."},
		{Path: "auth/token/revoke-accessor", Operation: route.Write, Subject: route.Accessor, Where: route.OnLeader, Finish: route.Finished,
			Input: field.NewTable(param.Accessor, param.Preview), Body: client.TokenRequest{}, Output: client.RevocationPreview{},
			Statuses: route.DoneOrPreview, Serve: h.revokeAccessor, Preview: givenAccessor,
			Help: "Revokes the token with an accessor, its children and all their leases: accessor."},
		{Path: "auth/token/tidy", Operation: route.Write, Where: route.OnLeader,
			Statuses: "202w", Serve: h.tidyTokens,
			Help: "Revokes leases whose token no longer exists, like sys/leases/tidy."},
		{Path: "auth/token/revoke-orphan", Operation: route.Write, Access: route.Sudo, Where: route.OnLeader, Finish: route.Finished,
			Subject: route.Token, Input: field.NewTable(param.Token, param.Preview), Body: client.TokenRequest{}, Serve: h.revokeOrphan,
			Preview: noPreview("a token that is revoked without its children"),
			Help:    "Revokes a token and its leases, but not its children: token."},
	})
}

// roleRoutes returns the rows of the route table for token roles.
func (h *tokenHandlers) roleRoutes() []route.Row {
	return []route.Row{
		{Path: "auth/token/create/{name}", Operation: route.Write, Where: route.OnLeader, Finish: route.FinishedWithToken,
			Input: newTokenTable.With(roleName), Body: client.TokenCreateRequest{}, Form: apidoc.NewToken,
			Serve: h.createRoleToken,
			Help: "Creates a token with a role, which can allow policies that the caller does not have. " +
				"Parameters as for auth/token/create."},
		{Path: "auth/token/roles", Operation: route.List,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listTokenRoles,
			Help: "Lists the names of token roles: after, limit."},
		{Path: "auth/token/roles/{name}", Operation: route.Read,
			Input: field.NewTable(roleName), Output: shownRole{}, Serve: h.readTokenRole,
			Help: "Reads a token role."},
		{Path: "auth/token/roles/{name}", Operation: route.Write, Where: route.OnLeader,
			Input: tokenRoleTable, Body: client.TokenRoleInput{}, Serve: h.writeTokenRole, Check: checkTokenRole,
			Help: "Creates or changes a token role: allowed_policies, " +
				"disallowed_policies, allowed_policies_glob, disallowed_policies_glob, " +
				"orphan, renewable, path_suffix, token_period, token_explicit_max_ttl, token_num_uses, token_no_default_policy, " +
				"token_bound_cidrs, token_type."},
		{Path: "auth/token/roles/{name}", Operation: route.Delete, Where: route.OnLeader,
			Input: field.NewTable(roleName), Serve: h.deleteTokenRole,
			Help: "Deletes a token role."},
	}
}

func (h *policyHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/policies/acl", Operation: route.List,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listPolicies,
			Help: "Lists the names of policies."},
		{Path: "sys/policies/acl/{name}", Operation: route.Read,
			Input: policyNameOnly, Output: policyText{}, Serve: h.readPolicy, LowerCase: true,
			Help: "Reads a policy."},
		{Path: "sys/policies/acl/{name}", Operation: route.Write, Where: route.OnLeader,
			Input: policyFields, Body: policyInput{}, Serve: h.writePolicy, Check: checkPolicy, LowerCase: true,
			Help: "Writes a policy: policy (HCL or JSON)."},
		{Path: "sys/policies/acl/{name}", Operation: route.Delete, Where: route.OnLeader,
			Input: policyNameOnly, Serve: h.deletePolicy, LowerCase: true,
			Help: "Deletes a policy."},
		{Path: "sys/policy", Operation: route.List | route.Read, Canonical: "sys/policies/acl",
			Large: true, Output: oldPolicies{}, Form: apidoc.AtTop, Serve: h.listPoliciesOld,
			Help: "The old name of sys/policies/acl."},
		{Path: "sys/policy/{name}", Operation: route.Read, Canonical: "sys/policies/acl",
			Input: policyNameOnly, Output: client.Policy{}, Form: apidoc.AtTop, Serve: h.readPolicyOld, LowerCase: true,
			Help: "Reads a policy, by its old path."},
		{Path: "sys/policy/{name}", Operation: route.Write, Canonical: "sys/policies/acl", Where: route.OnLeader,
			Input: policyFields, Body: policyInput{}, Serve: h.writePolicy, Check: checkPolicy, LowerCase: true,
			Help: "Writes a policy, by its old path."},
		{Path: "sys/policy/{name}", Operation: route.Delete, Canonical: "sys/policies/acl", Where: route.OnLeader,
			Input: policyNameOnly, Serve: h.deletePolicy, LowerCase: true,
			Help: "Deletes a policy, by its old path."},
	}
}

func (h *capabilityHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/capabilities-self", Operation: route.Write,
			Input: field.NewTable(param.Token, askedPath, askedPaths), Body: capabilitiesRequest{}, Output: capabilities{},
			Form: apidoc.AtTop, Serve: h.capabilitiesSelf,
			IgnoresExtras: true, Help: "Returns the capabilities of the calling token: path or paths."},
		{Path: "sys/capabilities", Operation: route.Write,
			Input: field.NewTable(param.Token, askedPath, askedPaths), Body: capabilitiesRequest{}, Output: capabilities{},
			Form: apidoc.AtTop, Serve: h.capabilitiesOf,
			IgnoresExtras: true, Help: "Returns the capabilities of a token: token, path or paths."},
		{Path: "sys/capabilities-accessor", Operation: route.Write,
			Input: field.NewTable(param.Accessor, askedPath, askedPaths), Body: capabilitiesRequest{}, Output: capabilities{},
			Form: apidoc.AtTop, Serve: h.capabilitiesAccessor,
			IgnoresExtras: true, Help: "Returns the capabilities of the token with an accessor: accessor, path or paths."},
		{Path: "sys/internal/ui/resultant-acl", Operation: route.Read,
			Large: true, Output: resultant{}, Serve: h.resultantACL,
			Help: "Returns all rules of the calling token's policies."},
	}
}

func (h *namespaceHandlers) routes() []route.Row {
	return []route.Row{
		{Path: "sys/namespaces", Operation: route.List,
			Input: field.Paging, Output: client.NamespaceList{}, Serve: h.listNamespaces, Scans: true,
			Help: "Lists the namespaces below this one: after, limit."},
		{Path: "sys/namespaces/{path}", Operation: route.Read,
			Output: client.Namespace{}, Serve: h.readNamespace,
			Help: "Describes a namespace."},
		{Path: "sys/namespaces/{path}", Operation: route.Write, Where: route.OnLeader,
			Input: namespaceFields, Body: namespaceInput{}, Output: client.Namespace{}, Serve: h.writeNamespace, Check: checkNamespace,
			Help: "Creates a namespace, or replaces its custom_metadata."},
		{Path: "sys/namespaces/{path}", Operation: route.Patch, Where: route.OnLeader,
			Input: namespacePatchFields, Body: namespaceInput{}, Output: client.Namespace{}, Serve: h.patchNamespace,
			Help: "Changes entries of a namespace's custom_metadata; null removes one."},
		{Path: "sys/namespaces/{path}", Operation: route.Delete, Where: route.OnLeader,
			Input: field.NewTable(namespacePath, param.Preview), Output: deletion{}, Statuses: "200w 202b", Serve: h.deleteNamespace,
			Preview: noPreview("the deletion of a namespace"),
			Help:    "Revokes all leases of a namespace and deletes it. A header contains the ID of the job."},
	}
}

func (h *passwordPolicyHandlers) routes() []route.Row {
	const one = "sys/policies/password/{name}"
	return []route.Row{
		{Path: "sys/policies/password", Operation: route.List,
			Input: field.Paging, Output: client.KeyList{}, Serve: h.listPasswordPolicies,
			Help: "Lists the names of password policies."},
		{Path: one + "/generate", Operation: route.Read,
			Input: passwordPolicyNameOnly, Output: generatedPassword{}, Serve: h.generatePassword,
			Help: "Generates a password from a password policy."},
		{Path: one, Operation: route.Read,
			Input: passwordPolicyNameOnly, Output: passwordPolicyText{}, Serve: h.readPasswordPolicy,
			Help: "Reads a password policy."},
		{Path: one, Operation: route.Write, Where: route.OnLeader,
			Input: passwordPolicyFields, Body: passwordPolicyText{}, Serve: h.writePasswordPolicy, Check: checkPasswordPolicy,
			Help: "Writes a password policy: policy (HCL or JSON)."},
		{Path: one, Operation: route.Delete, Where: route.OnLeader,
			Input: passwordPolicyNameOnly, Serve: h.deletePasswordPolicy,
			Help: "Deletes a password policy."},
	}
}
