package aws

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lazy"
)

// Limits and defaults of a role. AWS has limits of its own, some of which are lower and depend on the account.
const (
	MaxPolicy     = 20 << 10 // bytes of a policy document without white space
	MaxARN        = 2 << 10  // bytes
	MaxARNs       = 32       // entries of policy_arns, and of role_arns
	MaxGroups     = 32       // entries of iam_groups
	MaxTags       = 47       // entries of iam_tags, and of session_tags; IAM allows 50 per user, and Leasehold adds three
	MaxTagKey     = 128      // bytes
	MaxTagValue   = 256      // bytes
	MaxExternalID = 1224     // bytes

	minSTSTTL     = 15 * time.Minute // the shortest TTL that STS accepts
	DefaultSTSTTL = time.Hour        // the TTL of STS credentials unless the role or the request sets one

	reservedTags = "leasehold:" // the prefix of the tags that Leasehold sets
	awsTags      = "aws:"       // the prefix of the tags that AWS sets

	maxPolicyInput = 64 << 10 // bytes of a policy document with white space
	maxInline      = 2048     // characters that AWS takes in the inline policy of a user or a session
)

// readPolicy returns the policy document in the field name, without its white space. It records an error in the reader unless that is a
// JSON object within the limits.
func readPolicy(in *field.Reader, name string) string {
	text := in.String(name)
	if text == "" {
		return ""
	}
	if len(text) > maxPolicyInput {
		in.Failf("%s: %d bytes long, at most %d are allowed: attach a managed policy instead", name, len(text), maxPolicyInput)
		return ""
	}

	if _, err := field.ParseObject([]byte(text)); err != nil {
		in.Failf("%s: %s: send a policy as JSON", name, err)
		return ""
	}

	var out bytes.Buffer
	if err := json.Compact(&out, []byte(text)); err != nil {
		in.Failf("%s: not valid JSON: send a policy as JSON", name)
		return ""
	}
	if out.Len() > MaxPolicy {
		in.Failf("%s: %d bytes long, at most %d are allowed: attach a managed policy instead", name, out.Len(), MaxPolicy)
	}
	return out.String()
}

// check records an error in the reader if the role is not valid.
func (r *role) check(in *field.Reader) {
	if len(r.Types) == 0 {
		in.Failf("did not supply credential_type")
	}
	for _, kind := range r.Types {
		switch kind {
		case iamUser, assumedRole, federationToken, sessionToken:
		default:
			in.Failf("unrecognized credential_type: %s", field.CleanText(kind))
		}
	}

	r.checkTypes(in)
	r.checkLists(in)
	r.checkTTLs(in)

	if r.is(assumedRole) && len(r.RoleARNs) == 0 {
		in.Failf("role_arns: missing: name the roles that may be assumed")
	}
	if path := r.UserPath; path != "" && !pathText().MatchString(path) {
		in.Failf("user_path: %q is not an IAM path: begin and end it with a slash, as in /leased/", field.CleanText(path))
	}
	if r.Boundary != "" && !isARN(r.Boundary) {
		in.Failf("permissions_boundary_arn: %q is not an ARN: expected something like arn:aws:iam::123456789012:policy/name",
			field.CleanText(r.Boundary))
	}
	if id := r.ExternalID; id != "" && (len(id) < 2 || len(id) > MaxExternalID || !idText().MatchString(id)) {
		in.Failf("external_id: send 2 to %d letters, digits and +=,.@:/-", MaxExternalID)
	}
	if serial := r.MFASerial; serial != "" && (len(serial) < 9 || len(serial) > 256 || !idText().MatchString(serial)) {
		in.Failf("mfa_serial_number: %q is not an MFA device: send its serial number or its ARN", field.CleanText(serial))
	}
}

// The forms that AWS accepts for a user's path, an external ID or MFA device, a group's name, and a tag's key or value.
var (
	pathText  = lazy.Regexp(`^/([\x21-\x7e]{1,510}/)?$`)
	idText    = lazy.Regexp(`^[\w+=,.@:/-]+$`)
	groupText = lazy.Regexp(`^[\w+=,.@-]{1,128}$`)
	tagText   = lazy.Regexp(`^[\p{L}\p{Z}\p{N}_.:/=+@-]*$`)
)

