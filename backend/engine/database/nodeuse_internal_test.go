package database

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

const tenantURL = "postgresql://{{username}}:{{password}}@db.example.com/app"

// newTenantMount returns a mount at a node with a client certificate, and without defaults for PostgreSQL.
func newTenantMount(t *testing.T) (*backendtest.TenantMount, certtest.PKI) {
	t.Setenv("HOME", t.TempDir())
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "PG") {
			t.Setenv(name, "")
			os.Unsetenv(name)
		}
	}
	pki := certtest.New(t)
	pki.Write("node", cert.Request{Client: "node"})
	return backendtest.NewTenantMount(t, New(Options{Dialer: dialtest.New(t)})), pki
}

func connectionTo(url string, more ...map[string]any) map[string]any {
	plugin := "postgresql-database-plugin"
	if strings.Contains(url, "(") {
		plugin = "mysql-database-plugin"
	}
	fields := map[string]any{"plugin_name": plugin, "connection_url": url, "username": "keeper", "password": "p", "verify_connection": false}
	for _, m := range more {
		maps.Copy(fields, m)
	}
	return fields
}

func TestT33_ATenantsConnectionTakesNoFileOrSocket(t *testing.T) {
	m, pki := newTenantMount(t)
	certFile, keyFile := pki.Path("node.pem"), pki.Path("node-key.pem")
	pki.WriteFile("services", []byte("[main]\nhost=db.example.com\n"))

	for _, url := range []string{
		tenantURL + "?sslcert=" + certFile + "&sslkey=" + keyFile,
		tenantURL + "?sslmode=disable&%73slcert=" + certFile + "&ssl%6Bey=" + keyFile,
		"user={{username}} host='db.example.com'sslcert=" + certFile + " sslkey = '" + keyFile + "'",
		tenantURL + "?passfile=" + keyFile,
		tenantURL + "?service=main&servicefile=" + pki.Path("services"),
		tenantURL + "?host=/run/postgresql",
		"postgresql://{{username}}@db.example.com,%2Frun%2Fpostgresql/app",
		"{{username}}:{{password}}@unix(/run/mysqld/mysqld.sock)/",
		"{{username}}:{{password}}@unixpacket(/run/mysqld/mysqld.sock)/",
	} {
		m.TenantMayNot("config/main", connectionTo(url))
	}

	for i, url := range []string{
		tenantURL + "?sslmode=verify-full&sslrootcert=" + pki.Path("ca.pem"),
		"postgresql://{{username}}:{{password}}@my-service.example.com/sslkey?application_name=service",
		"{{username}}:{{password}}@tcp(db.example.com)/",
	} {
		m.TenantMay("config/own"+string(rune('a'+i)), connectionTo(url))
	}
	m.WantUses()
}

func TestT33_ATenantsConnectionTakesNoDefaultsOfTheNode(t *testing.T) {
	for variable, url := range map[string]string{
		"PGHOST": "user={{username}}", "PGUSER": "host=db.example.com", "PGDATABASE": "host=db.example.com user=keeper", "PGOPTIONS": tenantURL,
	} {
		t.Run(variable, func(t *testing.T) {
			m, _ := newTenantMount(t)
			t.Setenv(variable, "of-the-node")
			m.TenantMayNot("config/main", connectionTo(url))
			m.TenantMay("config/main", connectionTo(tenantURL+"?options=-cwork_mem%3D1MB"))
		})
	}

	t.Run("a certificate in the home directory", func(t *testing.T) {
		m, pki := newTenantMount(t)
		home := filepath.Join(os.Getenv("HOME"), ".postgresql")
		if err := os.Mkdir(home, 0o700); err != nil {
			t.Fatal(err)
		}
		for from, to := range map[string]string{"node.pem": "postgresql.crt", "node-key.pem": "postgresql.key"} {
			if err := os.Symlink(pki.Path(from), filepath.Join(home, to)); err != nil {
				t.Fatal(err)
			}
		}
		m.TenantMay("config/own", connectionTo(tenantURL))
		m.TenantMay("config/own", connectionTo(tenantURL+"?sslmode=allow"))
		m.RootWrites("config/own", connectionTo(tenantURL))
		m.WantUses()

		m.RootWrites("config/granted", connectionTo(tenantURL))
		m.TenantMay("config/granted", connectionTo(tenantURL))
		m.TenantMayNot("config/granted", connectionTo(strings.Replace(tenantURL, "db.", "other.", 1)))
		m.WantUses("config/granted: the nodes' default client certificate with keeper at db.example.com:5432")
	})
}

