package mysql

import (
	"context"
	"database/sql/driver"
	"errors"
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
		if got := replacePasswords(statement); got != hashes.Replace(want) {
			t.Errorf("got  %s\nwant %s", got, hashes.Replace(want))
		}
	}
}

func TestAQuoteInAPasswordIsHashedOnce(t *testing.T) {
	got := replacePasswords(`ALTER USER a IDENTIFIED BY 'it''s "'`)
	if want := "ALTER USER a IDENTIFIED BY PASSWORD '" + nativeHash(`it's "`) + "'"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// validatingServer responds like a MariaDB that has loaded a plugin to validate passwords.
type validatingServer struct{ driverConn }

func (validatingServer) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	if strings.Contains(statement, "BY PASSWORD") {
		return nil, &gomysql.MySQLError{Number: errReadOnly,
			Message: "The MariaDB server is running with the --strict-password-validation option so it cannot execute this statement"}
	}
	return driver.ResultNoRows, nil
}

func TestAServerThatValidatesPasswords(t *testing.T) {
	const statement = "ALTER USER a IDENTIFIED BY 'secret'"
	settings := &dialect.Connection{Conceals: true}
	c := &conn{driverConn: validatingServer{}, connector: connector{settings: settings}, state: connState{mariadb: true}}

	_, err := c.execConcealed(t.Context(), statement, nil)
	if !errors.Is(err, dialect.ErrHashRefused) || classify(err).Temporary {
		t.Errorf("got %v, want a lasting refusal of the hash", err)
	}

	hasFallenBack := false
	settings.FallBack = func() { hasFallenBack = true }
	if _, err := c.execConcealed(t.Context(), statement, nil); err != nil || !hasFallenBack {
		t.Errorf("got %v and the fallback %v, want success with the fallback", err, hasFallenBack)
	}
}
