package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// No scheduler runs here, so a revocation that waited for its target would fail.
func TestVaultStatusCodes(t *testing.T) {
	const root = lessortest.RootToken
	for enabled, withoutSync := range map[bool]int{false: 202, true: 204} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.vaultStatusCodes = enabled
			r.server = r.serverOf(r.node, r.Core)
			p := newPairOf(t, r)

			for _, c := range []struct {
				path, params string
				status       int
				header       string
			}{
				{"sys/leases/revoke", `"lease_id":"ID"`, withoutSync, client.RevokedHeader},
				{"sys/leases/revoke", `"lease_id":"ID","sync":null`, withoutSync, ""},
				{"sys/leases/revoke", `"lease_id":"ID","sync":false`, 202, ""},
				{"sys/leases/revoke/ID", "", withoutSync, ""},
				{"sys/leases/revoke/ID", `"preview":true`, 200, ""},
				{"sys/revoke/ID", "", withoutSync, ""},
				{"sys/leases/revoke-prefix/db/creds", "", withoutSync, client.JobHeader},
				{"sys/leases/revoke-prefix/db/creds", `"sync":false`, 202, ""},
				{"sys/revoke-prefix/db/creds", "", withoutSync, ""},
				{"sys/leases/revoke-search", `"prefix":"db/creds"`, 202, ""},
				{"sys/leases/tidy", "", 202, ""},
			} {
				what := fmt.Sprintf("%s {%s} with the setting %t", c.path, c.params, enabled)
				fill := strings.NewReplacer("ID", p.issue("db/creds/app", root, `{"ttl":"1h"}`)).Replace
				path, params := fill(c.path), fill(c.params)

				for _, got := range []reply{p.via("PUT", path, root, "{"+params+"}"), p.root("PUT", path, "{"+params+"}")} {
					want(t, what, got, c.status)
					if c.header != "" && got.header.Get(c.header) == "" {
						t.Errorf("%s: got the headers %v, want %s", what, got.header, c.header)
					}
				}

				if path != "sys/leases/revoke" {
					continue
				}
				got := itemStatuses(t, p.via("POST", "sys/leases/batch", root, batchOf(2, `{"operation":"revoke",`+params+`}`)))
				if want := fmt.Sprintf("map[%d:2]", c.status); got != want {
					t.Errorf("%s, in a batch: got %s, want %s", what, got, want)
				}
			}
		})
	}
}
