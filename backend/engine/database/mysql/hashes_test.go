package mysql

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"strings"
	"testing"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

func TestWhichPasswordsAreReplaced(t *testing.T) {
	// These are what MariaDB stores for the password "secret".
	hashes := strings.NewReplacer(
		"NATIVE", "'*14E65567ABDB5135D0CFD9A70B3032C179A49EE7'",
		"ED25519", "'ZIgUREUg5PVgQ6LskhXmO+eZLS0nC8be6HPjYWR4YJY'",
	)

	for statement, want := range map[string]string{
		`CREATE USER 'a'@'%' IDENTIFIED BY 'secret' REQUIRE SSL`:       `CREATE USER 'a'@'%' IDENTIFIED BY PASSWORD NATIVE REQUIRE SSL`,
		`grant select on a\_b.* to a identified  by"secret"`:           `grant select on a\_b.* to a IDENTIFIED BY PASSWORD NATIVE`,
		"/* it's a's */ ALTER USER `a'` IDENTIFIED BY 'secret'":        "/* it's a's */ ALTER USER `a'` IDENTIFIED BY PASSWORD NATIVE",
		`/*!50001 ALTER USER a IDENTIFIED BY 'secret' */`:              `/*!50001 ALTER USER a IDENTIFIED BY PASSWORD NATIVE */`,
		`/*Mia's*/ ALTER /**/ USER a IDENTIFIED BY 'secret' /**/`:      `/*Mia's*/ ALTER /**/ USER a IDENTIFIED BY PASSWORD NATIVE /**/`,
		`SET PASSWORD FOR a = PASSWORD('secret')`:                      `SET PASSWORD FOR a = NATIVE`,
		`ALTER USER a IDENTIFIED VIA ed25519 USING PASSWORD('secret')`: `ALTER USER a IDENTIFIED VIA ed25519 USING ED25519`,
		`ALTER USER a IDENTIFIED VIA unix_socket OR mysql_native_password AS PASSWORD('secret')`: `ALTER USER a IDENTIFIED VIA ` +
			`unix_socket OR mysql_native_password AS NATIVE`,

		// These stay as they are.
		`ALTER USER a IDENTIFIED VIA parsec USING PASSWORD('secret')`: "",
		`ALTER USER a IDENTIFIED BY PASSWORD '*00'`:                   "",
		`ALTER USER a IDENTIFIED BY ''`:                               "",
		`ALTER USER a IDENTIFIED BY 'back\\slash'`:                    "",
		`DROP USER 'a IDENTIFIED BY ''b'''@'%'`:                       "",
		`CALL make_user('a', 'secret')`:                               "",
	} {
		if want == "" {
			want = statement
		}
		if got := replacePasswords(statement, nativeHash); got != hashes.Replace(want) {
			t.Errorf("got  %s\nwant %s", got, hashes.Replace(want))
		}
	}
}

func TestAQuoteInAPasswordIsHashedOnce(t *testing.T) {
	got := replacePasswords(`ALTER USER a IDENTIFIED BY 'it''s "'`, nativeHash)
	if want := "ALTER USER a IDENTIFIED BY PASSWORD '" + nativeHash(`it's "`) + "'"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// validatingServer responds like a MariaDB that has loaded a plugin to validate passwords.
type validatingServer struct{ driverConn }

const strictValidation = "The MariaDB server is running with the --strict-password-validation option so it cannot execute this statement"

func (validatingServer) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	switch {
	case !strings.Contains(statement, "BY PASSWORD"):
		return driver.ResultNoRows, nil
	case strings.HasPrefix(statement, "ALTER"):
		return nil, &gomysql.MySQLError{Number: errCannotUser, Message: "Operation ALTER USER failed for 'a'@'%'"}
	}
	return nil, &gomysql.MySQLError{Number: errReadOnly, Message: strictValidation}
}

func (validatingServer) QueryContext(context.Context, string, []driver.NamedValue) (driver.Rows, error) {
	return &warningRows{messages: []string{strictValidation}}, nil
}

// warningRows is the result of SHOW WARNINGS.
type warningRows struct{ messages []string }

func (*warningRows) Columns() []string { return []string{"Level", "Code", "Message"} }
func (*warningRows) Close() error      { return nil }

func (w *warningRows) Next(row []driver.Value) error {
	if len(w.messages) == 0 {
		return io.EOF
	}
	row[2], w.messages = []byte(w.messages[0]), w.messages[1:]
	return nil
}

func TestAServerThatValidatesPasswords(t *testing.T) {
	for _, statement := range []string{"CREATE USER a IDENTIFIED BY 'secret'", "ALTER USER a IDENTIFIED BY 'secret'"} {
		settings := &dialect.Connection{Conceals: true}
		c := &conn{driverConn: validatingServer{}, connector: connector{settings: settings}, state: connState{mariadb: true}}

		_, err := c.execConcealed(t.Context(), statement, nil)
		if !errors.Is(err, dialect.ErrHashRefused) || classify(err).Temporary {
			t.Errorf("%s: got %v, want a lasting refusal of the hash", statement, err)
		}

		hasFallenBack := false
		settings.FallBack = func() { hasFallenBack = true }
		if _, err := c.execConcealed(t.Context(), statement, nil); err != nil || !hasFallenBack {
			t.Errorf("%s: got %v and the fallback %v, want success with the fallback", statement, err, hasFallenBack)
		}
	}
}

// ed25519Server responds like a MariaDB whose account has the plugin ed25519.
type ed25519Server struct{ driverConn }

func (ed25519Server) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	if !strings.Contains(statement, ed25519Key("secret")) {
		return nil, &gomysql.MySQLError{Number: errNotAHash}
	}
	return driver.ResultNoRows, nil
}

func TestSetPasswordSuitsTheAccountsPlugin(t *testing.T) {
	settings := &dialect.Connection{Conceals: true}
	c := &conn{driverConn: ed25519Server{}, connector: connector{settings: settings}, state: connState{mariadb: true}}
	if _, err := c.execConcealed(t.Context(), "SET PASSWORD FOR a = PASSWORD('secret')", nil); err != nil {
		t.Error(err)
	}
}