// checkTypes refuses fields that do not apply to the role's type.
func (r *role) checkTypes(in *field.Reader) {
	for _, f := range []struct {
		name  string
		set   bool
		types []string
	}{
		{"role_arns", len(r.RoleARNs) > 0, []string{assumedRole}},
		{"external_id", r.ExternalID != "", []string{assumedRole}},
		{"session_tags", len(r.SessionTags) > 0, []string{assumedRole, federationToken}},
		{"mfa_serial_number", r.MFASerial != "", []string{sessionToken}},
		{"iam_tags", len(r.Tags) > 0, []string{iamUser}},
		{"user_path", r.UserPath != "" && r.UserPath != "/", []string{iamUser}},
		{"permissions_boundary_arn", r.Boundary != "", []string{iamUser}},
		{"policy_arns", len(r.PolicyARNs) > 0, []string{iamUser, assumedRole, federationToken}},
		{"policy_document", r.PolicyDocument != "", []string{iamUser, assumedRole, federationToken}},
		{"iam_groups", len(r.Groups) > 0, []string{iamUser, assumedRole, federationToken}},
		{"default_sts_ttl", r.DefaultTTL > 0, []string{assumedRole, federationToken, sessionToken}},
		{"max_sts_ttl", r.MaxTTL > 0, []string{assumedRole, federationToken, sessionToken}},
	} {
		fits := false
		for _, kind := range f.types {
			fits = fits || r.is(kind)
		}
		if f.set && !fits {
			in.Failf("%s: only valid for the credential_type %s: leave it out, or clear it", f.name, strings.Join(f.types, ", "))
		}
	}
}

// checkLists checks the lengths and the entries of the role's ARNs, groups and tags.
func (r *role) checkLists(in *field.Reader) {
	for name, list := range map[string][]string{"policy_arns": r.PolicyARNs, "role_arns": r.RoleARNs} {
		if len(list) > MaxARNs {
			in.Failf("%s: %d entries, at most %d are allowed", name, len(list), MaxARNs)
		}
		for _, arn := range list {
			if !isARN(arn) || (name == "role_arns" && !strings.Contains(arn, ":role/")) {
				in.Failf("%s: %q is not a valid ARN for this field", name, field.CleanText(cut(arn, 100)))
			}
		}
	}

	if len(r.Groups) > MaxGroups {
		in.Failf("iam_groups: %d entries, at most %d are allowed", len(r.Groups), MaxGroups)
	}
	for _, group := range r.Groups {
		if !groupText().MatchString(group) {
			in.Failf("iam_groups: %q is not a valid group name", field.CleanText(cut(group, 100)))
		}
	}

	for name, tags := range map[string]map[string]string{"iam_tags": r.Tags, "session_tags": r.SessionTags} {
		if len(tags) > MaxTags {
			in.Failf("%s: %d entries, at most %d are allowed", name, len(tags), MaxTags)
		}
		for key, value := range tags {
			lower := strings.ToLower(key)
			switch {
			case key == "", len(key) > MaxTagKey, len(value) > MaxTagValue, !tagText().MatchString(key), !tagText().MatchString(value):
				in.Failf("%s: %q cannot be a tag: letters, digits, spaces and _.:/=+-@, up to %d bytes and %d in the value",
					name, field.CleanText(cut(key, 100)), MaxTagKey, MaxTagValue)
			case strings.HasPrefix(lower, reservedTags), strings.HasPrefix(lower, awsTags):
				in.Failf("%s: tags that begin with %s are set by Leasehold, with %s by AWS: choose another name",
					name, reservedTags, awsTags)
			}
		}
	}
}

// checkTTLs checks that the role's TTLs are not below the minimum of STS, and that the default does not exceed the maximum.
func (r *role) checkTTLs(in *field.Reader) {
	for name, ttl := range map[string]time.Duration{"default_sts_ttl": r.DefaultTTL, "max_sts_ttl": r.MaxTTL} {
		if ttl > 0 && ttl < minSTSTTL {
			in.Failf("%s: %v is shorter than %v, the minimum of STS: choose a longer one", name, ttl, minSTSTTL)
		}
	}
	if r.MaxTTL > 0 && r.DefaultTTL > r.MaxTTL {
		in.Failf("default_sts_ttl: %v is longer than max_sts_ttl %v: make it shorter, or max_sts_ttl longer", r.DefaultTTL, r.MaxTTL)
	}
}

// advice returns warnings about settings that AWS refuses. They are no errors, because another server with IAM's API may accept them.
func (r *role) advice() (advice []string) {
	for _, arn := range slices.Concat(r.PolicyARNs, optional(r.Boundary)) {
		if !strings.Contains(arn, ":policy/") {
			advice = append(advice, fmt.Sprintf("%q is not the ARN of a policy, so AWS will refuse this role's requests: "+
				"expected something like arn:aws:iam::123456789012:policy/name", cut(arn, 100)))
		}
	}

	if length := utf8.RuneCountInString(r.PolicyDocument); length > maxInline {
		advice = append(advice, fmt.Sprintf("policy_document has %d characters, and AWS takes at most %d for a user or a session: "+
			"use a managed policy in policy_arns instead", length, maxInline))
	}
	return advice
}

// isARN reports whether text has the form of an ARN: arn, partition, service, region, account, resource.
func isARN(text string) bool {
	// The region and the account may be empty, and the resource may contain further colons.
	parts := strings.SplitN(text, ":", 6)
	return len(parts) == 6 && parts[0] == "arn" && parts[1] != "" && parts[2] != "" && parts[5] != "" &&
		len(text) <= MaxARN && !strings.ContainsFunc(text, notGraphic)
}