func TestT33_ACertificateThatTheNodesGetLaterIsWithheld(t *testing.T) {
	m, pki := newTenantMount(t)
	m.TenantMay("config/tenant", connectionTo(tenantURL))
	m.RootWrites("config/account", connectionTo(tenantURL))
	m.TenantMay("config/account", connectionTo(tenantURL, map[string]any{"username": "postgres"}))
	m.RootWrites("config/moved", connectionTo(tenantURL+"?passfile="+pki.Path("node.pem")))
	m.TenantMay("config/moved", connectionTo(strings.Replace(tenantURL, "db.", "other.", 1)))

	t.Setenv("PGSSLCERT", pki.Path("node.pem"))
	t.Setenv("PGSSLKEY", pki.Path("node-key.pem"))
	m.WantUses()
}

func TestT33_ATenantCannotTestGuessesOfTheNodesPassword(t *testing.T) {
	m, _ := newTenantMount(t)
	t.Setenv("PGPASSWORD", "hunter2")
	m.TenantMay("config/main", connectionTo("postgresql://{{username}}@db.example.com/app?application_name=one.hunter2.three"))
}

func TestAUseIsListedAtANodeThatLacksItsFile(t *testing.T) {
	m, pki := newTenantMount(t)
	m.RootWrites("config/main", connectionTo(tenantURL+"?sslcert="+pki.Path("node.pem")+"&sslkey="+pki.Path("node-key.pem")))
	if err := os.Remove(pki.Path("node-key.pem")); err != nil {
		t.Fatal(err)
	}
	if uses, err := m.Spec.NodeUses(m.Store); len(uses) != 2 {
		t.Errorf("got %v, %v, want both files", uses, err)
	}
}

// The search for a URL's files must not fail on defaults of the node that the URL completes or replaces.
func TestAURLMayOverrideTheNodesDefaults(t *testing.T) {
	for _, c := range []struct{ variable, value, option string }{
		{"PGSERVICE", "main", "servicefile=DIR/services"},
		{"PGSSLCERT", "DIR/node.pem", "sslkey=DIR/node-key.pem"},
		{"PGSSLROOTCERT", "DIR/gone.pem", "sslrootcert=DIR/ca.pem"},
		{"PGSSLKEY", "DIR/gone.pem", "sslcertmode=disable"},
	} {
		t.Run(c.variable, func(t *testing.T) {
			m, pki := newTenantMount(t)
			pki.WriteFile("services", []byte("[main]\nsslmode=require\n"))
			inDir := strings.NewReplacer("DIR", filepath.Dir(pki.Path("ca.pem"))).Replace
			t.Setenv(c.variable, inDir(c.value))

			m.RootWrites("config/url", connectionTo(tenantURL+"?"+inDir(c.option)))
			m.RootWrites("config/keywords", connectionTo("host=db.example.com user={{username}} "+inDir(c.option)))
		})
	}
}

// The driver parses no URL at such a node, unless the URL leads it to a service that exists.
func TestT33_FilesAreCheckedAtANodeThatLacksItsService(t *testing.T) {
	for name, form := range map[string]struct{ start, separator string }{
		"URL": {tenantURL + "?", "&"}, "keywords": {"host=db.example.com user={{username}} ", " "},
	} {
		t.Run(name, func(t *testing.T) {
			m, pki := newTenantMount(t)
			t.Setenv("PGSERVICE", "main")
			pki.WriteFile("services", []byte("[main]\nsslmode=require\n[other]\nsslmode=require\n"))
			pki.WriteFile("large", make([]byte, 5<<20))
			granted := form.start + "servicefile=" + pki.Path("services")
			m.RootWrites("config/main", connectionTo(granted))

			m.TenantMay("config/main", connectionTo(granted))
			m.TenantMayNot("config/main", connectionTo(granted+form.separator+"passfile="+pki.Path("node.pem")))
			m.TenantMayNot("config/main", connectionTo(granted+form.separator+"service=other"))

			_, err := m.Handle(backend.Write, "config/main", connectionTo(granted+form.separator+"passfile="+pki.Path("large")))
			if err == nil || !strings.Contains(err.Error(), "must name a regular file of at most 4 MiB") {
				t.Errorf("with a large file: got %v, want a refusal that names the limit of 4 MiB", err)
			}
		})
	}
}

