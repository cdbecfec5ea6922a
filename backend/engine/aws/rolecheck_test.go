package aws_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
)

// The write of a role gives advice exactly if AWS then refuses its request. Unlike a warning, advice leaves the status as it is.
func TestAdviceOnARoleThatAWSRefuses(t *testing.T) {
	for name, c := range map[string]struct{ kind, field, value, want string }{
		"a policy":                      {"iam_user", "policy_arns", readOnly, ""},
		"a role as a policy":            {"iam_user", "policy_arns", readOnly + "," + roleARN, "is not the ARN of a policy"},
		"a role as the boundary":        {"iam_user", "permissions_boundary_arn", roleARN, "is not the ARN of a policy"},
		"the longest policy of a user":  {"iam_user", "policy_document", documentOf(2048) + "\n", ""},
		"a longer policy of a user":     {"iam_user", "policy_document", documentOf(2049), "has 2049 characters"},
		"the longest policy of a token": {"federation_token", "policy_document", documentOf(2048) + "\n", ""},
		"a longer policy of a token":    {"federation_token", "policy_document", documentOf(2049), "has 2049 characters"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				resp, err := m.handle(backend.Write, "roles/r", map[string]any{"credential_type": c.kind, c.field: c.value})
				if err != nil || (resp == nil) != (c.want == "") {
					t.Fatalf("write: got %+v, %v, want the advice %q", resp, err, c.want)
				}
				if resp != nil && len(resp.Warnings) != 0 {
					t.Errorf("write: warnings = %q, want none", resp.Warnings)
				}
				if resp != nil && (len(resp.Advice) != 1 || !strings.Contains(resp.Advice[0], c.want)) {
					t.Errorf("write: advice = %q, want only %q", resp.Advice, c.want)
				}

				if _, err := m.create(t.Context(), m.engine, m.prepare("creds/r", nil)); (err == nil) != (c.want == "") {
					t.Errorf("create: got %v after the advice %q", err, c.want)
				}
			})
		})
	}
}
