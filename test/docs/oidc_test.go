//go:build system

package docs

import (
	"fmt"
	"net"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
)

// TestSingleSignOnGuide follows the page with a provider on this machine, and curl as the browser.
func TestSingleSignOnGuide(t *testing.T) {
	t.Parallel()
	provider := jwttest.NewProvider(t)
	provider.Change(func(w *jwttest.World) {
		w.Scoped = true
		w.Person = jwttest.Claims{"sub": "carol", "preferred_username": "carol"}
		w.Besides = jwttest.Claims{"groups": []string{"everybody", "shop"}}
	})

	_, port, _ := net.SplitHostPort(porttest.FreeAddr(t))

	sh, postgres := postgresShell(t)
	sh.run(fmt.Sprintf(`printf %%s '%s' >client-secret; echo '%s' >ca.pem
export PGSSLROOTCERT=ca.pem BROWSER='curl --silent --location --output /dev/null'`, provider.ClientSecret, postgres.CA))

	administrator := inApp(t, sh, postgres)
	administrator("CREATE TABLE invoices (id int)")
	sql := func(statements string) { administrator(statements) }

	sh.follow(guide{page: "use/people.md", sql: sql, with: []string{
		"https://id.example.com/realms/acme", provider.URL,
		"db.example.com:5432", postgres.Addr,
		"login -method=oidc\n", "login -method=oidc -port=" + port + "\n",
	}})
}
