package httpapi_test

import (
	"testing"
	"testing/synctest"
)

func TestANewQuotaOfANamespaceIsInheritable(t *testing.T) {
	for kind, limit := range map[string]string{"lease-count": `"max_leases":5`, "rate-limit": `"rate":500`} {
		synctest.Test(t, func(t *testing.T) {
			r := newLoginRig(t)
			r.namespace("n1", "team/")

			for _, step := range []struct{ what, name, fields, want string }{
				{"a new one", "a", `,"path":"team/"`, "true"},
				{"turned off", "a", `,"inheritable":false`, "false"},
				{"a later write", "a", `,"path":"team/"`, "false"},
				{"moved to a mount", "a", `,"path":"auth/userpass"`, "false"},
				{"moved to the namespace", "a", `,"path":"team/"`, "true"},
				{"a new one of a mount", "b", `,"path":"auth/userpass"`, "false"},
			} {
				path := "sys/quotas/" + kind + "/" + step.name
				want(t, step.what, r.root("POST", path, `{`+limit+step.fields+`}`), 204)
				says(t, kind+": "+step.what, r.root("GET", path, ""), 200, `"inheritable":`+step.want)
			}
		})
	}
}
