package cert_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

func TestADroppedNameIsRememberedUntilItIsBack(t *testing.T) {
	pki := certtest.New(t)
	pki.Write("n1", cert.Request{Node: "n1", Names: []string{"lb.test"}})
	store, err := cert.Open(cert.Files{Cert: pki.Path("n1.pem"), Key: pki.Path("n1-key.pem")}, time.Now, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct{ names, dropped string }{{"", "lb.test"}, {"", "lb.test"}, {"lb.test", ""}} {
		pki.Write("n1", cert.Request{Node: "n1", Names: strings.Fields(step.names)})
		_, err := store.Reload()
		switch got := strings.Join(store.Describe().Dropped, " "); {
		case err != nil:
			t.Errorf("step %d: reload: %v", i, err)
		case got != step.dropped:
			t.Errorf("step %d: the dropped names are %q, want %q", i, got, step.dropped)
		}
	}
}
