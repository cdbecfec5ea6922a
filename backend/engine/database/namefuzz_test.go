package database_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
)

const randomPart = "0YC32hlVYSVDUMa6WYISNrZ2" // the random part of a lease ID

// nameOf returns the name of a login of a role, for a token with a display name.
func (m *mount) nameOf(display, role string) string {
	m.t.Helper()
	m.display = display
	plan, err := m.engine.Prepare(m.t.Context(), m.request(backend.Read, "creds/"+role, nil))
	must(m.t, err)
	return plan.ExternalName(mark, randomPart)
}

// Whatever the template and its input, the login's name contains the mark and the lease's random part, is not too long for the
// server, and has no characters with a meaning in SQL.
func FuzzNames(f *testing.F) {
	f.Add("{{.DisplayName}}-{{.RoleName}}", "it's; -- $$", true)
	f.Add("{{.Mark}}{{.Random}}{{random 100}}", "x", false)
	f.Add("{{.DisplayName | sha256 | replace \"a\" \"--\"}}", "", false)

	safe := regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	f.Fuzz(func(t *testing.T, template, display string, mysql bool) {
		kind, max, random := "postgres", 63, randomPart
		if mysql {
			kind, max, random = "mariadb", 32, randomPart[:10]
		}

		m := &mount{t: t, kind: kind}
		m.reset(t)
		defer m.engine.Close()
		_, err := m.do(backend.Write, "config/main", map[string]any{
			"plugin_name": plugins[kind], "allowed_roles": "*", "verify_connection": "false", "username_template": template,
			"connection_url": map[string]string{"postgres": "postgres://{{username}}@h/d", "mariadb": "{{username}}@tcp(h:1)/"}[kind],
		})
		if err != nil {
			return
		}

		m.role("role", nil)
		name := m.nameOf(display, "role")
		if len(name) > max {
			t.Errorf("%q for %q makes %q, want %d bytes at most", template, display, name, max)
		}
		if !safe.MatchString(name) {
			t.Errorf("%q for %q makes %q, which has unsafe characters", template, display, name)
		}
		if strings.Contains(name, "--") {
			t.Errorf("%q for %q makes %q, which has two dashes in a row", template, display, name)
		}
		if !strings.Contains(name, mark) {
			t.Errorf("%q for %q makes %q, which lacks the mark", template, display, name)
		}
		if !strings.Contains(name, random) {
			t.Errorf("%q for %q makes %q, which lacks the random part", template, display, name)
		}
	})
}
