package httpapi_test

import (
	"crypto/x509"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// The tests in backend/all go through every restriction of the engines.

func TestABlankDoesNotClearARestrictingList(t *testing.T) {
	const path, bound = "auth/approle/role/a", `{"token_bound_cidrs":"10.0.0.0/8"}`

	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/approle")
		r.wantSteps(t, step{path, `{"token_bound_cidrs":""}`, ""}, step{path, bound, ""})

		for _, blank := range []string{`""`, `" \n"`, `","`, `[""]`} {
			body := `{"token_bound_cidrs":` + blank + `}`
			r.wantExchanges(t,
				exchange{"POST", path, body, 400, "send token_bound_cidrs=[] to remove it"},
				exchange{"POST", path + "/token-bound-cidrs", body, 400, "is blank"},
				exchange{"GET", path, "", 200, "10.0.0.0/8"})
		}

		for _, empty := range []string{`[]`, `"[]"`, `null`} {
			r.wantSteps(t, step{path, bound, ""}, step{path, `{"token_bound_cidrs":` + empty + `}`, ""})
			r.wantExchanges(t, exchange{"GET", path, "", 200, `"token_bound_cidrs":[]`})
		}
	})
}

func TestABlankIsRefusedUnderAnOldName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRig(t).wantExchanges(t,
			exchange{"POST", "auth/token/roles/a", `{"token_bound_cidrs":"10.0.0.0/8"}`, 204, ""},
			exchange{"POST", "auth/token/roles/a", `{"bound_cidrs":""}`, 400, "bound_cidrs is blank"})
	})
}

func TestPEMOfWhichAPartWouldBeLostIsRefused(t *testing.T) {
	ca := certtest.Sign(x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true}, nil).PEM()
	body := func(name, text string) string { return fmt.Sprintf(`{%q:%q}`, name, text) }

	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "auth/cert", "mounts/webhook").wantExchanges(t,
			exchange{"POST", "webhook/config", body("ca_cert", ca+charset.Mark+ca), 400, "part 2 begins with a byte-order mark"},
			exchange{"POST", "auth/cert/certs/a", body("certificate", strings.TrimSpace(ca)+ca), 400, "part 1 has no line end"},
			exchange{"POST", "sys/storage/raft/join", body("leader_ca_cert", ca+ca[:100]), 400, "part 2 is cut off"},
			exchange{"POST", "webhook/config", fmt.Sprintf(`{"allowed_hosts":"a.test","ca_cert":%q}`, charset.Mark+ca+ca), 204, ""})
	})
}
