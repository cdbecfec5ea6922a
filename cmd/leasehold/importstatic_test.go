//go:build system

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

func TestImportOfStaticRoles(t *testing.T) {
	redis, old, here := dbtest.StartRedis(t), startSide(t), startSide(t)
	host, port, _ := net.SplitHostPort(redis.Addr)
	old.write(fmt.Sprintf(`sys/mounts/db {"type":"database"}
		db/config/cache {"plugin_name":"redis-database-plugin","host":%q,"port":%s,"username":%q,"password":%q,"allowed_roles":"*",`+
		`"rotation_period":"720h","skip_static_role_import_rotation":true}`, host, port, dbtest.RedisUser, dbtest.RedisPassword))

	create := func(name string) {
		redis.Do("ACL", "SETUSER", name, "on", ">first", "+@all")
		old.write(fmt.Sprintf(`db/static-roles/%[1]s {"db_name":"cache","username":%[1]q,"rotation_period":"24h",`+
			`"skip_import_rotation":false}`, name))
	}
	password := func(at *side, name string) string {
		var creds struct{ Password string }
		json.Unmarshal([]byte(at.read("db/static-creds/"+name)), &creds)
		return creds.Password
	}
	// The old server only seems to have stopped. Unless a role is paused there, it sets its own password again within a second.
	letGo := func(name string) { old.write(fmt.Sprintf(`db/static-roles/%s {"paused":true}`, name)) }
	check := func(name string, sameAsOld bool) {
		t.Helper()
		if got := password(here, name); !redis.Accepts(name, got) {
			t.Errorf("%s: Redis refuses the password, want one that works", name)
		} else if (got == password(old, name)) != sameAsOld {
			t.Errorf("%s: the password is that of the old server: %t, want %t", name, !sameAsOld, sameAsOld)
		}
	}

	create("read")
	secrets := secretsFlag(t, fmt.Sprintf(`{"db/config/cache":{"password":%q}}`, dbtest.RedisPassword))
	runImport(old, here, 0).says("db/static-roles/read | needs a secret")
	applied := runImport(old, here, 0, "-apply", secrets)
	applied.says("db/static-roles/read | (created) | both servers would use one account\ndb/config/cache | imported paused")
	applied.hides(password(old, "read"), dbtest.RedisPassword)
	check("read", true)
	here.has("db/static-roles/read", `"disable_automated_rotation":true`)
	here.has("db/config/cache", `"disable_automated_rotation":true`)
	here.has("db/config/cache", `"skip_static_role_import_rotation":true`)
	runImport(old, here.readOnly(), 0, "-apply", "-overwrite").settled()

	old.write("db/rotate-role/read {}")
	runImport(old, here.readOnly(), 0, "-old-server-stopped").says("db/static-roles/read | paused ()")
	runImport(old, here, 0, "-old-server-stopped", "-apply").says("db/static-roles/read | (resumed)\ndb/config/cache | (resumed)")
	check("read", true)

	create("rotated")
	var stopped atomic.Bool
	gone := old.behind(func(http.ResponseWriter, *http.Request) bool {
		if stopped.Load() {
			panic(http.ErrAbortHandler)
		}
		return false
	})
	runImport(gone, here, 0, "-apply")
	stopped.Store(true)
	letGo("rotated")
	misspelled := &side{t, "http://" + harness.Refused(t), ""}
	runImport(misspelled, here, 0, "-old-server-stopped", "-apply").says("db/static-roles/rotated | withheld () | " + gone.address)
	check("rotated", true)
	runImport(gone, here, 0, "-old-server-stopped", "-apply").says("db/static-roles/rotated | (resumed)")
	check("rotated", false)
	check("read", true)
	if left := runImport(old, here, 0, "-old-server-stopped"); len(left.Items) > 0 {
		t.Errorf("got %s, want nothing paused", left.stdout)
	}

	create("resting")
	create("leaked")
	old.write(`db/static-roles/resting {"paused":true}`)
	runImport(old, here, 0, "-apply")
	letGo("leaked")
	here.write(`db/static-roles/read {"paused":true}
		db/config/cache {"disable_automated_rotation":true}
		db/rotate-role/leaked {}`)
	for _, from := range []*side{old, gone} {
		runImport(from, here, 0, "-old-server-stopped", "-apply").says(`db/static-roles/read | withheld ()
			db/static-roles/resting | withheld ()
			db/static-roles/leaked | withheld ()
			db/config/cache | withheld ()`)
	}
	check("read", true)
	check("leaked", false)
}
