//go:build integration

package database_test

import (
	"fmt"
	"io"
	"maps"
	"net"
	osexec "os/exec"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// listedPasswords is a policy that gives its passwords in turn. Chance would hardly bring the sequences that matter.
type listedPasswords struct {
	list []string
	next int
}

func (p *listedPasswords) Alphabet() string { return strings.Join(p.list, "") }

func (p *listedPasswords) Draw(io.Reader) (string, error) {
	p.next++
	return p.list[(p.next-1)%len(p.list)], nil
}

func (m *mount) policy(name string, passwords ...string) {
	if m.passwords == nil {
		m.passwords = passwordPolicies{}
	}
	m.passwords[name] = &listedPasswords{list: passwords}
}

func withPolicy(name string, more map[string]any) map[string]any {
	fields := map[string]any{"credential_config": map[string]any{"password_policy": name}}
	maps.Copy(fields, more)
	return fields
}

var (
	punctuation = []string{"'; SELECT 1; -- \"`''", ` $$ $a$ %s %41 {{name}} {{password}} /* */ #:@/?&=+,~<>()[]^|!_.- `}
	backslashes = []string{`\'; \\' \n \x41 \`}
	nonASCII    = []string{"äß€'中😀é", "שלום€"} // in GBK, their last bytes begin a character
)

// serverVariants are settings under which a server reads a text in another way, with all passwords that are allowed there.
var serverVariants = []struct {
	kind, name, url, authentication string
	passwords                       [][]string
}{
	{"postgres", "plain", "", "", [][]string{punctuation, backslashes}},
	{"postgres", "old_strings", "&standard_conforming_strings=off", "", [][]string{punctuation, backslashes}},
	{"postgres", "scram", "&client_encoding=SJIS", "scram-sha-256", [][]string{punctuation, backslashes, nonASCII}},
	{"mariadb", "plain", "", "", [][]string{punctuation, nonASCII}},
	{"mariadb", "no_escapes", "?sql_mode=%27NO_BACKSLASH_ESCAPES%27&charset=latin1", "", [][]string{punctuation, nonASCII}},
	{"mariadb", "gbk", "?charset=gbk", "", [][]string{punctuation, nonASCII}},
}

func eachServerVariant(t *testing.T, test func(m *mount, fields map[string]any, passwords []string)) {
	for _, v := range serverVariants {
		t.Run(v.kind+" "+v.name, func(t *testing.T) {
			m := newMount(t, v.kind)
			fields := m.manager("policy_"+v.name, "first-password")
			fields["connection_url"], fields["password_authentication"] = m.srv.URL(m.srv.Addr)+v.url, v.authentication
			var passwords []string
			for _, some := range v.passwords {
				passwords = append(passwords, some...)
			}
			m.policy("odd", passwords...)
			test(m, fields, passwords)
		})
	}
}

func (m *mount) wantPassword(user, password string) {
	m.t.Helper()
	s, err := m.srv.Login(m.t.Context(), user, password)
	if err != nil {
		m.t.Fatalf("log in as %s with %q: %v", user, password, err)
	}
	s.Close()
}

func TestPasswordsOfAPolicyLogIn(t *testing.T) {
	statements := map[string][]string{
		"postgres": {creation["postgres"], `CREATE USER {{name}} PASSWORD {{password}}`, `CREATE USER "{{name}}" PASSWORD E'{{password}}'`},
		"mariadb": {creation["mariadb"], `CREATE USER {{name}} IDENTIFIED BY "{{password}}"; GRANT SELECT ON test.* TO {{name}}`,
			`CREATE USER {{name}}; SET PASSWORD FOR {{name}} = ` + dbtest.ByFlavour("PASSWORD({{password}})", "{{password}}") +
				`; GRANT SELECT ON test.* TO {{name}}`},
	}

	eachServerVariant(t, func(m *mount, fields map[string]any, passwords []string) {
		m.connect(m.srv.Addr, fields)
		var l *login
		for _, text := range statements[m.kind] {
			m.role("app", withPolicy("odd", map[string]any{"creation_statements": text}))
			for _, want := range passwords {
				l = m.issue("app")
				m.wantPassword(l.name, want)
			}
		}

		l.intent.Living = true // a repeated request sets the password with the engine's own statement
		for _, want := range passwords {
			must(m.t, l.create(m.t.Context()))
			if l.password != want {
				m.t.Errorf("got the password %q, want %q", l.password, want)
			}
			m.wantPassword(l.name, want)
		}
	})
}

func TestRotateRootDrawsFromThePolicy(t *testing.T) {
	own := map[string]string{
		"postgres": `ALTER ROLE "{{username}}" PASSWORD '{{password}}'`,
		"mariadb":  `ALTER USER '{{username}}'@'%' IDENTIFIED BY '{{password}}'`,
	}
	eachServerVariant(t, func(m *mount, fields map[string]any, passwords []string) {
		fields["password_policy"] = "odd"
		m.connect(m.srv.Addr, fields)
		for round, statements := range []string{"", own[m.kind]} {
			m.policy("odd", strings.Split(strings.Join(passwords, fmt.Sprint(round, "\n")), "\n")...)
			m.write("config/main", map[string]any{"root_rotation_statements": statements})
			for range passwords[1:] {
				m.write("rotate-root/main", nil)
				m.wantPassword(fields["username"].(string), m.stored().Password)
			}
			m.policy("odd", fmt.Sprint(round, passwords[len(passwords)-1]))
			m.write("rotate-root/main", nil)
			m.wantPassword(fields["username"].(string), fmt.Sprint(round, passwords[len(passwords)-1]))
		}
		_, err := m.do(backend.Write, "rotate-root/main", nil) // the same password again would be no rotation
		wantError(m.t, err, lease.Invalid, "too few passwords")

		// Terraform writes the first password again. Nobody else knows the present one, although it has not the built-in form.
		fields["verify_connection"] = false
		m.connect(m.srv.Addr, fields)
		m.role("app", nil)
		m.issue("app").session()
	})
}

// The driver and libpq prepare a password for SCRAM by different rules.
func TestPsqlLogsInWithNonASCII(t *testing.T) {
	m := newMount(t, "postgres")
	m.policy("odd", nonASCII...)
	m.connect(m.srv.Addr, map[string]any{"password_authentication": "scram-sha-256", "password_policy": "odd"})
	m.role("app", map[string]any{"creation_statements": `DO $$ BEGIN CREATE USER "{{name}}" PASSWORD '{{password}}'; END $$`})
	host, port, _ := net.SplitHostPort(m.srv.Addr)
	for range nonASCII {
		l := m.issue("app")
		psql := osexec.CommandContext(t.Context(), "psql", "-Xw", "-h", host, "-p", port, "-U", l.name, "-c", "SELECT 1", m.srv.Database)
		psql.Env = append(psql.Environ(), "PGPASSWORD="+l.password)
		if out, err := psql.CombinedOutput(); err != nil {
			t.Errorf("psql with %q: %v: %s", l.password, err, out)
		}
	}
}

func TestUnsafeCombinationsAreRefused(t *testing.T) {
	const block = `DO $$ BEGIN CREATE USER "{{name}}" PASSWORD '{{password}}'; END $$`
	for _, c := range []struct{ kind, authentication, statements, password, want string }{
		{"mariadb", "", "", `a\b`, "NO_BACKSLASH_ESCAPES"},
		{"mariadb", "", `SET @q = "CREATE USER '{{name}}' IDENTIFIED BY '{{password}}'"; PREPARE s FROM @q; EXECUTE s`, "a'",
			"longer text"},
		{"mariadb", "", `SET @p = '{{password}}'; CALL make_login('{{name}}', @p)`, "a'", "passed on"},
		{"mariadb", "", `CREATE USER {{name}} /*! IDENTIFIED BY '{{password}}' */`, "a*/", "longer text"},
		{"postgres", "", block, "a$$", "scram-sha-256"},
		{"postgres", "", `DO 'BEGIN CREATE USER "{{name}}" PASSWORD ''{{password}}''; END'`, "a'", "longer text"},
		{"postgres", "", `CREATE USER {{name}} PASSWORD U&'{{password}}'`, `a\0041`, "longer text"},
		{"postgres", "", `SELECT make_login('{{name}}', {{password}})`, `a\`, "passed on"},
		{"postgres", "", "", "aä", "encodings"},
		{"postgres", "scram-sha-256", "", "aﬁ", "U+FB01"},           // NFKC makes it two letters
		{"postgres", "scram-sha-256", "", "a\u0308", "U+0308"},      // joins the letter before it
		{"postgres", "scram-sha-256", "", "\u1100\u1161", "U+1161"}, // so does this letter
		{"postgres", "scram-sha-256", "", "a\u1806", "U+1806"},
	} {
		m := mountBefore(t, c.kind, server(t, c.kind))
		m.connect(m.srv.Addr, map[string]any{"password_authentication": c.authentication, "verify_connection": false})
		role := withPolicy("odd", map[string]any{"db_name": "main", "creation_statements": creation[c.kind]})
		if c.statements != "" {
			role["creation_statements"] = c.statements
		}
		m.policy("odd", "harmless")
		m.write("roles/app", role)
		m.write("config/main",
			map[string]any{"password_policy": "odd", "root_rotation_statements": c.statements, "verify_connection": false})
		planned, err := m.prepare("app")
		must(t, err)

		m.policy("odd", "harmless", c.password) // what counts is what it may give
		created := planned.create(t.Context())
		if !backend.IsNothingCreated(created) {
			t.Errorf("%q: got %v, want that nothing was created", c.password, created)
		}
		_, asked := m.prepare("app")
		_, written := m.do(backend.Write, "roles/app", role)
		_, rotated := m.do(backend.Write, "rotate-root/main", nil)
		resp, err := m.do(backend.Write, "config/main", map[string]any{"verify_connection": false})
		if err != nil || len(resp.Advice) != 1 {
			t.Errorf("%q: a write of other fields: got %v, %v, want advice", c.password, resp, err)
		}
		m.write("config/main", map[string]any{"password_policy": "", "verify_connection": false})
		_, named := m.do(backend.Write, "config/main", map[string]any{"password_policy": "odd"})
		for _, err := range []error{created, asked, written, rotated, named} {
			wantError(t, err, lease.Invalid, `password policy "odd" cannot be used here`, c.want)
		}
		if got := m.stored(); len(got.Candidates) > 0 {
			t.Errorf("%q: a password was committed", c.password)
		}
	}
}

func TestRarePasswordsThatCannotBeUsedAreLeftOut(t *testing.T) {
	m := newMount(t, "postgres")
	m.policy("odd", "md5"+strings.Repeat("5", 32), "a--b", "a-b.c_d")
	m.connect(m.srv.Addr, map[string]any{"password_policy": "odd"})
	m.role("app", map[string]any{"creation_statements": `DO $$ BEGIN CREATE USER "{{name}}" PASSWORD '{{password}}'; END $$`})
	m.wantPassword(m.issue("app").name, "a-b.c_d")
}

func TestAPolicyThatIsDeletedStopsOnlyNewPasswords(t *testing.T) {
	m := newMount(t, "postgres")
	m.policy("general", "of-the-connection")
	m.connect(m.srv.Addr, map[string]any{"password_policy": "general"})
	resp, err := m.do(backend.Write, "roles/app",
		withPolicy("own", map[string]any{"db_name": "main", "creation_statements": creation[m.kind]}))
	if err != nil || resp == nil {
		t.Errorf("a role before its policy: got %v, %v, want advice", resp, err)
	} else if !strings.Contains(fmt.Sprint(resp.Advice), `"own" does not exist`) {
		t.Errorf("a role before its policy: advice = %q, want that the policy does not exist", resp.Advice)
	}
	m.policy("own", "of-the-role")
	m.role("app", map[string]any{"default_ttl": "1h"})
	l := m.issue("app")
	m.wantPassword(l.name, "of-the-role")

	delete(m.passwords, "own")
	_, err = m.prepare("app")
	wantError(t, err, lease.Invalid, `password policy "own" does not exist`)
	must(t, l.renew(t.Context()))
	must(t, l.destroy(t.Context()))
	m.role("app", withPolicy("", nil))
	m.wantPassword(m.issue("app").name, "of-the-connection")
}

// MariaDB quotes a statement from its fault on, with the password as it was escaped.
func TestErrorsDoNotQuoteAPolicysPassword(t *testing.T) {
	m := newMount(t, "mariadb")
	m.policy("odd", "Zq'Xw", "Zq'Xw'Zq'Xw'Zq'Xw")
	m.connect(m.srv.Addr, map[string]any{"password_policy": "odd"})
	m.role("app", map[string]any{"creation_statements": `CREATE USER {{name}} IDENTIFIED WRONGLY BY '{{password}}'`})
	for range 2 {
		l, err := m.prepare("app")
		must(t, err)
		got := fmt.Sprint(l.create(t.Context()))
		if !strings.Contains(got, "WRONGLY") {
			t.Errorf("got %s, want the server's message", got)
		}
		if strings.Contains(got, "Zq") || strings.Contains(got, "Xw") {
			t.Errorf("got %s, want no part of the password", got)
		}
	}
}
