//go:build system

package docs

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAPIReference(t *testing.T) {
	t.Parallel()
	for _, g := range []guide{
		{page: "reference/api/access.md"},
		{page: "reference/api/batches.md"},
		{page: "reference/api/leases.md"},
		{page: "reference/api/locks.md"},
		{page: "reference/events.md", with: []string{"--max-time 2", "--max-time 15"}}, // a busy machine can stall for seconds
	} {
		t.Run(g.page, func(t *testing.T) {
			t.Parallel()
			developmentShell(t).follow(g)
		})
	}
}

func TestAPIReferenceOfRevocations(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/issue":
			io.WriteString(w, `{"data": {}}`)
		case "/inventory":
			io.WriteString(w, `{"items": []}`)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(service.Close)

	sh := developmentShell(t, "HOOK="+service.URL)
	enableWebhook := func(path string) {
		sh.run("mount=" + path + `
leasehold secrets enable -path=$mount -default-lease-ttl=1h webhook
leasehold write $mount/config allowed_hosts=${HOOK#http://}
leasehold write $mount/roles/ci issue_url=$HOOK/issue revoke_url=$HOOK/revoke inventory_url=$HOOK/inventory \
  secret='correct horse battery staple'`)
	}

	sh.follow(guide{page: "reference/api/revocation.md", before: map[string]func(){
		"revoke-search": func() { sh.run(`eventually eval '! leasehold lease list demo'`) },
		"sys/leases/jobs/$job": func() {
			sh.run(`eventually eval 'api sys/leases/jobs | jq -e "all(.data.jobs[]; .state == \"finished\")"'`)
		},
		"sys/leases/jobs/$running": func() {
			// The freeze keeps the job from finishing.
			enableWebhook("deploy-keys")
			sh.run(`leasehold write -f deploy-keys/creds/ci
leasehold secrets freeze -reason=maintenance deploy-keys
leasehold lease revoke -prefix deploy-keys
running=$(api 'sys/leases/jobs?limit=1' | jq -r '.data.jobs[0].id')
eventually eval 'api sys/leases/jobs/$running | jq -e ".data.total == 1"'`)
		},
		"sys/leases/count": func() {
			enableWebhook("hooks")
			sh.run(`leasehold lease revoke $(leasehold write -f -field=lease_id hooks/creds/ci)
eventually eval 'api sys/leases/count?type=irrevocable | jq -e ".data.lease_count == 1"'`)
		},
	}})
}
