package database_test

import (
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestRefusedConnectionNamesItsCause(t *testing.T) {
	const pg, my = "postgresql://{{username}}:{{password}}@127.0.0.1:1/app", "{{username}}:{{password}}@tcp(127.0.0.1:1)/"
	for _, test := range []struct{ kind, field, value, want string }{
		{"postgres", "connection_url", pg + "?sslmode=required", "sslmode must be"},
		{"postgres", "connection_url", pg + "?sslmode=verify-full&sslrootcert=" + t.TempDir() + "/ca.pem", "sslrootcert names a file"},
		{"postgres", "connection_url", pg + "?sslcert=a", "sslcert and sslkey are needed"},
		{"postgres", "connection_url", pg + "?connect_timeout=5s", "connect_timeout must be a number"},
		{"postgres", "connection_url", pg + "?target_session_attrs=master", "target_session_attrs must be"},
		{"postgres", "connection_url", pg + "?sslmode=disable?a=b", "with & between options"},
		{"postgres", "connection_url", "postgresql://u:canary/x@127.0.0.1/app", "it is unclear where a password ends"},
		{"postgres", "connection_url", "postgresql://u:canary@127.0.0.1:x/app", "the port must be"},
		{"postgres", "connection_url", "postgresql://u:canary%@127.0.0.1/app", "its password has a %"},
		{"postgres", "connection_url", "jdbc:" + pg, "begins with jdbc:postgresql://"},
		{"postgres", "connection_url", "mysql://u:canary@127.0.0.1/", "plugin_name is that of PostgreSQL"},
		{"postgres", "connection_url", " " + pg, "white space"},
		{"postgres", "password", "canary\n", "password: contains a line break"},
		{"mariadb", "password", "canary\r\n", "password: contains a line break"},
		{"mariadb", "connection_url", "mysql://u:canary@127.0.0.1:1/app", "begins with mysql://"},
		{"mariadb", "connection_url", pg, "plugin_name is that of MySQL"},
		{"mariadb", "connection_url", "u:canary@127.0.0.1:1/app", "must be in tcp("},
		{"mariadb", "connection_url", strings.TrimSuffix(my, "/"), "no / after the address"},
		{"mariadb", "connection_url", my + "?parseTime=true&tls=required", "tls must be"},
		{"mariadb", "connection_url", my + "?timeout=5", "timeout must be a duration"},
		{"mariadb", "connection_url", my + "?parseTime=canary", `"parseTime"`},
		{"mariadb", "connection_url", my + "?strict=true", "no option strict"},
	} {
		params := map[string]any{"plugin_name": plugins[test.kind], "username": "u", "verify_connection": false,
			"connection_url": map[string]string{"postgres": pg, "mariadb": my}[test.kind]}
		maps.Copy(params, map[string]any{test.field: test.value})

		_, err := mountBefore(t, test.kind, nil).do(backend.Write, "config/main", params)
		wantError(t, err, lease.Invalid, test.want)
		if err != nil && regexp.MustCompile("canary|leasehold_").MatchString(err.Error()) {
			t.Errorf("%q: the error shows a password or an internal name: %v", test.value, err)
		}
	}
}
