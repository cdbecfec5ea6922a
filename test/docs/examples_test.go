package docs

import "github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"

const inUse = "already in use"

var atTheExamplesDatabase = []string{
	"db.example.com:5432/app?sslmode=verify-full", "$PGHOST:$PGPORT/$PGDATABASE?sslmode=disable", "change-me-by-rotate-root", "first",
}

// examples are the blocks that need a target, an issuer, TLS or a cluster of their own, and the blocks that prepare them.
var examples = []step{
	{page: "engines/postgresql.md", block: "default_ttl=1h max_ttl=24h", refusals: []string{inUse}},
	{page: "engines/postgresql.md", block: "sslmode=verify-full", with: atTheExamplesDatabase},
	{page: "engines/postgresql.md", block: "postgresql/rotate-root/main"},
	{page: "engines/postgresql.md", block: "policy write", with: []string{"APP_TOKEN", "MY_APP_TOKEN"}},
	{page: "engines/postgresql.md", block: "APP_TOKEN leasehold read", with: []string{"APP_TOKEN", "MY_APP_TOKEN"}},
	{page: "engines/postgresql.md", block: "leasehold run", prints: `v-token-ap-readonly`,
		with: []string{"APP_TOKEN", "MY_APP_TOKEN", "-h db.example.com -d app ", ""}},
	{page: "engines/database.md", block: "database check", prints: `Success!`},
	{page: "engines/static-roles.md", block: "static-creds/shop", prints: `username +shop_b`},
	{page: "engines/static-roles.md", block: "rotate-role/shop"},
	{page: "operate/targets.md", block: "lease reconcile -fix"},

	{page: "engines/aws.md", block: "aws/config/lease", refusals: []string{inUse},
		// so that nothing can call the real AWS
		with:  []string{"region=eu-central-1", "region=eu-central-1 iam_endpoint=$AWS sts_endpoint=$AWS"},
		after: `leasehold write aws/config/root access_key=$KEY_ID secret_key=$KEY_SECRET iam_endpoint=$AWS sts_endpoint=$AWS`},
	{page: "engines/aws.md", block: "read aws/creds/deploy", prints: `access_key +AKIA`},
	{page: "engines/aws.md", block: "config/rotate-root"},

	{page: "operate/rotate.md", block: "secret=@new-secret",
		before: `leasehold secrets enable -path=hooks webhook; echo 'another correct horse battery staple' >new-secret
leasehold write hooks/config allowed_hosts=${HOOK#http://}
leasehold write hooks/roles/ci issue_url=$HOOK/issue revoke_url=$HOOK/revoke inventory_url=$HOOK/inventory secret='correct horse battery staple'`},

	{page: "auth/cert.md", block: "-out=clients", refusals: []string{"not overwritten", "not overwritten"}},
	{page: "auth/cert.md", block: "auth enable cert", refusals: []string{inUse, inUse}},
	{page: "auth/cert.md", block: "login -method=cert", prints: `"web"`},
	{page: "auth/cert.md", block: "crl=@",
		after: `if leasehold login -method=cert -client-cert=web-1.pem -client-key=web-1-key.pem; then exit 1; fi`,
		before: `printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=sha256\ndefault_crl_days=1\ncrlnumber=number\n' >ca.cnf
touch index; echo 01 >number
ca() { openssl ca -config ca.cnf -cert clients.pem -keyfile clients-key.pem "$@"; }
ca -revoke web-1.pem; ca -gencrl -out clients.crl`},
	{page: "use/pods.md", block: "auth enable kubernetes", refusals: []string{inUse},
		with: []string{
			"https://kubernetes.default.svc", "$KUBE kubernetes_ca_cert=@kube.pem token_reviewer_jwt=@reviewer",
			"database/creds/shop", "postgresql/creds/readonly", "account_names=shop", "account_names=billing",
		}},
	{page: "auth/kubernetes.md", block: "login -method=kubernetes", with: []string{"/var/run/secrets/tokens/leasehold", "pod"},
		prints: `"client_token"`},
	{page: "use/ci.md", block: "policy write deploy", with: []string{"database/creds/deploy", "postgresql/creds/readonly"}},
	{page: "use/ci.md", block: "auth/github/config", with: []string{"https://token.actions.githubusercontent.com", "$ISSUER"},
		refusals: []string{inUse}},
	{page: "auth/jwt.md", block: "login -explain", prints: `(?s)accepted +false.*it is "refs/heads/dev"`},

	{page: "reference/events.md", block: "lease watch", prints: `postgresql/creds/readonly/`,
		before: `echo 'path "postgresql/creds/*" { capabilities = ["read"] }' | leasehold policy write builds -
leasehold write auth/kubernetes/role/builds bound_service_account_names=billing bound_service_account_namespaces=shop \
  audience=leasehold token_policies=builds
token=$(leasehold login -token-only -method=kubernetes role=builds jwt=@pod)
lease() { VAULT_TOKEN=$token leasehold read -format=json postgresql/creds/readonly | jq -r .lease_id; }
export MY_LEASE=$(lease); leasehold lease revoke -sync $MY_LEASE; lease`,
		with: []string{"leasehold lease watch", "interrupted leasehold lease watch", "database/creds/app/0YC32hl…", "$MY_LEASE"}},
	{page: "operate/revoke-access.md", block: "lease stats"},
	{page: "operate/revoke-access.md", block: "search -accessor=Q", prints: `postgresql/creds/readonly/`},
	{page: "operate/revoke-access.md", block: "lease revoke -search"},
	// Go builds its pprof tool at the first use, which takes too long here.
	{page: "reference/configuration.md", block: "pprof -top", with: []string{"seconds=10", "seconds=1", "go tool pprof -top", "gzip -t <"}},
	{page: "operate/audit.md", block: "audit verify audit.log*", prints: `records 1 to \d+ form`,
		before: `for n in 10 2 1; do
  mv audit.log audit.log.$n; on n1 systemctl reload leasehold; eventually eval 'leasehold secrets list; test -s audit.log'
done; gzip audit.log.10 audit.log.2`},

	// One namespace stands for Vault, and another one for the new cluster.
	{page: "operate/moving.md", block: "jq -r 'select", prints: `sys/mounts`},
	{page: "operate/moving.md", block: "leasehold import", prints: `work here`,
		before: `leasehold namespace create old; leasehold namespace create new
echo 'path "slots/*" { capabilities = ["read"] }' | leasehold policy write -ns=old moved -`,
		with: []string{
			"TOKEN=…", "TOKEN=$VAULT_TOKEN", " -secrets=secrets.json", "",
			"https://vault.example.com:8200", "$VAULT_ADDR -from-ca-cert=$VAULT_CACERT -from-namespace=old -ns=new",
		},
		after: "leasehold policy read -ns=new moved"},
	{page: "operate/backup.md", block: "snapshot save"},
	{page: "operate/backup.md", block: "snapshot restore backup.snap", prints: `Held`},
	{page: "operate/backup.md", block: "snapshot release", prints: `Released the hold`,
		before: "leasehold operator raft snapshot save held.snap; leasehold operator raft snapshot restore held.snap"},
	{page: "operate/namespaces.md", block: "-rate logins"},
	{page: "engines/password-policies.md", block: "strict/generate", prints: `password +\S{24}\n`},
}

const managementURL = "https://rabbitmq.example.com:15671"

var rabbitMQ = []step{
	{page: "engines/rabbitmq.md", block: "api/users/leasehold",
		with: []string{managementURL, "$BROKER", "-u admin", "-u " + rabbittest.User + ":" + rabbittest.Password}},
	{page: "engines/rabbitmq.md", block: "secrets enable", with: []string{managementURL, "$BROKER"}, refusals: []string{inUse}},
	{page: "engines/rabbitmq.md", block: "write rabbitmq/roles/orders", prints: `ready +true`},
	{page: "engines/rabbitmq.md", block: "read rabbitmq/creds/orders", prints: `username +root-orders-lh-[0-9a-f]{8}-\w{24}\n`},
	{page: "engines/rabbitmq.md", block: "leasehold run", prints: `root-orders-\S+ received two apples`,
		with: []string{"./orders amqps://rabbitmq.example.com", "$PROGRAM amqp://$AMQP"}},
	{page: "engines/rabbitmq.md", block: "config/rotate-root"},
}
