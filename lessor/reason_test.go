package lessor

import (
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestReason(t *testing.T) {
	for _, c := range []struct{ name, said, want string }{
		{"v-root-app-lh-7f3a-AbCdEfGhIjKlMnOp",
			`out of retries: role "v-root-app-lh-7f3a-AbCdEfGhIjKlMnOp" cannot be dropped because some objects depend on it`,
			`role "…" cannot be dropped because some objects depend on it`},
		{"v-root-app-lh-7f3a-AbCdEfGhIjKlMnOp", "connection refused", "connection refused"},
		{"", "no lease db/creds/app/AbCdEfGhIjKlMnOpQrStUvWx, nor AbCdEfGhIjKlMnOpQrStUvWx", "no lease …, nor …"},
	} {
		l := &lease.Lease{ID: "db/creds/app/AbCdEfGhIjKlMnOpQrStUvWx", Ending: &lease.Ending{Error: c.said}}
		l.SetCredential(c.name, nil)
		if got := reason(l); got != c.want {
			t.Errorf("reason of %q: %q, want %q", c.said, got, c.want)
		}
	}
	if got := reason(&lease.Lease{ID: "a/b"}); got != "" {
		t.Errorf("a lease without an ending has the reason %q", got)
	}
}
