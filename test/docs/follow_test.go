//go:build system

package docs

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// oneNode starts a cluster of one node with TLS and an audit file.
const oneNode = `leasehold cluster create n1=$NET.1; mkdir -p n1/etc; cp -r cluster/n1 n1/etc/leasehold; on n1 systemctl start leasehold
export VAULT_ADDR=https://$NET.1:8200 VAULT_CACERT=cluster/ca.pem
export VAULT_TOKEN=$(leasehold operator init | awk '/Root Token/ {print $NF}')
leasehold audit enable file file_path=$SITE/audit.log`

// TestExamplesWithEachStepTwice runs the examples on a node with TLS, PostgreSQL, and local stand-ins for other services.
func TestExamplesWithEachStepTwice(t *testing.T) {
	t.Parallel()
	postgres, aws, kube, issuer := dbtest.StartPostgres(t), awstest.New(), kubetest.New(t), jwttest.New(t)
	t.Cleanup(aws.Close)
	postgres.Exec(t, "CREATE ROLE app_reader NOLOGIN", "CREATE ROLE leasehold LOGIN CREATEROLE PASSWORD 'first'",
		"GRANT app_reader TO leasehold WITH ADMIN OPTION", "CREATE ROLE shop_a LOGIN", "CREATE ROLE shop_b LOGIN",
		"GRANT pg_signal_backend TO leasehold")
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"items":[]}`) }))
	t.Cleanup(hook.Close)
	host, port, _ := strings.Cut(postgres.Addr, ":")
	s := newSite(t, 3, "PGHOST="+host, "PGPORT="+port, "PGDATABASE="+postgres.Database, "HOOK="+hook.URL, "KUBE="+kube.URL,
		"ISSUER="+issuer.URL, "AWS="+aws.URL, "KEY_ID="+aws.Key.ID, "KEY_SECRET="+aws.Key.Secret)
	kube.Reviewers = []string{kube.Pod("leasehold", "leasehold")}
	s.write("reviewer", kube.Reviewers[0])
	s.write("kube.pem", kube.CA())
	s.write("pod", kube.Pod("shop", "billing", "leasehold"))
	s.write("token", issuer.Token(t, jwttest.Claims{"sub": "repo:acme@65/app@74:ref:refs/heads/dev", "aud": "https://github.com/acme",
		"repository": "acme/app", "repository_id": "74", "ref": "refs/heads/dev"}))
	s.must("start", "", oneNode)
	s.follow(examples)
}
