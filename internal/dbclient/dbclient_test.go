package dbclient

import (
	"slices"
	"strings"
	"testing"
)

func TestCommands(t *testing.T) {
	const mysqlArgs = "--no-defaults --protocol=TCP --local-infile=0 --host=db --port=3306 --user=ann"
	for _, c := range []struct {
		url             string
		isMariaDB       bool
		args, variables string
	}{
		{url: "postgres://ann:s%40cret@[::1]/my%20app?sslmode=verify-full",
			variables: "PGHOST=::1 PGPORT=5432 PGUSER=ann PGPASSWORD=s@cret PGDATABASE=my app PGSSLMODE=verify-full PGGSSENCMODE=disable"},
		{url: "postgresql://ann:s%40cret@db:6432",
			variables: "PGHOST=db PGPORT=6432 PGUSER=ann PGPASSWORD=s@cret PGSSLMODE=verify-full PGGSSENCMODE=disable"},
		{url: "postgresql://ann:s%40cret@localhost", variables: "PGHOST=localhost PGPORT=5432 PGUSER=ann PGPASSWORD=s@cret"},
		{url: "mysql://ann:s%40cret@db/app?ssl-mode=VERIFY_CA", args: mysqlArgs + " --database=app --ssl-mode=VERIFY_CA"},
		{url: "mysql://ann:s%40cret@db?tls=true", args: mysqlArgs + " --ssl-mode=VERIFY_IDENTITY"},
		{url: "mysql://ann:s%40cret@db?tls=skip-verify", args: mysqlArgs + " --ssl-mode=REQUIRED"},
		{url: "mysql://ann:s%40cret@db", args: mysqlArgs + " --ssl-mode=VERIFY_IDENTITY"},
		{url: "mariadb://ann:s%40cret@db", isMariaDB: true, args: mysqlArgs + " --ssl --ssl-verify-server-cert"},
		{url: "mariadb://ann:s%40cret@db?tls=skip-verify", isMariaDB: true, args: mysqlArgs + " --ssl --ssl-verify-server-cert"},
		{url: "mariadb://ann:s%40cret@db?ssl-mode=disabled", isMariaDB: true, args: mysqlArgs + " --skip-ssl"},
		{url: "redis://ann:s%40cret@db", args: "-h db -p 6379 --user ann"},
		{url: "rediss://ann:s%40cret@db/2", args: "-h db -p 6379 --user ann -n 2 --tls --sni db"},
	} {
		target, err := Parse(c.url)
		if err != nil {
			t.Errorf("%s: %v", c.url, err)
			continue
		}

		args, environment, err := (&Client{kind: target.kind, isMariaDB: c.isMariaDB}).Command(target, nil)
		if got := strings.Join(args, " "); err != nil || got != c.args {
			t.Errorf("%s: got the arguments %q, %v, want %q", c.url, got, err, c.args)
		}
		got := strings.Join(environment, " ")
		if !strings.Contains(got, "=s@cret") {
			t.Errorf("%s: got the variables %q, want the password among them", c.url, got)
		}
		if c.variables != "" && got != c.variables {
			t.Errorf("%s: got the variables %q, want %q", c.url, got, c.variables)
		}
	}
}

func TestTheUsersVariablesCannotRedirectPsql(t *testing.T) {
	target, err := Parse("postgresql://ann:secret@db/app?sslmode=require")
	if err != nil {
		t.Fatal(err)
	}
	inherited := []string{"PGSERVICE=other", "PGHOSTADDR=other", "PGHOST=other", "PGSSLMODE=other", "PGSSLROOTCERT=ca.pem"}
	_, environment, err := (&Client{kind: postgres}).Command(target, inherited)
	if err != nil {
		t.Fatalf("Command: %v", err)
	}
	if strings.Contains(strings.Join(environment, " "), "other") {
		t.Errorf("got the variables %q, want none that names the other server", environment)
	}
	if !slices.Contains(environment, "PGSSLROOTCERT=ca.pem") {
		t.Errorf("got the variables %q, want PGSSLROOTCERT=ca.pem kept", environment)
	}
}

