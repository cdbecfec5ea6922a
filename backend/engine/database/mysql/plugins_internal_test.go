package mysql

import (
	"slices"
	"testing"
)

// The servers of the tests lack the plugin ed25519, so these tests use what MariaDB 10.11 shows and stores for the password "secret".
const secretKey = "ZIgUREUg5PVgQ6LskhXmO+eZLS0nC8be6HPjYWR4YJY"

func TestTheDefaultStatementKeepsEd25519AndWarnsOfOtherPlugins(t *testing.T) {
	const native = "BY PASSWORD '*14E65567ABDB5135D0CFD9A70B3032C179A49EE7'"
	for plugin, want := range map[string]struct {
		clause   string
		warnings int
	}{
		"ed25519":               {"VIA ed25519 USING '" + secretKey + "'", 0},
		"mysql_native_password": {native, 0},
		"":                      {native, 0},
		"unix_socket":           {native, 1},
		"parsec":                {native, 1},
	} {
		user := &userAccounts{name: "a", hosts: []string{"%"}, plugins: map[string]string{"%": plugin}}
		if got := replacePasswords(user.setPassword("secret"), nativeHash); got != "ALTER USER 'a'@'%' IDENTIFIED "+want.clause {
			t.Errorf("%q: got %s, want it to end with %s", plugin, got, want.clause)
		}
		if got := user.pluginAdvice(); len(got) != want.warnings {
			t.Errorf("%q: got the warnings %q, want %d", plugin, got, want.warnings)
		}
	}
}

func TestEd25519IsFoundInTheOwnGrants(t *testing.T) {
	for rest, want := range map[string]bool{
		"`a`@`%` IDENTIFIED VIA ed25519 USING '" + secretKey + "'":                true,
		"`a`@`%` IDENTIFIED VIA unix_socket OR ed25519 USING '" + secretKey + "'": true,
		"`ed25519`@`%` IDENTIFIED VIA pam USING 'ed25519'":                        false,
	} {
		if got := keptPluginClause().MatchString("GRANT USAGE ON *.* TO " + rest); got != want {
			t.Errorf("%s: got %v, want %v", rest, got, want)
		}
	}
}

func TestALeakedPasswordIsFoundAtAHostWithEd25519(t *testing.T) {
	hashes := map[string]string{"%": nativeHash("secret"), "same": secretKey, "other": ed25519Key("other")}
	user := &userAccounts{name: "a", hosts: []string{"%", "same", "other"}, hashes: hashes}
	if got, want := user.hostsWithSamePassword([]string{"%"}, "secret"), []string{"same"}; !slices.Equal(got, want) {
		t.Errorf("got the hosts %q, want %q", got, want)
	}
}
