package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestAReadOfAConnectionMasksThePasswordOfItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/database")
		write := func(url string) reply {
			return r.root("POST", "database/config/a", `{"plugin_name":"postgresql-database-plugin","verify_connection":false,`+
				`"password":"x","connection_url":"`+url+`"}`)
		}
		const shown = "postgresql://bob:{{password}}@db/a?sslpassword=*****"

		want(t, "create", write(strings.Replace(shown, "*****", "canary", 1)), 204)
		says(t, "read", r.root("GET", "database/config/a", ""), 200, shown)
		want(t, "write it back", write(shown), 204)
		says(t, "another URL", write(strings.Replace(shown, "/a?", "/b?", 1)), 400, "needs the real value")
	})
}