func TestT33_AGrantedCertificateStaysWithItsServerAndAccount(t *testing.T) {
	m, pki := newTenantMount(t)
	url := tenantURL + "?sslcert=" + pki.Path("node.pem") + "&sslkey=" + pki.Path("node-key.pem")
	m.RootWrites("config/main", connectionTo(url))
	m.WantUses("config/main: the nodes' file "+pki.Path("node.pem")+" with keeper at db.example.com:5432",
		"config/main: the nodes' file "+pki.Path("node-key.pem")+" with keeper at db.example.com:5432")

	m.TenantMay("config/main", connectionTo(url, map[string]any{"allowed_roles": "*", "password": "new"}))
	m.TenantMayNot("config/main", connectionTo(strings.Replace(url, "db.", "other.", 1)))
	m.TenantMayNot("config/main", connectionTo(url, map[string]any{"replicas": "other.example.com:5432"}))
	m.TenantMayNot("config/main", connectionTo(url, map[string]any{"username": "postgres"}))
	m.TenantMayNot("config/copy", connectionTo(url))
}

// The driver would read it until the node has no memory left.
func TestAnEndlessFileInAURLIsRefused(t *testing.T) {
	m, pki := newTenantMount(t)
	pki.WriteFile("large", make([]byte, 5<<20))
	for _, option := range []string{"sslrootcert=" + pki.Path("large"), "passfile=/dev/zero"} {
		_, err := m.Handle(backend.Write, "config/main", connectionTo(tenantURL+"?"+option))
		if err == nil || !strings.Contains(err.Error(), "must name a regular file of at most 4 MiB") {
			t.Errorf("%s: got %v, want a refusal that names the limit of 4 MiB", option, err)
		}
	}
}

func TestAPasswordAmongTheOptionsIsRefused(t *testing.T) {
	m, _ := newTenantMount(t)
	for _, url := range []string{tenantURL + "?password=password", "host=db.example.com user={{username}} password=pass"} {
		_, err := m.Spec.Handle(t.Context(), m.Request(backend.Write, "config/main", connectionTo(url)))
		if err == nil || !strings.Contains(err.Error(), "contains a password") {
			t.Errorf("%s: got %v, want that it contains a password", url, err)
		}
	}
}

func TestT33_AGrantMustConfirmWhatATenantHasChosen(t *testing.T) {
	m, pki := newTenantMount(t)
	m.TenantMay("config/main", connectionTo(tenantURL, map[string]any{"replicas": "tenant.example.com:5432", "username": "postgres"}))

	grant := map[string]any{
		"connection_url": tenantURL + "?sslcert=" + pki.Path("node.pem") + "&sslkey=" + pki.Path("node-key.pem"), "verify_connection": false,
	}
	for _, missing := range [][2]string{{"replicas", ""}, {"username", "keeper"}} {
		req := m.Request(backend.Write, "config/main", grant)
		req.Token = &lease.Token{}
		if _, err := m.Spec.Handle(t.Context(), req); err == nil || !strings.Contains(err.Error(), "send "+missing[0]+" again") {
			t.Errorf("without %s: got %v, want to be asked to send it again", missing[0], err)
		}
		grant[missing[0]] = missing[1]
	}
	grant["password"] = "p"
	m.RootWrites("config/main", grant)
}

// tenantSees returns all that the response to a tenant's request says.
func tenantSees(m *backendtest.TenantMount, op backend.Operation, path string, params map[string]any) string {
	req := m.Request(op, path, params)
	req.Token = &lease.Token{Namespace: m.Mount.Namespace}
	resp, err := m.Spec.Handle(m.Context(), req)
	return fmt.Sprintf("%+v %v", resp, err)
}

