package importer

import (
	"slices"
	"strings"
)

// stage orders an import: an object depends only on objects of earlier stages, except that a namespace depends on its parent.
type stage int

const (
	namespaceStage stage = iota
	mountStage
	policyStage
	configStage
	roleStage
	valueStage
	loginStage
	quotaStage // last, so that rate limits do not slow the import down
)

// kind is a kind of object that is read with GET and written with POST at the same path.
type kind struct {
	name  string // the Kind of its items
	in    string // the types of the mounts that have it, separated by spaces; "" if it is directly in a namespace
	path  string // its path below the mount; with a slash at its end, the objects are listed
	stage stage  // when its objects are written

	// decode undoes what Vault, but not Leasehold, does to a value that it shows. It may be nil.
	decode func(values)
	// adjust converts a response into a request. It may be nil.
	adjust func(values)
	// secrets returns the fields that a new object needs and that responses do not show. It may be nil.
	secrets func(values) []string

	account string // the field that names an account at the target
	also    string // a path below the object with more of its fields
	serves  string // the path that shows the password of a static role, before its name

	// byName means that callers depend on an object only at the routes that carry its name, and through the objects that need it.
	// Without it, an object that does not arrive is missed in its whole mount.
	byName bool
	// unreadable means that Vault refuses to read such an object, so its settings cannot be copied or compared.
	unreadable bool
	// whole means that a write replaces all fields, so an overwrite needs the secrets too.
	whole bool
}

// Names of kinds that other parts of the import look for.
const (
	connectionKind = "connection"
	authMethod     = "auth method"
	staticKind     = "static role"
	celKind        = "CEL role"
)

// These kinds are directly in a namespace, and not in a mount.
var (
	passwordPolicies = kind{name: "password policy", path: "sys/policies/password/", stage: policyStage}
	quotas           = []kind{
		{name: "quota", path: "sys/quotas/rate-limit/", stage: quotaStage, adjust: keepUninherited},
		{name: "quota", path: "sys/quotas/lease-count/", stage: quotaStage, adjust: keepUninherited},
	}
)

// kinds are the kinds of objects below mounts. Settings and connections come before the roles that depend on them. Reading a path of this
// table must never create a credential.
var kinds = []kind{
	{name: connectionKind, in: "database", path: "config/", stage: configStage, decode: decodeConnection, adjust: flattenConnection,
		secrets: connectionSecrets, account: "username", byName: true},
	{name: "role", in: "database", path: "roles/", stage: roleStage, byName: true},
	{name: staticKind, in: "database", path: "static-roles/", stage: roleStage, serves: "static-creds/", account: "username",
		adjust: sortAccounts, byName: true},

	{name: connectionKind, in: "aws", path: "config/root", stage: configStage, secrets: with("access_key", "secret_key"),
		account: "access_key"},
	{name: "static IAM user", in: "aws", path: "static-roles/", stage: roleStage},
	{name: connectionKind, in: "rabbitmq", path: "config/connection", stage: configStage, unreadable: true,
		secrets: always("connection_uri", "username", "password"), account: "username"},
	{name: "settings", in: "aws rabbitmq", path: "config/lease", stage: configStage},
	{name: "role", in: "aws rabbitmq", path: "roles/", stage: roleStage, byName: true},

	{name: "settings", in: "webhook", path: "config", stage: configStage, secrets: with("client_cert", "client_key")},
	{name: "role", in: "webhook", path: "roles/", stage: roleStage, byName: true, secrets: always("secret")},

	{name: "settings", in: "kv-v2", path: "config", stage: configStage},

	{name: "settings", in: "jwt oidc", path: "config", stage: configStage, secrets: with("oidc_client_id", "oidc_client_secret"),
		whole: true},
	{name: "settings", in: "kubernetes", path: "config", stage: configStage, secrets: with("token_reviewer_jwt_set", "token_reviewer_jwt"),
		whole: true},
	{name: "settings", in: "cert", path: "config", stage: configStage},
	{name: "revocation list", in: "cert", path: "crls/", stage: configStage, secrets: always("crl"), whole: true},
	{name: "login role", in: "jwt oidc kubernetes", path: "role/", stage: loginStage, byName: true},
	{name: celKind, in: "jwt oidc", path: "cel/role/", stage: loginStage},
	{name: "login role", in: "approle", path: "role/", stage: loginStage, byName: true, also: "role-id"},
	{name: "login role", in: "cert", path: "certs/", stage: loginStage, byName: true},
	{name: "user", in: "userpass", path: "users/", stage: loginStage, byName: true, secrets: always("password")},
	{name: "token role", in: "token", path: "roles/", stage: loginStage, byName: true},
}

func (k *kind) belongsTo(mountType string) bool {
	return slices.Contains(strings.Fields(k.in), mountType)
}

// listed reports whether a location has a list of such objects, and not a single one.
func (k *kind) listed() bool { return strings.HasSuffix(k.path, "/") }

// secretsOf returns the secret fields that an object with the fields v needs.
func (k *kind) secretsOf(v values) []string {
	if k.secrets == nil {
		return nil
	}
	return k.secrets(v)
}

// always returns the secrets function of a kind whose objects all need the same secrets.
func always(secrets ...string) func(values) []string {
	return func(values) []string { return secrets }
}

// with returns the secrets function of a kind that has a secret only if the field shown is set.
func with(shown, secret string) func(values) []string {
	return func(v values) []string {
		if v.has(shown) {
			return []string{secret}
		}
		return nil
	}
}

// sortAccounts sorts the two accounts of a static role, so that roles compare equal whichever account comes first.
func sortAccounts(v values) {
	if names := v.texts("usernames"); len(names) > 0 {
		slices.Sort(names)
		v["username"], v["usernames"] = names[0], names
	}
}

// keepUninherited spells out that a quota is not inheritable if the old server does not know the field. Here, the quota of a namespace
// would be inheritable by default.
func keepUninherited(v values) {
	if _, known := v["inheritable"]; !known && v.text("path") != "" {
		v["inheritable"] = false
	}
}
