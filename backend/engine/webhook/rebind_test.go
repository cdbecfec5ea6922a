package webhook_test

import (
	"encoding/pem"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// The address that is checked must be the one to which the socket connects. The name server alternates between an allowed address
// and a forbidden one. A check with a separate query would always see the allowed address
// and permit the call (T16, calls to internal addresses).
func TestT16_TheAddressThatIsCheckedIsTheOneThatIsCalled(t *testing.T) {
	srv := startTLS(t, dialtest.New(t), http.HandlerFunc(respondGone))
	m := newMount(t, webhook.Options{})
	var queries atomic.Int64
	m.dialer.SetHostFunc("example.com", func() []string {
		if queries.Add(1)%2 == 1 {
			return []string{"127.0.0.1"}
		}
		return []string{"0.0.0.0"}
	})

	cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}))
	m.write("config", map[string]any{"allowed_hosts": "example.com", "ca_cert": cert})
	m.write("roles/ci", roleAt(strings.Replace(srv.URL, "127.0.0.1", "example.com", 1)))
	internal := m.prepare("ci", nil).Internal

	for i, refused := range []bool{false, true, false, true} {
		m.engine.Close() // so that each call resolves the name again
		err := m.engine.Destroy(t.Context(), m.destruction(internal))
		if refused != backend.IsPermanent(err) || (!refused && err != nil) {
			t.Errorf("call %d: got %v, want refused: %v", i+1, err, refused)
		}
	}
}

func respondGone(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) }
