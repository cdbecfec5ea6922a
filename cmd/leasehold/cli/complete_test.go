package cli_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
	"github.com/leasehold/leasehold/test/harness"
)

// The commands of the scripts wait for completions. This one runs in the test's process, with the timeout that users have.
func TestCompletionGivesUpOnASilentServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer server.Close()
	t.Setenv("VAULT_CLIENT_TIMEOUT", "1h")
	ctx, cancel := context.WithTimeout(t.Context(), harness.WaitLimit)
	defer cancel()

	var out, errs bytes.Buffer
	args := []string{"__complete", "lease", "lookup", "-address=" + server.URL, "-token=hvs.test", "jobs/"}
	if code := cli.Run(ctx, args, cli.Options{Stdout: &out, Stderr: &errs}); code != 0 {
		t.Errorf("exit code = %d, want 0: %q", code, &errs)
	}
	if out.String() != ":4\n" {
		t.Errorf("output = %q, want no completions", &out)
	}
	if ctx.Err() != nil {
		t.Errorf("the completion lasted until the test's limit: %v", ctx.Err())
	}
}
