package aws_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// AWS has one code for a wrong secret, a wrong region and a wrong clock. It knows the access key in all three cases.
func TestARefusedSignatureIsNotBlamedOnTheAccessKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.write("config/root", map[string]any{"access_key": m.server.Key.ID, "secret_key": "not-the-secret"})

		_, err := m.create(t.Context(), m.engine, m.prepare("creds/full", nil))
		if want := "check the secret key and the region of config/root, and this node's clock"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	})
}
