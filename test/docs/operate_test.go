//go:build system

package docs

import (
	"fmt"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

// wantQuotedError runs a command that must fail, and checks that it prints a message that a page quotes.
func (sh *shell) wantQuotedError(page, command, message string) {
	sh.t.Helper()
	if out := sh.run("if " + command + "; then false; fi"); !strings.Contains(out, message) {
		sh.t.Errorf("%s prints\n%s\nwant %q", command, out, message)
	}
	if !strings.Contains(read(sh.t, "docs/"+page), message) {
		sh.t.Errorf("docs/%s does not quote %q", page, message)
	}
}

// staffSetUp lets people log in at the path oidc. They bring their JWT, which spares the test a browser.
const staffSetUp = `echo 'path "postgresql/creds/readonly" { capabilities = ["read"] }
path "auth/token/create" { capabilities = ["update"] }' | leasehold policy write db-read -
leasehold auth enable -path=oidc -default-lease-ttl=8h jwt
leasehold write auth/oidc/config oidc_discovery_url=%s
leasehold write auth/oidc/role/staff role_type=jwt user_claim=preferred_username bound_audiences=leasehold \
  bound_subject=staff token_policies=db-read token_ttl=8h
arrive() {
  token=$(leasehold login -token-only -method=jwt -path=oidc role=staff jwt=$1)
  VAULT_TOKEN=$token leasehold read postgresql/creds/readonly
}
`

func TestRemoveAPersonGuide(t *testing.T) {
	t.Parallel()
	const page = "operate/revoke-access.md"
	sh, postgres := postgresShell(t)
	issuer := jwttest.New(t)
	arrive := func(name string) {
		sh.run("arrive " + issuer.Token(t, jwttest.Claims{"sub": "staff", "aud": "leasehold", "preferred_username": name}))
	}
	sh.run(fmt.Sprintf(staffSetUp, issuer.URL))
	arrive("dave")
	arrive("carol")

	// The reader has only the page's policy.
	policy := step{page: page, block: `path "sys/leases/preview"`}.find(t).text
	sh.run("leasehold policy write remover - <<'END'\n" + policy + "END\n" +
		"remover=$(leasehold token create -field=token -policy=remover -ttl=1h)\nVAULT_TOKEN=$remover")
	sh.follow(guide{page: page})

	users := postgres.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'")
	if len(users) != 1 || !strings.HasPrefix(users[0], "v-oidc-dav") {
		t.Errorf("the database has the users %q, want only dave's", users)
	}
	sh.wantQuotedError(page, "VAULT_TOKEN=$token leasehold token lookup", "")
	refusal := sh.run("if leasehold lease revoke -preview -search -auth=userpass; then false; fi")
	wantInOrder(t, refusal, `no auth method at "userpass": give its path`)

	// A token that dave has created has another display name, so no search for his name finds its lease.
	arrive("dave")
	sh.run(`service=$(VAULT_TOKEN=$token leasehold token create -field=token -display-name=service -ttl=1h)
VAULT_TOKEN=$service leasehold read postgresql/creds/readonly`)

	if err := postgres.Stop(); err != nil {
		t.Fatal(err)
	}
	sh.wantQuotedError(page, "leasehold lease revoke -sync -search -auth=oidc -display-name=oidc-dave", "failed to revoke")
	wantInOrder(t, sh.run("leasehold lease revoke -preview -search -auth=oidc -display-name=oidc-dave"),
		"Already ended, with credentials still to be destroyed: 3")
}

// vaultSetUp makes a second development server stand in for Vault, in a namespace of its own, and leasehold for the command vault. Like
// the real one, that ignores the BAO_ variables.
const vaultSetUp = `mkdir bin cluster; leasehold tls ca create -out=cluster/ca
printf '#!/bin/sh\nunset BAO_ADDR BAO_CACERT BAO_NAMESPACE BAO_TOKEN\nexec leasehold "$@"\n' >bin/vault; chmod +x bin/vault
export PATH=$PWD/bin:$PATH VAULT_ADDR=http://%s JWT_FOR_VAULT=%s JWT_FOR_LEASEHOLD=%s
vault namespace create admin; export VAULT_NAMESPACE=admin
vault auth enable -path=builds -default-lease-ttl=1h jwt
vault write auth/builds/config oidc_discovery_url=%s
echo '{"role_type": "jwt", "user_claim": "project_path", "bound_audiences": "https://vault.example.com:8200",
  "bound_claims": {"project_id": "22"}}' | vault write auth/builds/role/release -
`

func TestBesideVaultGuide(t *testing.T) {
	t.Parallel()
	const page = "operate/moving.md"
	sh, _ := postgresShell(t)
	gitlab := jwttest.New(t)
	jwtFor := func(server string) string {
		return gitlab.Token(t, jwttest.Claims{"sub": "project_path:acme/app:ref_type:branch:ref:main", "project_path": "acme/app",
			"project_id": "22", "ref_protected": "true", "aud": "https://" + server + ".example.com:8200"})
	}
	address := sh.run("printf %s $VAULT_ADDR")
	sh.run(fmt.Sprintf(vaultSetUp, startDevelopmentServer(t), jwtFor("vault"), jwtFor("leasehold"), gitlab.URL))

	mistakes := func() {
		sh.wantQuotedError(page, "BAO_TOKEN= leasehold token lookup", "the token came from the variable VAULT_TOKEN")
		sh.wantQuotedError(page, "BAO_NAMESPACE= leasehold token lookup", "namespace not found")
		sh.wantQuotedError(page, "leasehold write -f pki/issue/web", `no policy has a rule for "pki/issue/web"`)
		sh.wantQuotedError(page, "BAO_TOKEN=dev leasehold write -f pki/issue/web", `no handler for route "pki/issue/web"`)
		sh.wantQuotedError(page, "leasehold login -token-only -method=jwt -path=builds role=release jwt=$JWT_FOR_VAULT", "")
	}
	sh.follow(guide{
		page: page,
		with: append([]string{
			"BAO_ADDR=https://leasehold.example.com:8200", "BAO_ADDR=" + address,
			"BAO_TOKEN=…", "BAO_TOKEN=dev",
			"https://gitlab.example.com", gitlab.URL,
		}, atLoopback...),
		before: map[string]func(){"token revoke -self": mistakes},
	})
	sh.run("test ! -e ~/.vault-token")
}

// loseSite starts a node with an offline key, stores a secret, takes a backup, and destroys the node.
const loseSite = `leasehold cluster create n6=$NET.6; cat age.hcl >>cluster/n6/leasehold.hcl
mkdir -p n6/etc backups; cp -r cluster/n6 n6/etc/leasehold; on n6 systemctl start leasehold
export VAULT_ADDR=https://$NET.6:8200 VAULT_CACERT=cluster/ca.pem
leasehold operator init >init.out
export VAULT_TOKEN=$(awk '/Root Token/ {print $NF}' init.out) MY_HASH=$(awk '/Hash/ {print $NF}' init.out)
leasehold secrets enable -path=vault kv; leasehold kv put vault/db password=hunter2
leasehold secrets enable -path=slots lease; leasehold write slots/first ttl=1h
leasehold operator raft snapshot save backups/backup.snap
on n6 die; rm -r n6 cluster; unset VAULT_TOKEN`

func TestSiteIsRecoveredWithEachStepTwice(t *testing.T) {
	t.Parallel()
	offline, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}

	s := newSite(t, 11)
	s.write("offline.key", offline.String()+"\n")
	s.write("age.hcl", fmt.Sprintf("seal \"age\" {\n  recipients = [%q]\n}\n", offline.Recipient()))
	s.must("start", "", loseSite)
	s.follow(recoverSite)
}
