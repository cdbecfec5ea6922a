package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestInitIsAdvisedOnlyWhereItIsNeeded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for itself, want := range map[bool]string{false: "operator init", true: "still starting"} {
			r := newRigWith(t, lessortest.Options{Uninitialized: true})
			s := newServer(r.node, func(cfg *httpapi.Config) { cfg.InitializesItself = itself })
			if a := ask(t, s.Handler(), "GET", "sys/ha-status", "token", ""); a.status != 503 {
				t.Errorf("initializes itself %t: got %d %s, want 503", itself, a.status, a.text)
			} else if !strings.Contains(a.text, want) {
				t.Errorf("initializes itself %t: got %s, want %q", itself, a.text, want)
			}
		}
	})
}
