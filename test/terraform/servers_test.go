//go:build integration || manual

package terraform

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/test/harness"
)

// providerRecording has what Terraform's Vault provider sends for examples/terraform and testdata/more.tf, one request on each line.
// TestTheExampleWithTheRealProvider writes it.
const providerRecording = "testdata/requests.jsonl"

// providerRequest is a line of the recording.
type providerRequest struct {
	Step      string         `json:"step"`
	Method    string         `json:"method"`
	Namespace string         `json:"namespace,omitempty"`
	Path      string         `json:"path"`
	Body      map[string]any `json:"body,omitempty"`
	Status    int            `json:"status"`
}

// teamServers are the servers that the example needs.
type teamServers struct {
	postgres *dbtest.Server
	redis    *dbtest.Redis
	issuer   *jwttest.Provider
	bundle   string // a CA bundle as large as Amazon's for RDS, with the CA of postgres at its end
}

const accountPassword = "change-me-by-rotate-root"

func startTeamServers(t *testing.T) *teamServers {
	s := &teamServers{postgres: dbtest.StartPostgres(t), redis: dbtest.StartRedis(t), issuer: jwttest.NewProvider(t)}
	s.postgres.Exec(t,
		"CREATE ROLE app_reader NOLOGIN", "CREATE ROLE app_owner NOLOGIN", "GRANT USAGE, CREATE ON SCHEMA public TO app_owner",
		"CREATE ROLE leasehold LOGIN CREATEROLE PASSWORD '"+accountPassword+"'",
		"GRANT app_reader, app_owner TO leasehold WITH ADMIN OPTION")

	other := certtest.SelfSigned("another region").PEM()
	s.bundle = strings.Repeat(other, 180_000/len(other)) + s.postgres.CA
	return s
}

// placeholders returns pairs of a name in the recording and the JSON text that it stands for in this run.
func (s *teamServers) placeholders() []string {
	return []string{
		`"BUNDLE"`, string(mustJSON(s.bundle)), "POSTGRES", s.postgres.Addr, "REDIS", s.redis.Host,
		"ISSUER", s.issuer.URL, `"CLIENT_SECRET"`, string(mustJSON(s.issuer.ClientSecret)),
	}
}

func startCluster(t *testing.T) *harness.Cluster {
	cluster, err := harness.StartPrepared(3, "77", func(string) ([]string, error) { return harness.Steady(), nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(cluster.Logs(15))
		}
		cluster.Wipe()
	})
	return cluster
}

// reply is the response to a request with the root token.
type reply struct {
	t      *testing.T
	asked  string
	status int
	body   string
}

// send sends a request to the node with an index.
func send(t *testing.T, cluster *harness.Cluster, node int, method, path, body string) *reply {
	t.Helper()
	status, text, err := cluster.Do(node, method, "/v1/"+path, body)
	if err != nil {
		t.Fatal(err)
	}
	return &reply{t: t, asked: fmt.Sprintf("node %d: %s %s", node+1, method, path), status: status, body: text}
}

func mustJSON(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}
