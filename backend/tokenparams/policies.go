package tokenparams

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
)

// readPolicies reads a list of policies, and checks it against the limits.
func readPolicies(in *field.Reader, name string) []string {
	policies := in.Strings(name)
	RefuseBlankPolicy(in, name, in.Raw(name))
	checkPolicies(in, name, policies)
	return policies
}

// ParsePolicies reads a list of policies inside another field, with the limits of token_policies. Errors go to in, and begin with name. The
// result is never nil. Unlike token_policies, it is neither sorted nor converted to lower case.
func ParsePolicies(in *field.Reader, name string, sent any) []string {
	policies, err := field.ParseStrings(sent)
	if err != nil {
		in.Failf("%s needs a list of policies: %s", name, err)
	}
	RefuseBlankPolicy(in, name, sent)
	checkPolicies(in, name, policies)
	return append([]string{}, policies...)
}

// RefuseBlankPolicy records an error in the Reader if a list of policies, as it was sent, has a blank name. That comes from a variable
// that was not set, and a list without it may mean more rights. The empty text passes, because hvac sends it for a list that is not set.
func RefuseBlankPolicy(in *field.Reader, name string, sent any) {
	var names []string
	switch sent := sent.(type) {
	case string:
		if sent != "" && json.Unmarshal([]byte(sent), &names) != nil {
			names = strings.Split(sent, ",")
			refuseJoinedPolicies(in, name, names)
		}
	case []string:
		names = sent
	case []any:
		for _, item := range sent {
			// An item that is no text is reported when the list is converted.
			if text, err := field.ParseString(item); err == nil {
				names = append(names, text)
			}
		}
	}

	if slices.ContainsFunc(names, func(name string) bool { return strings.TrimSpace(name) == "" }) {
		in.FailUnsafef("%s: a policy name is blank, as from a variable that is not set: name the policy, or leave it out", name)
	}
}

// refuseJoinedPolicies records an error in the Reader if a text has separated names by something else than commas. They would match no
// policy, so that a list of disallowed ones would refuse nothing.
func refuseJoinedPolicies(in *field.Reader, name string, names []string) {
	for _, text := range names {
		if text = strings.TrimSpace(text); strings.ContainsAny(text, `[]"' `) {
			in.Failf(`%s: %q would be the name of one policy: separate names with commas, or send a JSON list such as '["a","b"]'`,
				name, field.ShownName(text))
		}
	}
}

// checkPolicies records an error in the Reader if there are too many policies, or a name is too long or not plain text.
func checkPolicies(in *field.Reader, name string, policies []string) {
	for _, policy := range policies {
		if len(policy) > MaxPolicyName {
			in.Failf("%s: a name is %d bytes long, at most %d are allowed: shorten it", name, len(policy), MaxPolicyName)
		}
		if err := field.CheckText(policy); err != nil {
			in.Failf("%s: %q %s: use plain text", name, field.CleanText(policy), err)
		}
	}
	if len(policies) > MaxPolicies {
		in.Failf("%s: %d policies given, at most %d are allowed: merge some of them", name, len(policies), MaxPolicies)
	}
}
