//go:build integration

package redis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// No character of a password is read as a rule, in ACL SETUSER or in the file that a node saves.
func TestPasswordsOfAPolicyLogIn(t *testing.T) {
	t.Parallel()
	const chars = ` ><#!~&+-@%()"'\${};:/äﬁ😀`
	text := "length = 40\n"
	for _, c := range chars {
		text += fmt.Sprintf("rule \"charset\" { charset = %q, min-chars = 1 }\n", string(c))
	}
	node := dbtest.StartRedisWithACLFile(t)
	m := emptyMount(t)
	must(t, m.Policies.PutPassword(t.Context(), "", "odd", text))
	m.setUp(params{"connection_url": "redis://{{username}}:{{password}}@" + node.Addr, "persistence": "aclfile", "password_policy": "odd"})
	m.write("rotate-root/main", nil)
	before := m.issue()
	node.Restart()
	(&login{t: t, name: dbtest.RedisUser, password: dbtest.RedisPassword}).wantAt(false, node)
	for _, l := range []*login{before, m.issue()} {
		l.wantAt(true, node)
		if strings.Trim(chars, l.password) != "" {
			t.Errorf("the password %q lacks some of %q", l.password, chars)
		}
	}

	must(t, m.Policies.DeletePassword(t.Context(), "", "odd"))
	_, err := m.tryIssue("")
	wantText(t, err, `password policy "odd" does not exist`)
	if failure := m.revoke(before); failure != "" {
		t.Errorf("revoke without the policy: %s", failure)
	}
}