func TestT33_ARefusalShowsNoValueOfTheNodes(t *testing.T) {
	for _, c := range []struct{ variable, value, url string }{
		{"PGHOST", "private.invalid", "user={{username}}"},
		{"PGHOST", "/run/private", "user={{username}}"},
		{"PGUSER", "private", "host=db.example.com"},
		{"PGSERVICE", "private", "user={{username}}"},
		{"PGAPPNAME", "any", "service=main"},
	} {
		t.Run(c.variable, func(t *testing.T) {
			m, pki := newTenantMount(t)
			pki.WriteFile("services", []byte("[main]\nhost=private.invalid\nuser=private\n[private]\nhost=private.invalid\n"))
			t.Setenv("PGSERVICEFILE", pki.Path("services"))
			t.Setenv(c.variable, c.value)

			m.TenantMayNot("config/main", connectionTo(c.url))
			if got := tenantSees(m, backend.Write, "config/main", connectionTo(c.url)); strings.Contains(got, "private") {
				t.Errorf("the tenant is told %s", got)
			}
			if advice := m.RootWrites("config/main", connectionTo(c.url)); !strings.Contains(advice, "private") {
				t.Errorf("the root namespace is told only %q", advice)
			}
		})
	}
}

func TestT33_TheNodesPortNeedsNoGrantAndIsNotShown(t *testing.T) {
	m, _ := newTenantMount(t)
	t.Setenv("PGPORT", "6543")
	if got := tenantSees(m, backend.Write, "config/main", connectionTo(tenantURL)); strings.Contains(got, "root namespace") {
		t.Fatalf("the tenant is told %s", got)
	}
	m.WantUses()
	if err := m.Store.Put(t.Context(), dynamic.Roles.Prefix+"app", []byte(`{"connection":"main"}`)); err != nil {
		t.Fatal(err)
	}

	for _, namespace := range []string{m.Mount.Namespace, ""} {
		req := m.Request(backend.Write, "config/main", connectionTo("postgresql://{{username}}:{{password}}@other.example.com/app"))
		req.Token = &lease.Token{Namespace: namespace}
		req.Live = func(string) int { return 1 }

		_, err := m.Spec.Handle(t.Context(), req)
		got := fmt.Sprint(err)
		if !strings.Contains(got, "1 lease") {
			t.Errorf("in the namespace %q: got %s, want a refusal that names 1 lease", namespace, got)
		}
		if strings.Contains(got, "6543") != (namespace == "") {
			t.Errorf("in the namespace %q: got %s, want the port shown only to the root namespace", namespace, got)
		}
	}
}

func TestT33_AGrantedConnectionShowsNoValueOfTheNodes(t *testing.T) {
	m, _ := newTenantMount(t)
	t.Setenv("PGHOST", filepath.Join(t.TempDir(), "private")) // nothing listens there
	t.Setenv("PGDATABASE", "private")
	m.RootWrites("config/main", connectionTo("user={{username}}"))

	for _, step := range []struct {
		op     backend.Operation
		path   string
		params map[string]any
		want   string
	}{
		{backend.Read, "config/main", nil, "connection_url"},
		{backend.Write, "config/main", map[string]any{"allowed_roles": "*"}, "error verifying connection"},
		{backend.Write, "check/main", nil, "error verifying connection"},
	} {
		got := tenantSees(m, step.op, step.path, step.params)
		if strings.Contains(got, "private") {
			t.Errorf("%s: got %s, want no value of the nodes", step.path, got)
		}
		if !strings.Contains(got, step.want) {
			t.Errorf("%s: got %s, want %q", step.path, got, step.want)
		}
	}

	// A move is refused while there are leases, also after the connection has been deleted.
	for _, op := range []backend.Operation{backend.Write, backend.Delete, backend.Write} {
		params := connectionTo(tenantURL)
		if op == backend.Delete {
			params = map[string]any{"force": true}
		}
		req := m.Request(op, "config/main", params)
		req.Token = &lease.Token{Namespace: m.Mount.Namespace}
		req.Live = func(string) int { return 1 }
		if err := m.Store.Put(t.Context(), dynamic.Roles.Prefix+"app", []byte(`{"connection":"main"}`)); err != nil {
			t.Fatal(err)
		}

		resp, err := m.Spec.Handle(t.Context(), req)
		got := fmt.Sprintf("%+v %v", resp, err)
		if strings.Contains(got, "private") {
			t.Errorf("operation %d: got %s, want no value of the nodes", op, got)
		}
		if !strings.Contains(got, "1 lease") {
			t.Errorf("operation %d: got %s, want it to name 1 lease", op, got)
		}
	}
}
