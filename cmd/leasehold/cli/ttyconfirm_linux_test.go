package cli_test

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A command that revokes or replaces much asks for confirmation at a terminal, shows the count, and does nothing
// unless the answer is yes.
func TestLargeActionsAsk(t *testing.T) {
	snapshot := filepath.Join(t.TempDir(), "backup.snap")
	if err := os.WriteFile(snapshot, []byte("snapshot"), 0o600); err != nil {
		t.Fatal(err)
	}

	members := `200 {"data":{"config":{"servers":[{"node_id":"n1"},{"node_id":"n2"},{"node_id":"n3"}]}}}`
	counts := `200 {"data":{"total":12345,"active":12000,"revoking":340,"irrevocable":5}}`
	for _, test := range []struct {
		args  []string
		does  string
		shown string
	}{
		{[]string{"secrets", "disable", "hooks/"}, "DELETE sys/mounts/hooks", "There are 12,345 leases below hooks"},
		{[]string{"auth", "disable", "people"}, "DELETE sys/auth/people", "There are 12,345 leases of tokens below auth/people"},
		{[]string{"namespace", "delete", "blue"}, "DELETE sys/namespaces/blue", "There are 12,345 leases in the namespace blue"},
		{[]string{"operator", "raft", "remove-peer", "n3"}, "POST sys/storage/raft/remove-peer",
			"The cluster has 3 members; removing n3 leaves 2"},
		{[]string{"operator", "raft", "snapshot", "restore", snapshot}, "POST sys/storage/raft/snapshot",
			"There are 12,345 leases in the cluster now"},
	} {
		for _, answer := range []struct {
			typed string
			flags []string
			does  bool
		}{{"no\n", nil, false}, {"yes\n", nil, true}, {"", []string{"-yes"}, true}} {
			t.Run(strings.Join(test.args[:2], " ")+" "+strings.TrimSpace(answer.typed), func(t *testing.T) {
				put := strings.Replace(test.does, "POST", "PUT", 1)
				api := &recorder{responses: map[string]string{
					"GET sys/leases/stats": counts, "GET sys/storage/raft/configuration": members, test.does: "204 ", put: "204 ",
				}}
				server := httptest.NewServer(api)
				defer server.Close()

				shown, code := openTerminal(t).run(t, server.URL, answer.typed, append(test.args, answer.flags...)...)
				if did := api.wasAsked(test.does) || api.wasAsked(put); did != answer.does {
					t.Errorf("done: got %t, want %t\n%s", did, answer.does, shown)
				}
				if (code == 0) != answer.does {
					t.Errorf("exit code = %d, want success: %t\n%s", code, answer.does, shown)
				}

				asked := answer.flags == nil
				if strings.Contains(shown, test.shown) != asked {
					t.Errorf("got\n%s\nwant %q in it: %t", shown, test.shown, asked)
				}
				if strings.Contains(shown, "(yes/no)") != asked {
					t.Errorf("got\n%s\nwant a question: %t", shown, asked)
				}
			})
		}
	}
}
