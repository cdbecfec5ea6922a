//go:build integration

package database_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// lifeOfALogin creates, uses, renews and ends a login of the role app.
func (m *mount) lifeOfALogin() *login {
	m.t.Helper()
	l := m.issue("app")
	l.session().Close()
	must(m.t, l.renew(m.t.Context()))
	must(m.t, l.destroy(m.t.Context()))
	l.wantLiving(false)
	return l
}

// wantURL checks the URL that a read shows.
func (m *mount) wantURL(shown string) {
	m.t.Helper()
	resp, err := m.do(backend.Read, "config/main", nil)
	must(m.t, err)
	if got := resp.Data["connection_details"].(map[string]any)["connection_url"]; got != shown {
		m.t.Errorf("a read shows %s, want %s", got, shown)
	}
}

func TestUsernameWithASuffix(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		quote := map[string]string{"postgres": `"`, "mariadb": "'"}[kind]
		url := m.srv.URL(m.srv.Addr)
		user := func(text string) string { return strings.Replace(url, "{{username}}", text, 1) }
		forms := [][2]string{{"keeper@srv", user("{{username}}@srv")}, {"keeper.project", user("{{ username }}.project")}}
		if kind == "postgres" {
			words := "host=127.0.0.1 port=" + strings.TrimPrefix(m.srv.Addr, "127.0.0.1:") + " dbname=postgres password={{password}} user="
			forms = append(forms, [2]string{"keeper@a", user("{{username}}%40a")},
				[2]string{"keeper@b", words + "{{username}}@b binary_parameters=yes"})
		}

		for _, form := range forms {
			m.manager(quote+form[0]+quote, "first-password")
			m.connect(m.srv.Addr, map[string]any{"connection_url": form[1], "username": "keeper", "password": "first-password"})
			m.role("app", nil)
			m.write("rotate-root/main", nil)
			m.lifeOfALogin()
			m.wantURL(form[1])
		}
	})
}

func TestPgBouncerWithOptionsOfOtherDrivers(t *testing.T) {
	m := newMount(t, "postgres")
	url := m.srv.URL(dbtest.StartPgBouncer(t, m.srv, map[string]string{usualAccount: usualPassword}).Addr)
	written := strings.Replace(url, "?", "?pgbouncer=true&", 1) +
		"&statement_cache_mode=describe&prefer_simple_protocol=true&binary_parameters=yes&prepareThreshold=0"
	m.connect("", map[string]any{"connection_url": written})
	m.role("app", nil)
	m.lifeOfALogin()
	m.wantURL(written)
}

func TestAccountInTheURLReplacesTheStoredOne(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		for _, account := range [][2]string{{"inline", "first-password"}, {"inline", "second-password"}, {"inline2", "third-password"}} {
			m.manager(account[0], account[1])
			url := strings.Replace(m.srv.URL(m.srv.Addr), "{{username}}:{{password}}", account[0]+":"+account[1], 1)
			m.write("config/main", map[string]any{"plugin_name": plugins[kind], "connection_url": url})
			if got := m.stored().Password; got != account[1] {
				t.Errorf("got the password %s, want %s", got, account[1])
			}
		}
	})
}

func TestErrorsOfTheServerShowNoInternalName(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		for placeholder, want := range map[string]string{"{{username}}": "root_db", "{{password}}": "{{password}}_db"} {
			url := regexp.MustCompile(`/(postgres\?.*)?$`).ReplaceAllString(m.srv.URL(m.srv.Addr), "/"+placeholder+"_db")
			_, err := m.do(backend.Write, "config/main", map[string]any{"plugin_name": plugins[kind], "connection_url": url,
				"username": m.srv.User, "password": m.srv.Password})
			wantError(t, err, lease.Invalid, want)
			if err != nil && strings.Contains(err.Error(), "leasehold_") {
				t.Errorf("the error shows an internal name: %v", err)
			}
		}
	})
}

func TestSCRAMInADoBlock(t *testing.T) {
	m := newMount(t, "postgres")
	fields := m.manager("in_a_block", "first-password")
	fields["password_authentication"] = "scram-sha-256"
	fields["root_rotation_statements"] = `DO $$ BEGIN ALTER ROLE "{{username}}" PASSWORD '{{password}}'; END $$`
	m.connect(m.srv.Addr, fields)
	m.write("rotate-root/main", nil)
	m.role("app", map[string]any{"creation_statements": `DO $body$ BEGIN ` + creation["postgres"] + ` END $body$`})
	if l := m.lifeOfALogin(); strings.Contains(m.srv.Log(), l.password) {
		t.Error("the server's log shows the password")
	}
}

func TestPlainUsernames(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.display = "OIDC-Ann@Example"
		for _, template := range []string{"", "App-{{.RoleName}}-{{random 8}}", "X-{{.Mark}}-{{.Random}}"} {
			m.connect(m.srv.Addr, map[string]any{"plain_usernames": true, "username_template": template})
			m.role("app", nil)
			l := m.issue("app")
			l.session().Close()

			if !regexp.MustCompile(`^[a-z0-9_]+_lh_0a1b2c3d_[a-z0-9]{10,}$`).MatchString(l.name) {
				t.Errorf("template %q: got the name %s", template, l.name)
			}

			m.write("config/main", map[string]any{"plain_usernames": false})
			listed := false
			must(t, m.engine.Spec().Inventory(t.Context(), &backend.InventoryRequest{Mount: l.intent.Request.Mount, Store: m.store, Mark: mark},
				func(item backend.Item) error {
					listed = listed || item.ExternalName == l.name
					return nil
				}))
			if !listed {
				t.Errorf("the inventory lacks %s", l.name)
			}

			must(t, l.destroy(t.Context()))
			l.wantLiving(false)
		}
	})
}
