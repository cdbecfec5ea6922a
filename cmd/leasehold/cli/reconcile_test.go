//go:build system

package cli_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli"
)

// A server whose connections hang takes longer than other commands wait, and only its response names them.
func TestReconcileWaitsForAServerWhoseConnectionsHang(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		select {
		case <-time.After(client.DefaultTimeout + time.Second):
		case <-r.Context().Done():
		}

		w.WriteHeader(http.StatusBadGateway)
		io.WriteString(w, `{"errors":["config/main does not respond"]}`)
	}))
	defer node.Close()

	var said bytes.Buffer
	args := []string{"lease", "reconcile", "-address=" + node.URL, "-token=hvs.test", "db"}
	code := cli.Run(t.Context(), args, cli.Options{Stdout: &said, Stderr: &said})
	if code == 0 {
		t.Errorf("exit code = 0, want a failure: %q", said.String())
	}
	if !strings.Contains(said.String(), "config/main does not respond") {
		t.Errorf("got %q, want the server's error", said.String())
	}
}
