//go:build manual

package terraform

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

var (
	terraformPath = flag.String("terraform", "", "path of tofu or terraform")
	providerPath  = flag.String("provider", "", "path of terraform-provider-vault")
	recordAgain   = flag.Bool("record", false, "write "+providerRecording)
)

// TestTheExampleWithTheRealProvider takes examples/terraform through its life. CONTRIBUTING.md has the command.
func TestTheExampleWithTheRealProvider(t *testing.T) {
	if *terraformPath == "" || *providerPath == "" {
		t.Skip("it needs -terraform and -provider")
	}
	cluster := startCluster(t)
	leader, err := cluster.Leader()
	if err != nil {
		t.Fatal(err)
	}
	follower := (leader + 1) % len(cluster.Nodes)
	w := newWorkspace(t, cluster, follower)

	w.recording("apply", func() { w.apply() })
	w.recording("plan", w.wantEmptyPlan)
	w.call("PUT", "generic/app", `{"key":"value"}`).want(204)
	w.call("GET", "cache/config/main", "").want(200).wantGet("data.connection_details.ca_cert", "0")
	user := w.call("GET", "postgresql/creds/readonly", "").want(200)
	w.call("GET", "postgresql/creds/migrate", "").want(200)

	w.variables["max_leases"] = 3000
	w.variables["database_for_clients"] = "db.example.com/app"
	w.recording("change", func() { w.apply() })
	w.wantEmptyPlan()

	w.driftEachField()
	w.importAll()
	w.changeHost()

	if _, err := cluster.Script("kill", fmt.Sprint(leader+1)); err != nil {
		t.Fatal(err)
	}
	w.variables["max_leases"] = 4000
	w.apply()
	w.wantEmptyPlan()

	// Nothing of all that has replaced a mount or ended a lease.
	w.call("GET", "generic/app", "").want(200).wantGet("data.key", "value")
	w.call("PUT", "sys/leases/renew", `{"lease_id":"`+user.text("lease_id")+`"}`).want(200)

	// A connection is needed to end its leases, so those go first.
	switch out, code := w.run("destroy", "-auto-approve"); {
	case code == 0:
		t.Fatalf("a destroy with leases: exit code = 0, want a failure:\n%s", out)
	case !strings.Contains(out, "is needed to end"):
		t.Fatalf("a destroy with leases: got\n%s\nwant that the connection is needed to end them", out)
	}
	w.call("PUT", "sys/leases/revoke-prefix/postgresql", `{"sync":true}`).want(204)
	w.apply()
	w.recording("destroy", func() { w.must("destroy", "-auto-approve") })

	harness.Eventually(t, "the namespace is gone", func() bool {
		return send(t, cluster, follower, "GET", "sys/namespaces/shop", "").status == 404
	})
	if left := w.servers.postgres.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"); len(left) > 0 {
		t.Errorf("the database still has %q", left)
	}
	if *recordAgain && !t.Failed() {
		w.saveRecording()
	}
}

// driftEachField takes each field away that the provider does not know, and checks that a plan notices and an apply repairs it.
func (w *workspace) driftEachField() {
	for _, drift := range []struct{ path, field, body string }{
		{"postgresql/config/main", "client_url", `{"client_url":""}`},
		{"postgresql/roles/migrate", "max_holders", `{"max_holders":0}`},
		{"postgresql/roles/migrate", "reassign_owned_to", `{"reassign_owned_to":""}`},
		{"auth/oidc/role/staff", "group_policies", `{"group_policies":{},"groups_claim":""}`},
		{"auth/oidc/role/staff", "group_policies", `{"group_policies":{"guests":["db-migrate"]}}`},
	} {
		before := w.call("GET", drift.path, "").text("data." + drift.field)
		if got := w.call("PUT", drift.path, drift.body); got.status > 299 {
			w.t.Fatalf("%s: %s", got.asked, got.body)
		}
		if out, code := w.run("plan", "-detailed-exitcode"); code != 2 {
			w.t.Fatalf("the plan does not notice %s:\n%s", drift.body, out)
		}

		w.apply()
		w.call("GET", drift.path, "").wantGet("data."+drift.field, before)
	}
	w.wantEmptyPlan()
}

// importAll forgets the state, and imports every resource. The apply that follows may only update them in place.
func (w *workspace) importAll() {
	var state struct {
		Resources []struct {
			Type, Name string
			Instances  []struct {
				Key        string `json:"index_key"`
				Attributes struct{ ID, Namespace string }
			}
		}
	}
	file := filepath.Join(w.dir, "terraform.tfstate")
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err == nil {
		err = os.Remove(file)
	}
	if err != nil {
		w.t.Fatal(err)
	}

	for _, r := range state.Resources {
		for _, instance := range r.Instances {
			address := r.Type + "." + r.Name
			if instance.Key != "" {
				address += fmt.Sprintf("[%q]", instance.Key)
			}
			w.t.Setenv("TERRAFORM_VAULT_NAMESPACE_IMPORT", instance.Attributes.Namespace)
			w.must("import", address, strings.TrimSuffix(instance.Attributes.ID, "/"))
		}
	}
	w.t.Setenv("TERRAFORM_VAULT_NAMESPACE_IMPORT", "")

	out := w.apply()
	if !strings.Contains(out, "Resources: 0 added") {
		w.t.Errorf("the apply after the import has added something:\n%s", out)
	}
	if !strings.Contains(out, " 0 destroyed.") {
		w.t.Errorf("the apply after the import has destroyed something:\n%s", out)
	}
	w.wantEmptyPlan()
	w.call("GET", "postgresql/creds/readonly", "").want(200)
}

// changeHost gives the server another address while it has leases, as the guide describes it.
func (w *workspace) changeHost() {
	delete(w.variables, "database_for_clients")
	w.apply()

	proxy := dbtest.StartProxy(w.t, w.servers.postgres.Addr)
	w.variables["database"] = proxy.Addr + "/" + w.servers.postgres.Database
	switch out, code := w.run("apply", "-auto-approve"); {
	case code == 0:
		w.t.Fatalf("the change of the host: exit code = 0, want a refusal:\n%s", out)
	case !strings.Contains(out, "force=true"):
		w.t.Fatalf("the change of the host: got\n%s\nwant the advice force=true", out)
	}
	w.run("apply", "-auto-approve")
	if got := w.call("GET", "postgresql/config/main", "").body; strings.Contains(got, proxy.Addr) {
		w.t.Errorf("after the refusal, another apply has stored the new address")
	}

	guide, err := os.ReadFile(filepath.Join(w.cluster.Root, "docs/operate/terraform.md"))
	if err != nil {
		w.t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(guide), "## Change a database's host")
	_, block, _ := strings.Cut(section, "```hcl\n")
	block, _, _ = strings.Cut(block, "```")

	w.write("move.tf", block)
	if _, code := w.run("apply", "-auto-approve"); code != 0 {
		w.apply()
	}
	w.write("move.tf", "")
	w.apply()
	w.wantEmptyPlan()
	if got := w.call("GET", "postgresql/config/main", "").text("data.connection_details.connection_url"); !strings.Contains(got, proxy.Addr) {
		w.t.Errorf("the connection has %s, want %s", got, proxy.Addr)
	}
}
