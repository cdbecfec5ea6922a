package aws

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
)

// The fields of the requests and responses.
var (
	nameField = field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the role."}
	onlyName  = field.NewTable(nameField)

	rootFields = field.NewTable(
		field.Field{Name: "access_key", Kind: field.Text, Help: "The ID of the access key that manages the account."},
		field.Field{Name: "secret_key", WriteOnly: true, Kind: field.Text, Help: "The secret of that key."},
		field.Field{Name: "region", Normal: strings.TrimSpace, Kind: field.Text, Help: "The AWS region."},
		field.Field{Name: "iam_endpoint", Normal: strings.TrimSpace, Kind: field.Text,
			Help: "The URL of the IAM service; default: that of AWS."},
		field.Field{Name: "sts_endpoint", Normal: strings.TrimSpace, Kind: field.Text,
			Help: "The URL of the STS service; default: that of AWS."},
		field.Field{Name: "sts_region", Normal: strings.TrimSpace, Kind: field.Text, Help: "The region of STS; default: region."},
		field.Field{Name: "username_template", Normal: strings.TrimSpace, Kind: field.Text, Help: "The template for user names."},
		field.Field{Name: "max_retries", Null: sdkRetries, Kind: field.Int, Help: "The maximum number of retries of a call."},
	).With(rotation.Fields...).Harmless("sts_fallback_endpoints", "sts_fallback_regions").Named("AwsRoot")

	accessKeyField = field.NewTable(rootFields.Pick("access_key")...).Named("AwsKey")
	limitsFields   = field.NewTable(
		field.Field{Name: "lease", Kind: field.Duration, ShownAs: field.Text, Help: "The default TTL of IAM users."},
		field.Field{Name: "lease_max", Kind: field.Duration, ShownAs: field.Text, Help: "The maximum TTL, including renewals.",
			Restriction: backend.MaxTTLRestriction},
	).Named("AwsLimits")

	roleFields = field.NewTable(nameField,
		field.Field{Name: "credential_type", Kind: field.Text,
			Help: "The type of credentials: iam_user, assumed_role, federation_token or session_token."},
		field.Field{Name: "policy_arns", Kind: field.Strings, Help: "The managed policies of a user or session.",
			Restriction: sessionPolicy},
		field.Field{Name: "role_arns", Kind: field.Strings, Help: "The roles that may be assumed."},
		field.Field{Name: "arn", OldFormOf: []string{"policy_arns", "role_arns"}, Kind: field.Text,
			Help: "Deprecated: one entry of policy_arns or role_arns."},
		field.Field{Name: "policy_document", Aliases: []string{"policy"}, Canonical: alikeJSON, Kind: field.Text,
			Help: "An inline policy, as JSON.", Restriction: sessionPolicy},
		field.Field{Name: "iam_groups", Kind: field.Strings, Help: "The groups of a user.", Restriction: sessionPolicy},
		field.Field{Name: "iam_tags", Kind: field.Map, Help: "The tags of a user."},
		field.Field{Name: "session_tags", Kind: field.Map, Help: "The tags of a session."},
		field.Field{Name: "default_sts_ttl", Kind: field.Duration, Help: "The default TTL of STS credentials."},
		field.Field{Name: "max_sts_ttl", Kind: field.Duration, Help: "The maximum TTL.", Restriction: backend.MaxTTLRestriction},
		field.Field{Name: "user_path", Kind: field.Text, Help: "The path of users."},
		field.Field{Name: "permissions_boundary_arn", Kind: field.Text, Help: "The permissions boundary of users.",
			Restriction: forType(iamUser, "new users now get all that their policies and groups allow")},
		field.Field{Name: "external_id", Kind: field.Text, Help: "The external ID that the owner of the role requires."},
		field.Field{Name: "mfa_serial_number", Kind: field.Text, Help: "The serial number of the MFA device for sessions.",
			Restriction: forType(sessionToken, "sessions are now issued without a code of the device")},
	).WithImplied(typeOfOldForm).Named("AwsRole")

	credsFields = field.NewTable(nameField,
		field.Field{Name: "ttl", Kind: field.Duration, Help: "The TTL of the credentials."},
		field.Field{Name: "role_arn", Kind: field.Text, Help: "The role to assume, if there are several."},
		field.Field{Name: "role_session_name", Kind: field.Text, Help: "The name of the session in AWS's logs."},
		field.Field{Name: "mfa_code", Kind: field.Text, Help: "The current code of the MFA device."},
	).Harmless(backend.WaitParam).Named("AwsCreds")
	credentialFields = field.NewTable(
		field.Field{Name: "access_key", Kind: field.Text, Help: "The ID of the access key."},
		field.Field{Name: "secret_key", Kind: field.Text, Help: "The secret of that key."},
		field.Field{Name: "security_token", Kind: field.Text, Nullable: true, Help: "The session token; null for IAM users."},
		field.Field{Name: "session_token", Kind: field.Text, Nullable: true, Help: "The same as security_token."},
		field.Field{Name: "arn", Kind: field.Text, Optional: true, Help: "The ARN of the assumed role's session."},
	).Named("AwsCredentials")
)

// sessionPolicy is the restriction of the fields that limit the sessions of an assumed role. Each of them adds rights as long as one is
// set, and the other credential types have no rights without them.
var sessionPolicy = &field.Restriction{
	Without: "sessions now have all rights of the AWS role that they assume",
	Holds: func(role field.Shown) bool {
		return hasType(role, assumedRole) && role.Lacks("policy_document", "policy_arns", "iam_groups")
	},
}

// forType returns the restriction of a field that applies only to one credential type.
func forType(kind, without string) *field.Restriction {
	return &field.Restriction{Without: without, Holds: func(role field.Shown) bool { return hasType(role, kind) }}
}

func hasType(role field.Shown, kind string) bool {
	types, _ := role["credential_type"].(string)
	return slices.Contains(strings.Split(types, ","), kind)
}

// typeOfOldForm returns the credential_type that a write implies with policy or arn, the fields of Vault's old form of a role. It returns
// nil if the write implies none, or names the type itself.
func typeOfOldForm(params map[string]any) map[string]any {
	policy, _ := params["policy"].(string)
	arn, _ := params["arn"].(string)
	_, typed := params["credential_type"]

	if types := oldTypes(policy, arn); !typed && types != nil {
		return map[string]any{"credential_type": types}
	}
	return nil
}

// alikeJSON returns a JSON object without white space and with its keys in order, so that the rules of policies can compare two of them.
// Any other text is returned as it is.
func alikeJSON(text string) string {
	object, err := field.ParseObject([]byte(text))
	if err != nil {
		return text
	}

	alike, err := field.FormatJSON(object)
	if err != nil {
		return text
	}
	return string(alike)
}