func TestTheUsersModeReplacesOnlyAnImpliedOne(t *testing.T) {
	for url, want := range map[string]string{
		"postgresql://ann:secret@db/app":                 "PGSSLMODE=disable",
		"postgresql://ann:secret@db/app?sslmode=require": "PGSSLMODE=require",
	} {
		target, err := Parse(url)
		if err != nil {
			t.Fatal(err)
		}

		_, environment, err := (&Client{kind: postgres}).Command(target, []string{"PGSSLMODE=disable"})
		if err != nil {
			t.Fatalf("Command: %v", err)
		}
		modes := slices.DeleteFunc(environment, func(variable string) bool { return nameOf(variable) != "PGSSLMODE" })
		if !slices.Equal(modes, []string{want}) {
			t.Errorf("%s: got %q, want %s", url, modes, want)
		}
	}
}

func TestAURLChoosesNothingButTheTarget(t *testing.T) {
	for url, want := range map[string]string{
		"sh://ann:secret@db":                                   "is not a URL of",
		"postgresql://ann:secret@db:port":                      "is not a URL of",
		"postgresql://ann:secret@-h/app":                       "the host in client_url begins with a dash",
		"mysql://-e:secret@db/app":                             "the user in client_url begins with a dash",
		"mysql://ann:secret@db/--pager=sh":                     "the database in client_url begins with a dash",
		"mysql://ann:secret@db/a%0Ab":                          "control character",
		"postgresql://ann:secret@a,b/app":                      "neither a name nor an IP address",
		"postgresql://ann:secret@/app":                         "neither a name nor an IP address",
		"postgresql://ann:secret@db/app?sslrootcert=/etc/x":    `the option "sslrootcert"`,
		"postgresql://ann:secret@db/app?sslmode=require;a=b":   "cannot be read",
		"postgresql://ann:secret@db/app?sslmode=strict":        "is none of allow, disable",
		"mysql://ann:secret@db?tls=true&ssl-mode=disabled":     "more than one TLS mode",
		"postgresql://ann:secret@db?sslmode=require&sslmode=1": "more than one TLS mode",
		"redis://ann:secret@db?ssl=true":                       `the option "ssl"`,
		"redis://ann:secret@db/app":                            "not a number",
	} {
		_, err := Parse(url)
		switch {
		case err == nil || !strings.Contains(err.Error(), want):
			t.Errorf("%s: got %v, want %q", url, err, want)
		case strings.Contains(err.Error(), "secret"):
			t.Errorf("%s: got %v, want it without the password", url, err)
		}
	}
}

func TestAClientIsForOneKindOfDatabase(t *testing.T) {
	target, err := Parse("redis://ann:secret@db")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := (&Client{kind: postgres}).Command(target, nil); err == nil {
		t.Error("psql got a URL of Redis")
	}
}

func TestTheTLSModeIsInTheWordsOfTheDatabase(t *testing.T) {
	const unset = "any, since the server is on this machine"
	for url, want := range map[string]string{
		"postgresql://db/app?sslmode=verify-full": "verify-full",
		"postgres://db/app?sslmode=Disable":       "disable",
		"postgresql://db/app":                     "verify-full",
		"postgresql://127.0.0.1/app":              unset,
		"mysql://db?ssl-mode=verify_ca":           "VERIFY_CA",
		"mysql://db?tls=true":                     "VERIFY_IDENTITY",
		"mariadb://db?tls=skip-verify":            "REQUIRED",
		"mariadb://db?tls=preferred":              "PREFERRED",
		"mariadb://db?tls=false":                  "DISABLED",
		"mysql://db":                              "VERIFY_IDENTITY",
		"mysql://[::1]":                           unset,
		"rediss://db":                             "TLS (rediss://)",
		"redis://db":                              "no TLS (redis://)",
	} {
		target, err := Parse(url)
		if err != nil {
			t.Fatalf("%s: %v", url, err)
		}

		if got := target.TLSMode(); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}
