//go:build system || manual

package ui

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/client"
)

// createToken has a token create another in a namespace.
func createToken(t *testing.T, parent, namespace string, flags ...string) string {
	t.Helper()
	create := exec.Command(cluster.Bin, append([]string{"token", "create", "-namespace=" + namespace, "-field=token"}, flags...)...)
	create.Env = append(cluster.Env(), "VAULT_TOKEN="+parent)

	token, err := create.Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(token))
}

// mountPostgres mounts an engine with the role readonly until the test ends. The path of the namespace ends with a slash.
func mountPostgres(t *testing.T, database *dbtest.Server, namespace, path string) {
	t.Helper()
	ask(t, 204, "POST", namespace+"sys/mounts/"+path, `{"type":"database"}`)
	t.Cleanup(func() { ask(t, 204, "DELETE", namespace+"sys/mounts/"+path, "") })

	ask(t, 204, "POST", namespace+path+"/config/main", fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","allowed_roles":"*",
		"connection_url":%q,"username":%q,"password":%q}`, database.URL(database.Addr), database.User, database.Password))
	ask(t, 204, "POST", namespace+path+"/roles/readonly",
		`{"db_name":"main","default_ttl":"30m","creation_statements":"CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"}`)
}

// takeUser has a token take a database user, and returns its name.
func takeUser(t *testing.T, token, path string) string {
	t.Helper()
	c, err := client.New(client.Config{Addresses: cluster.Nodes, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	secret, err := c.Read(t.Context(), path, nil)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(secret.Data["username"])
}
