package postgres

import (
	"strings"
	"testing"
)

func TestWhichPasswordsAreReplaced(t *testing.T) {
	// In each statement, HIDDEN is a password that must be replaced, and KEPT one that must not.
	for _, statement := range []string{
		`CREATE ROLE "a" LOGIN PASSWORD HIDDEN VALID UNTIL 'x'`,
		`alter user a with encrypted password EHIDDEN`,
		"-- the user; it can read\nCREATE USER a /* ; */ PASSWORD\nHIDDEN",
		`DO $$ BEGIN CREATE ROLE a PASSWORD HIDDEN; INSERT INTO t (password) VALUES (KEPT); END $$`,
		`DO $$ BEGIN EXECUTE format('CREATE ROLE %I PASSWORD %L', 'a', HIDDEN); END $$`,
		`DO $$ BEGIN EXECUTE format('CREATE ROLE %I PASSWORD %L;', 'a', HIDDEN); PERFORM note(KEPT); END $$`,
		`DO $$ BEGIN EXECUTE format('CREATE USER MAPPING FOR a SERVER s OPTIONS (password %L);', KEPT); END $$`,
		`DO $$ BEGIN EXECUTE 'ALTER ROLE a PASSWORD 'HIDDEN''; END $$`,
		`DO $$ BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', 'md5' || md5(KEPT || 'a')); END $$`,
		`CREATE USER MAPPING FOR a SERVER s OPTIONS (user 'a', password KEPT)`,
		`DO $$ DECLARE p text := HIDDEN; BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', p); END $$`,
		`DO $$ DECLARE p text := KEPT; BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', p); PERFORM note(p); END $$`,
		`DO $$ BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L; GRANT b TO a', HIDDEN); END $$`,
		`DO $$ DECLARE n int; BEGIN CREATE ROLE a PASSWORD HIDDEN; SELECT * INTO n FROM pooler.add_user('a', KEPT); END $$`,
		`DO $$ BEGIN CREATE ROLE a PASSWORD HIDDEN; ALTER ROLE a SET app.secret = KEPT; END $$`,
		`DO $$ DECLARE p text := KEPT; n int; BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', p); n := note(p); END $$`,
		`DO $$ DECLARE p text := KEPT; n int; BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', p); SELECT * INTO n FROM note(p); END $$`,
		`DO $$ DECLARE p text := KEPT; BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', 'md5' || md5(p || 'a')); END $$`,
		`DO $$ DECLARE p text := HIDDEN; BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', p); PERFORM note('a'); END $$`,
		`DO $$ DECLARE n int; password CONSTANT varchar DEFAULT HIDDEN; BEGIN EXECUTE 'ALTER ROLE a PASSWORD ' || password; END $$`,
		`DO $$ DECLARE p text; BEGIN p := HIDDEN; EXECUTE format('CREATE ROLE a PASSWORD %L', p); END $$`,
		`DO $$ BEGIN EXECUTE format('CREATE USER MAPPING FOR a SERVER s OPTIONS (password %L); GRANT b TO a', KEPT); END $$`,
		`DO $$ DECLARE p name := KEPT; BEGIN EXECUTE format('CREATE ROLE a PASSWORD %L', p); END $$`,
		`DO $$ DECLARE p varchar (64); BEGIN p := KEPT; EXECUTE format('CREATE ROLE a PASSWORD %L', p); END $$`,
		`ALTER ROLE "app--ro" PASSWORD HIDDEN`,
		`UPDATE users SET password = KEPT`,
		`/* create user with password */ SELECT make_user('a', KEPT)`,
	} {
		for password, quoted := range map[string]string{"s-3": `'s-3'`, `it's\`: `'it''s\\'`} {
			sent := strings.NewReplacer("HIDDEN", quoted, "KEPT", quoted).Replace(statement)
			want := strings.NewReplacer("HIDDEN", "'verifier'", "KEPT", quoted).Replace(statement)
			if got := replacePassword(sent, password, "verifier"); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
	}
}
