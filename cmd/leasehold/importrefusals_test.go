package main

import (
	"strconv"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

func TestPlanNamesPEMOfWhichAPartWouldBeLost(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	ca := certtest.SelfSigned("pods.invalid").PEM()
	old.set(`GET auth/kubernetes/config {"kubernetes_host":"https://127.0.0.1:1","kubernetes_ca_cert":` + strconv.Quote(ca+ca[:100]) + `}`)

	runImport(old.side, here.readOnly(), 0).says(`auth/kubernetes/config | unsupported | part 2 is cut off
		auth/kubernetes/role/pods | withheld`)
}

func TestPlanNamesAnOptionWithoutEffect(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET team/sys/mounts {"notes/":{"type":"kv","options":{"version":"2","max_versions":"3"}}}`)

	runImport(old.side, here.readOnly(), 0).says("team/notes/ | new | max_versions is not copied")

	applied, _ := tryImport(t.Context(), old.side, here, "-apply", secretsFlag(t, openBaoSecrets))
	applied.says("team/notes/ | (created)")
}

func TestPlanAsksForAMaskedSSLPassword(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/db {"type":"database"}
		db/config/main {"plugin_name":"postgresql-database-plugin","verify_connection":false,` +
		`"connection_url":"postgresql://127.0.0.1:1/app?sslpassword=hunter2"}`)

	plan, _ := tryImport(t.Context(), old, here.readOnly())
	plan.says("db/config/main | needs a secret")
}

func TestImportCopiesAQuotaThatCountsLeases(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/quotas/lease-count/few {"path":"demo/","max_leases":5}
		demo/job {"ttl":"1h"}`)

	runImport(old, here, 0, "-apply").says("sys/quotas/lease-count/few | (created)")
}
