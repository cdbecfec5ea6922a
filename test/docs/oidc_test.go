//go:build system

package docs

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

// TestOIDCPage runs the block of docs/auth/oidc.md, and logs in with a headless browser. The only change is the provider's host name,
// which is replaced by one on this machine.
func TestOIDCPage(t *testing.T) {
	provider := jwttest.NewProvider(t)
	provider.Change(func(w *jwttest.World) { w.Scoped = true })
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "client-secret"), []byte(provider.ClientSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	blocks := document{"docs/auth/oidc.md", read(t, "docs/auth/oidc.md")}.blocks(t)
	if len(blocks) != 1 {
		t.Fatalf("%d blocks, want 1", len(blocks))
	}
	run(t, dir, prelude+strings.ReplaceAll(blocks[0].text, "https://id.example.com/realms/acme", provider.URL))
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(free.Addr().String())
	free.Close()
	out := run(t, dir, "leasehold login -no-store -method=oidc -port="+port, "BROWSER=curl --silent --location --output /dev/null")
	if !strings.Contains(out, `["default" "ops"]`) {
		t.Errorf("the login prints\n%s", out)
	}
	run(t, dir, prelude+"leasehold auth disable oidc")
}
