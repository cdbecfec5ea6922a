//go:build system && release

package docs

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// crowd is the second setting of the guides for incidents. The team's mount is postgresql in the namespace shop, with the mount reporting
// beside it. The root namespace and the sibling blog have the same two. All six use one server, each with its own account, and the
// five neighbours have a live lease. The shell has the token of an operator of the root namespace, and has chosen no namespace.
type crowd struct {
	*shell
	postgres   *dbtest.Server
	admin      func(statements string) string
	issuer     *jwttest.Issuer
	neighbours map[string]login // by the full path of their mount
}

const (
	team      = "shop"
	teamMount = "shop/postgresql"
)

// namespacesOfCrowd have the prefix of their paths.
var namespacesOfCrowd = map[string]string{"root": "", team: "shop/", "blog": "blog/"}

// operatorSetUp gives the shell the token of an administrator who is not root, so that policies decide on all that it does.
const operatorSetUp = `echo 'path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }' |
  leasehold policy write operators -
operator=$(leasehold token create -field=token -policy=operators -ttl=8h)
VAULT_TOKEN=$operator
`

func newCrowd(t *testing.T) *crowd {
	t.Helper()
	postgres := dbtest.StartPostgres(t)
	_, port, _ := strings.Cut(postgres.Addr, ":")
	sh := developmentShell(t, "PGPORT="+port)
	c := &crowd{shell: sh, postgres: postgres, admin: inApp(t, sh, postgres), issuer: jwttest.New(t), neighbours: map[string]login{}}

	setUp := func(block string) string { return step{page: "engines/postgresql.md", block: block}.find(t).text }
	postgres.Exec(t, "CREATE DATABASE app", setUp("CREATE ROLE app_reader"))
	sh.run("leasehold namespace create shop; leasehold namespace create blog\n" + operatorSetUp)

	for namespace, prefix := range namespacesOfCrowd {
		for _, mount := range []string{"postgresql", "reporting"} {
			// The team has the account that the guides name.
			account := "leasehold"
			if prefix+mount != teamMount {
				account = namespace + "_" + mount
				postgres.Exec(t, "CREATE ROLE "+account+" LOGIN CREATEROLE PASSWORD 'change-me-by-rotate-root'",
					"GRANT app_reader TO "+account+" WITH ADMIN OPTION")
			}

			here := strings.NewReplacer("db.example.com:5432", postgres.Addr, "verify-full", "disable", "username=leasehold", "username="+account,
				"-path=postgresql", "-path="+mount, " postgresql/", " "+mount+"/")
			sh.run("(export VAULT_NAMESPACE=" + namespace + "\n" +
				here.Replace(setUp("default_ttl=1h max_ttl=24h")+setUp("sslmode=verify-full")) + ")")

			if prefix+mount != teamMount {
				c.neighbours[prefix+mount] = c.lease("$operator", prefix+mount)
			}
		}
	}
	return c
}

// lease takes a database user from the mount at a full path.
func (c *crowd) lease(token, mount string) (l login) {
	c.t.Helper()
	printed := c.run("VAULT_TOKEN=" + token + " leasehold read -namespace=root -format=json " + mount + "/creds/readonly")
	if err := json.Unmarshal([]byte(printed), &l); err != nil {
		c.t.Fatalf("%v: %s", err, printed)
	}
	return l
}

// enableLogins gives each namespace an auth method with the same path and role. Those who log in there may lease users from all mounts
// in and below their namespace, and create tokens.
func (c *crowd) enableLogins(path, role string) {
	c.t.Helper()
	for namespace := range namespacesOfCrowd {
		c.run(fmt.Sprintf(`(export VAULT_NAMESPACE=%[1]s
echo 'path "+/creds/readonly" { capabilities = ["read"] }
path "+/+/creds/readonly" { capabilities = ["read"] }
path "auth/token/create" { capabilities = ["update"] }' | leasehold policy write db-read -
leasehold auth enable -path=%[2]s -default-lease-ttl=8h jwt
leasehold write auth/%[2]s/config oidc_discovery_url=%[4]s
leasehold write auth/%[2]s/role/%[3]s role_type=jwt user_claim=preferred_username bound_audiences=leasehold bound_subject=staff \
  token_policies=db-read token_ttl=8h)`, namespace, path, role, c.issuer.URL))
	}
}

// logIn returns the token of somebody who has logged in at a method of enableLogins.
func (c *crowd) logIn(namespace, path, role, name string) string {
	c.t.Helper()
	jwt := c.issuer.Token(c.t, jwttest.Claims{"sub": "staff", "aud": "leasehold", "preferred_username": name})
	command := fmt.Sprintf("leasehold login -token-only -namespace=%s -method=jwt -path=%s role=%s jwt=%s", namespace, path, role, jwt)
	return strings.TrimSpace(c.run(command))
}

// chooseNamespace does what each guide tells its reader to do first.
func (c *crowd) chooseNamespace(page, namespace string) {
	c.t.Helper()
	if !strings.Contains(read(c.t, "docs/"+page), "`export VAULT_NAMESPACE="+team+"`") {
		c.t.Errorf("docs/%s does not say how to choose the namespace", page)
	}
	c.run("export VAULT_NAMESPACE=" + namespace)
}

// lockOutAccount keeps Leasehold from ending the users of the team's mount, while they go on working. It returns what undoes that.
func (c *crowd) lockOutAccount() (undo func()) {
	c.t.Helper()
	c.admin("ALTER ROLE leasehold NOLOGIN; SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'leasehold'")
	return func() { c.admin("ALTER ROLE leasehold LOGIN") }
}

func (c *crowd) works(l login) bool {
	session, err := c.postgres.Login(c.t.Context(), l.Data.Username, l.Data.Password)
	if err == nil {
		session.Close()
	}
	return err == nil
}

// wantWorking checks whether database users can log in.
func (c *crowd) wantWorking(when string, want bool, logins ...login) {
	c.t.Helper()
	for _, l := range logins {
		if got := c.works(l); got != want {
			c.t.Errorf("%s: the user of %s logs in: got %v, want %v", when, l.LeaseID, got, want)
		}
	}
}

// wantNeighboursUnharmed checks that their users log in, and that their leases can be renewed.
func (c *crowd) wantNeighboursUnharmed() {
	c.t.Helper()
	for mount, l := range c.neighbours {
		c.wantWorking("at the neighbour "+mount, true, l)

		namespace, _, nested := strings.Cut(mount, "/")
		if !nested {
			namespace = "root"
		}
		c.run("VAULT_TOKEN=$operator leasehold lease renew -namespace=" + namespace + " " + l.LeaseID)
	}
}

// wantFailure runs a command that must fail, and print the patterns in order.
func (sh *shell) wantFailure(command string, patterns ...string) string {
	sh.t.Helper()
	printed := sh.run("if " + strings.TrimSpace(command) + "; then false; fi")
	wantInOrder(sh.t, printed, patterns...)
	return printed
}
