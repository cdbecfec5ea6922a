//go:build integration

package conformance

import (
	"regexp"
	"slices"
	"testing"
)

func TestPasswordPolicies(t *testing.T) {
	const text = "length = 20\nrule \"charset\" {\n  charset = \"abcde\"\n  min-chars = 1\n}\n"
	name := unique("Strict")
	path := "sys/policies/password/" + name
	call(t, "PUT", path, map[string]any{"policy": text}).want(204)
	call(t, "GET", path, nil).want(200).wantGet("data.policy", text)
	if got := call(t, "LIST", "sys/policies/password", nil).want(200).strings("data.keys"); !slices.Contains(got, name) {
		t.Errorf("got the list %q, want %s in it", got, name)
	}
	withEach(t, func(t *testing.T, at func(int) sdk) {
		for node := 1; node <= 3; node++ {
			got, _ := must[*secret](t)(at(node).Read(path + "/generate")).Data["password"].(string)
			if !regexp.MustCompile(`^[a-e]{20}$`).MatchString(got) {
				t.Errorf("node %d: got the password %q", node, got)
			}
		}
	})
	call(t, "DELETE", path, nil).want(204)
	call(t, "GET", path+"/generate", nil).wantError(404, "policy does not exist")
}
