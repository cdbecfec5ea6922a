//go:build integration

package mysql_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestLoginHosts(t *testing.T) {
	srv := dbtest.StartMariaDB(t)
	var others []string // enough for the server to skip through the index
	for i := range 300 {
		others = append(others, fmt.Sprintf("other%d@'10.0.0.%d'", i, i%3))
	}
	srv.Exec(t, "CREATE USER "+strings.Join(others, ", "))
	for name, run := range map[string]func(fixture){
		"all accounts of a login are found, and no others": allAccounts,
		"prepared statements are not required":             withoutPreparedStatements,
		"a lost privilege is not an absent login":          lostPrivilege,
		"a login takes few statements":                     fewStatements,
	} {
		t.Run(name, func(t *testing.T) { run(fixture{t, srv}) })
	}
}

func allAccounts(f fixture) {
	for _, options := range []string{"", "?sql_mode='ANSI,ONLY_FULL_GROUP_BY,PAD_CHAR_TO_FULL_LENGTH,NO_BACKSLASH_ESCAPES'"} {
		server := f.open(dialtest.New(f), f.srv.URL(f.srv.Addr)+options)
		for _, name := range []string{"a", "other", "OTHER1", "other1x", "z"} {
			f.createAndDrop(server, f.login(name, createUser+", '{{name}}'@'10.0.0.1', '{{name}}'@'10.0.0.2', '{{name}}'@localhost"))
		}
	}
	f.wantUser("other1", true)
}

func withoutPreparedStatements(f fixture) {
	forgetful := f.rewriting(`PREPARE .*`, "DO 1") // like a proxy that moves on to another session
	f.createAndDrop(f.open(forgetful, f.srv.URL(f.srv.Addr)), f.login("forgotten", createUser))

	server, l := f.open(dialtest.New(f), f.srv.URL(f.srv.Addr)), f.login("unprepared", createUser)
	f.srv.Exec(f, "SET GLOBAL max_prepared_stmt_count = 0")
	_, err := server.Create(f.call(), l)
	f.srv.Exec(f, "SET GLOBAL max_prepared_stmt_count = DEFAULT")
	f.must(err)
	f.must(server.Drop(f.call(), &dialect.Login{Name: l.Name}))
	f.wantUser(l.Name, false)
}

func lostPrivilege(f fixture) {
	f.srv.Exec(f, "CREATE USER reader IDENTIFIED BY '"+f.srv.Password+"'", "GRANT SELECT ON mysql.user TO reader")
	server := f.open(dialtest.New(f), strings.Replace(f.srv.URL(f.srv.Addr), "{{username}}", "reader", 1))
	l := &dialect.Login{Name: "other1"}
	f.must(server.Renew(f.call(), l))
	f.srv.Exec(f, "REVOKE SELECT ON mysql.user FROM reader")
	if err := server.Renew(f.call(), l); err == nil || errors.Is(err, dialect.ErrAbsent) {
		f.Errorf("got %v, want a refusal", err)
	}
}

func fewStatements(f fixture) {
	var sent strings.Builder
	server := f.open(rewritingDialer{dialtest.New(f), func(query []byte) []byte {
		fmt.Fprintf(&sent, "%s\n", query)
		return query
	}}, f.srv.URL(f.srv.Addr))
	f.createAndDrop(server, f.login("counted", createUser))
	for text, want := range map[string]int{
		"RTRIM(Host)":         dbtest.ByFlavour(1, 5),
		"SET @leasehold_wait": dbtest.ByFlavour(0, 1),
	} {
		if got := strings.Count(sent.String(), text); got != want {
			f.Errorf("got %q %d times, want %d:\n%s", text, got, want, &sent)
		}
	}
}

// createAndDrop also requires that the login can be renewed only in between.
func (f fixture) createAndDrop(server dialect.Server, l *dialect.Login) {
	f.Helper()
	_, err := server.Create(f.call(), l)
	f.must(err)
	l = &dialect.Login{Name: l.Name}
	f.must(server.Renew(f.call(), l))
	f.must(server.Drop(f.call(), l))
	f.wantUser(l.Name, false)
	if err := server.Renew(f.call(), l); !errors.Is(err, dialect.ErrAbsent) {
		f.Errorf("renew %s after its drop: got %v, want it to be absent", l.Name, err)
	}
}
