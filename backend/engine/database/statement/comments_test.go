package statement_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

func TestAVersionCommentIsCode(t *testing.T) {
	list, err := statement.Parse(my, "/*!40101 SET a = {{password}} */")
	if err != nil || len(list) != 1 {
		t.Fatalf("got %v, %v; want one statement", list, err)
	}

	set := list[0]
	if !set.Lasting() || !set.Uses("password") {
		t.Errorf("got lasting: %t, uses the password: %t; want both", set.Lasting(), set.Uses("password"))
	}
	if got, err := set.Render(map[string]string{"password": "it's"}); got != "/*!40101 SET a = 'it''s' */" {
		t.Errorf("got %q, %v; want the value quoted", got, err)
	}
	if got, err := set.Render(map[string]string{"password": "a*/b"}); err == nil {
		t.Errorf("got %q, want an error for a value that ends the comment", got)
	}
	if _, err := statement.Parse(my, "/*!40101 a; b"); err == nil {
		t.Error("a version comment without an end is accepted")
	}
}

func TestAStatementThatACommentSwallowsIsFound(t *testing.T) {
	const create = `CREATE ROLE "{{name}}"; `
	tests := []struct {
		what    string
		syntax  statement.Syntax
		text    string
		refused bool
	}{
		{"the lines were folded", pg, create + `-- limit it ALTER ROLE "{{name}}" CONNECTION LIMIT 3` + "\n", true},
		{"the same in small letters", pg, create + `-- limit it alter role "{{name}}" connection limit 3;`, true},
		{"a line break was not decoded", pg, create + `-- limit it\nALTER ROLE "{{name}}" CONNECTION LIMIT 3`, true},
		{"nothing is left", pg, `-- end it DROP ROLE "{{name}}"`, true},
		{"Vault runs what follows a semicolon", pg, create + "\n-- for reports; GRANT USAGE ON SCHEMA a TO b\n", true},
		{"MySQL reads on after a carriage return", my, create + "# limit it\rALTER USER '{{name}}' ACCOUNT LOCK", true},
		{"it is in a JSON list", my, `["a", "# end it DROP USER {{name}}"]`, true},

		{"PostgreSQL stops at a carriage return", pg, create + "-- limit it;\rALTER ROLE {{name}} NOLOGIN -- DROP ROLE {{name}}", false},
		{"a line is commented out", pg, create + "\n-- GRANT a TO {{name}};\n-- GRANT b TO {{name}};\nGRANT c TO {{name}}", false},
		{"an entry is commented out", pg, `-- GRANT SELECT ON a TO "{{name}}";`, false},
		{"it is prose", pg, create + "-- read only; grant nothing else to it", false},
		{"prose names the login", pg, create + "-- we grant nothing to {{name}}", false},
		{"prose has a line of its own", pg, "-- never GRANT more to {{name}}\n" + create, false},
		{"it is a block comment", pg, create + "/* GRANT a TO {{name}}; GRANT b TO {{name}}; */", false},
		{"the dashes are quoted", pg, create + "COMMENT ON ROLE {{name}} IS '-- a'; GRANT a TO {{name}};", false},
	}

	for _, test := range tests {
		if err := statement.CheckComments(test.syntax, test.text); (err != nil) != test.refused {
			t.Errorf("%s: got %v, want a refusal: %t", test.what, err, test.refused)
		}
	}
}
