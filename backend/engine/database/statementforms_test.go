//go:build integration

package database_test

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/leasehold/leasehold/backend"
)

// Vault reads a JSON list or base64 back as the only entry of a list, so that is what an import writes.
func TestStatementsWorkAsVaultReadsThemBack(t *testing.T) {
	inJSON := func(text string) string {
		list, _ := json.Marshal([]string{text})
		return string(list)
	}
	inBase64 := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	inBoth := func(text string) string { return inBase64(inJSON(text)) }

	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		drop := map[string]string{"postgres": `DROP ROLE "{{name}}"`, "mariadb": "DROP USER '{{name}}'@'%'"}[kind]

		for _, encode := range []func(string) string{inJSON, inBase64, inBoth} {
			written := map[string]any{
				"creation_statements":   []string{encode(creation[kind])},
				"renew_statements":      []string{encode("SELECT 1")},
				"revocation_statements": []string{encode(drop)},
			}
			m.role("app", written)

			resp, err := m.do(backend.Read, "roles/app", nil)
			must(t, err)
			for name, want := range written {
				if got := resp.Data[name]; !reflect.DeepEqual(got, want) {
					t.Errorf("%s reads back as %q, want %q", name, got, want)
				}
			}

			l := m.issue("app")
			l.session().Close()
			must(t, l.renew(t.Context()))
			must(t, l.destroy(t.Context()))
			l.wantLiving(false)
		}
	})
}

func TestAStatementAfterACommentRuns(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		lock := map[string]string{
			"postgres": "-- lock it\rALTER ROLE \"{{name}}\" CONNECTION LIMIT 0",
			"mariadb":  "/*!50001 ALTER USER '{{name}}'@'%' ACCOUNT LOCK */;",
		}[kind]

		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", map[string]any{"creation_statements": creation[kind] + lock})
		l := m.issue("app")
		l.wantRefused()
		must(t, l.destroy(t.Context()))
	})
}
