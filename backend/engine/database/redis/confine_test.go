//go:build integration

package redis_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// The server says what a user with the rules as they were written may do. A leased user must differ in nothing but the guarded commands.
func TestUsersMakeUsersOnlyIfTheRulesNameThat(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))

	guarded := []string{"acl setuser a", "acl deluser a", "module load a", "module loadex a"}
	others := []string{"acl cat", "acl dryrun a b", "acl genpass", "acl getuser a", "acl help", "acl list", "acl load", "acl log",
		"acl save", "acl users", "acl whoami", "module help", "module list", "module unload a", "config set a b", "get a", "get b)"}
	may := func(user, command string) bool {
		args := []any{"ACL", "DRYRUN", user}
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		return srv.Do(args...) == "OK"
	}

	for rules, named := range map[string]string{
		"~* +@all": "", "allcommands": "", "+@admin": "", "+@dangerous": "", "+@slow": "", "+ACL": "", "+module": "", "~* +@read": "",
		"+@all -@dangerous": "", "+@all -acl|list -module": "", "+@all -@slow +acl": "", "+acl -acl|setuser": "",
		"(+@all)": "", "+@admin (~a +@all) (+acl ~b) -@slow": "", "(+@all ~b))": "", "~b) +@all": "", "+acl|setuser -@all +get": "",

		"+acl|setuser":            "acl setuser a",
		"+ACL|DELUSER +@all":      "acl deluser a",
		"+@admin +module|load":    "module load a",
		"+@all (+acl|setuser ~a)": "acl setuser a",
	} {
		asWritten := []any{"ACL", "SETUSER", "reference", "reset"}
		for rule := range strings.FieldsSeq(rules) {
			asWritten = append(asWritten, rule)
		}
		srv.Do(asWritten...)

		m.write("roles/app", params{"creation_statements": rules})
		l := m.issue()
		for _, phase := range []string{"issued", "put back"} {
			for _, command := range slices.Concat(guarded, others) {
				want := command == named || (!slices.Contains(guarded, command) && may("reference", command))
				if got := may(l.name, command); got != want {
					t.Errorf("%s, %s: may run %s: %t, want %t", rules, phase, command, got, want)
				}
			}
			srv.Do("ACL", "DELUSER", l.name)
			m.round()
		}
	}
}
