package repository

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/leasehold/leasehold/"

// listed is what "go list" reports about one package.
type listed struct {
	ImportPath   string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

func packages(t *testing.T) []listed {
	t.Helper()
	var out []byte
	for _, dir := range []string{".", "test/interop"} {
		out = append(out, goOutput(t, "-C", dir, "list", "-e", "-json=ImportPath,Imports,TestImports,XTestImports", "./...")...)
	}
	var list []listed
	dec := json.NewDecoder(strings.NewReader(string(out)))
	for dec.More() {
		var p listed
		if err := dec.Decode(&p); err != nil {
			t.Fatalf("decode go list: %v", err)
		}
		list = append(list, p)
	}
	if len(list) < 10 {
		t.Fatalf("go list found %d packages, want at least 10", len(list))
	}
	return list
}

// allowedImports lists the packages of the module that each package may import. An entry also covers the packages below it that
// have no entry of their own. A package without an entry may import nothing of the module.
var allowedImports = map[string][]string{
	"internal/attended":  {},
	"internal/audit":     {"internal/dial", "internal/awake"},
	"internal/awake":     {},
	"internal/awsconfig": {"internal/dial"},
	"internal/backoff":   {},
	"internal/burst":     {},
	"internal/cert":      {"internal/textfile"},
	"internal/charset":   {},
	"internal/dbclient":  {"internal/dial"},
	"internal/dial":      {},
	"internal/durable":   {},
	"internal/duration":  {},
	"internal/fair":      {},
	"internal/feature":   {},
	"internal/health":    {},
	"internal/keysource": {"internal/seal", "internal/awsconfig", "internal/dial", "internal/textfile"},
	"internal/keystore":  {"internal/keysource", "internal/seal", "internal/lease", "internal/dial", "internal/textfile"},
	"internal/lazy":      {},
	"internal/lease":     {},
	"internal/mountname": {},
	"internal/pace":      {},
	"internal/policy":    {"internal/lease", "internal/spelling"},
	"internal/seal":      {"internal/textfile"},
	"internal/sleep":     {},
	"internal/spelling":  {},
	"internal/suggest":   {},
	"internal/telemetry": {"internal/dial"},
	"internal/textfile":  {"internal/charset"},

	"internal/testonly/awaketest":  {"internal/awake"},
	"internal/testonly/certtest":   {"internal/cert"},
	"internal/testonly/dialtest":   {"internal/dial", "internal/testonly/simnet"},
	"internal/testonly/porttest":   {},
	"internal/testonly/simnet":     {},
	"internal/testonly/sourcetest": {"internal/keysource", "internal/seal", "internal/dial", "internal/awsconfig"},
	"internal/testonly/testseed":   {},
	"internal/testonly/testsize":   {},

	"client": {"internal/attended", "internal/textfile/rawfile"},

	"scripts/loadgen": {
		"client", "internal/testonly/certtest",
		"backend/engine/aws/awstest", "backend/engine/database/dbtest", "backend/engine/rabbitmq/rabbittest",
	},

	"fsm":            {"internal/lease", "internal/policy", "internal/seal", "fsm"},
	"fsm/command":    {},
	"fsm/dueindex":   {"internal/lease", "fsm/ordered"},
	"fsm/expiry":     {},
	"fsm/hashindex":  {},
	"fsm/ordered":    {},
	"fsm/prefixtree": {"internal/lease", "fsm/expiry"},
	"fsm/table": {
		"internal/lease", "internal/seal", "fsm/command", "fsm/ordered", "fsm/hashindex", "fsm/dueindex", "fsm/prefixtree",
	},

	"backend": {
		"internal/lease", "backend", "internal/seal", "internal/charset", "internal/spelling", "internal/dial",
		"internal/awake", "internal/awsconfig", "internal/dbclient",
	},
	"backend/backendtest": {
		"internal/lease", "backend", "internal/seal", "internal/dial",
		"internal/testonly/dialtest", "internal/testonly/simnet", "internal/testonly/testseed",
	},

	"backend/engine/database/dbtest": {"backend", "internal/lease", "internal/dial", "internal/testonly/certtest"},

	// The contract of the database engine and its dialects do not import the engine.
	"backend/engine/database/builtin": {
		"backend/engine/database/dialect", "backend/engine/database/postgres", "backend/engine/database/mysql", "backend/engine/database/redis",
	},
	"backend/engine/database/dialect":  {"backend/field", "internal/dial"},
	"backend/engine/database/mysql":    sqlDialectImports,
	"backend/engine/database/postgres": sqlDialectImports,
	"backend/engine/database/redis": {
		"backend/engine/database/dialect", "backend/field", "backend/outgoing", "internal/dial", "internal/awake",
	},
	"backend/engine/database/sqldb":     {"backend/engine/database/dialect", "backend/engine/database/statement"},
	"backend/engine/database/statement": {"backend/field"},

	"lessor": {
		"internal/lease", "internal/seal", "fsm", "backend", "internal/telemetry", "lessor/replica", "lessor/keylock",
		"lessor/revocation", "lessor/barrier", "lessor/engines", "lessor/quotas", "internal/spelling",
	},
	"lessor/barrier": {"internal/lease", "internal/seal", "fsm", "backend", "lessor/replica"},
	"lessor/core": {
		"internal/lease", "internal/seal", "internal/audit", "fsm", "backend", "internal/telemetry", "lessor",
	},
	"lessor/engines": {
		"internal/lease", "internal/audit", "fsm", "backend", "internal/policy", "internal/telemetry", "lessor/replica",
		"lessor/barrier", "lessor/periodic", "internal/awake",
	},
	"lessor/events":     {"internal/lease", "fsm"},
	"lessor/keylock":    {"internal/lease", "backend"},
	"lessor/lessortest": {"internal/lease", "internal/seal", "internal/audit", "fsm", "backend", "lessor"},
	"lessor/mounts": {
		"internal/lease", "internal/seal", "internal/audit", "fsm", "backend", "internal/policy", "lessor/replica", "lessor/keylock",
		"lessor/revocation", "lessor/barrier",
	},
	"lessor/periodic": {"internal/lease", "fsm", "backend", "lessor/replica", "internal/awake"},
	"lessor/quotas":   {"internal/lease", "fsm", "backend", "internal/health", "internal/telemetry", "lessor/replica"},
	"lessor/reconcile": {
		"internal/lease", "fsm", "backend", "lessor/replica", "lessor/keylock", "lessor/revocation", "lessor/barrier",
		"lessor/periodic", "lessor/engines", "internal/awake", "internal/telemetry",
	},
	"lessor/replica":    {"internal/lease", "fsm", "internal/telemetry"},
	"lessor/revocation": {"internal/lease", "fsm", "lessor/replica"},
	"lessor/tokens": {
		"internal/lease", "internal/seal", "fsm", "backend", "internal/policy", "internal/telemetry", "lessor/replica",
		"lessor/barrier", "lessor/engines", "lessor/mounts", "lessor/quotas",
	},

	"expiration": {
		"internal/lease", "internal/seal", "internal/audit", "fsm", "backend", "internal/telemetry", "internal/awake",
	},

	"cluster": {
		"internal/lease", "internal/seal", "fsm", "internal/cert", "internal/telemetry", "internal/health",
		"internal/textfile", "cluster", "internal/dial", "internal/awake",
	},
	"cluster/clustertest": {
		"internal/lease", "fsm", "cluster", "internal/dial",
		"internal/testonly/dialtest", "internal/testonly/simnet", "internal/testonly/porttest",
	},
	"cluster/disk":      {"internal/lease", "internal/health", "cluster/hclogger"},
	"cluster/gossip":    {"internal/lease", "internal/health", "cluster/peer", "cluster/hclogger", "internal/dial"},
	"cluster/hclogger":  {},
	"cluster/members":   {"internal/lease"},
	"cluster/peer":      {"internal/lease", "internal/cert", "cluster/socket", "internal/dial"},
	"cluster/silence":   {},
	"cluster/snapshot":  {"internal/lease", "internal/seal", "fsm", "internal/awake"},
	"cluster/socket":    {},
	"cluster/transport": {"cluster/peer"},

	"backup":        {"internal/seal", "client"},
	"backup/bucket": {"backup", "internal/awsconfig", "internal/dial"},
	"backup/upload": {"backup", "cluster/snapshot", "internal/seal", "internal/lease", "internal/dial", "fsm"},

	"httpapi": {
		"internal/lease", "internal/charset", "internal/seal", "internal/audit", "client", "fsm", "backend", "internal/policy",
		"lessor", "internal/telemetry", "internal/health", "httpapi", "internal/dial", "internal/awake",
	},
	"httpapi/clusterapi": handlerImports("internal/seal", "internal/audit", "cluster/snapshot", "internal/telemetry", "cluster/members",
		"internal/dial", "backup"),
	"httpapi/accessapi":  handlerImports("internal/charset"),
	"httpapi/mountapi":   handlerImports(),
	"httpapi/leaseapi":   handlerImports("httpapi/leasetable"),
	"httpapi/route":      {"internal/lease", "internal/policy", "client", "fsm", "backend", "lessor", "httpapi/apidoc"},
	"httpapi/param":      {"internal/lease", "backend/field", "httpapi/route"},
	"httpapi/hints":      {"internal/lease", "internal/spelling", "backend", "httpapi/route"},
	"httpapi/describe":   {"internal/lease", "client", "fsm", "backend", "lessor"},
	"httpapi/apidoc":     {"internal/lease", "client", "backend"},
	"httpapi/leasetable": {"client"},
	"httpapi/cork":       {},
	"httpapi/multiplex":  {},

	"server": {"internal", "client", "fsm", "backend", "lessor", "expiration", "cluster", "backup", "httpapi", "server"},
	"server/config": {
		"internal/cert", "internal/charset", "internal/telemetry", "internal/textfile", "backend/tokenparams", "httpapi",
		"lessor", "internal/keysource", "backup/bucket", "internal/awsconfig", "backend/outgoing", "internal/spelling",
	},
	"server/diagnose": {"client", "internal/health"},

	"cmd/leasehold/composekeys":   {"internal/cert", "internal/textfile"},
	"cmd/leasehold":               {"client", "backend", "cluster", "httpapi", "internal", "server", "cmd/leasehold"},
	"cmd/leasehold/cli":           {"cmd/leasehold/cli", "cmd/leasehold/importer"},
	"cmd/leasehold/cli/admincmd":  commandImports("cmd/leasehold/cli/revocation"),
	"cmd/leasehold/cli/importcmd": commandImports("cmd/leasehold/importer"),
	"cmd/leasehold/cli/kit": {"client", "internal/lease", "internal/charset", "internal/spelling", "internal/textfile",
		"cmd/leasehold/cli/terminal"},
	"cmd/leasehold/cli/kvcmd": commandImports(),
	"cmd/leasehold/cli/leasecmd": commandImports("cmd/leasehold/cli/revocation", "internal/lease", "internal/spelling",
		"httpapi/leasetable"),
	"cmd/leasehold/cli/login": commandImports(),
	"cmd/leasehold/cli/operatorcmd": commandImports("cmd/leasehold/cli/revocation", "internal/seal", "backup",
		"internal/keysource", "internal/keystore", "internal/dial", "server/diagnose"),
	"cmd/leasehold/cli/pathcmd":    commandImports(),
	"cmd/leasehold/cli/revocation": commandImports(),
	"cmd/leasehold/cli/runcmd": commandImports("cmd/leasehold/cli/login", "cmd/leasehold/cli/supervise", "internal/dbclient",
		"internal/attended", "cmd/leasehold/cli/credfile"),
	"cmd/leasehold/cli/credfile":  {},
	"cmd/leasehold/cli/shellcmd":  commandImports("cmd/leasehold/cli/login"),
	"cmd/leasehold/cli/supervise": {"cmd/leasehold/cli/terminal"},
	"cmd/leasehold/cli/terminal":  {},
	"cmd/leasehold/cli/tokencmd":  commandImports("cmd/leasehold/cli/revocation", "internal/lease"),
	"cmd/leasehold/clustercmd":    {"client", "internal", "server", "cluster/gossip", "cmd/leasehold/cli/kit"},
	"cmd/leasehold/importer":      {"internal/lease", "client", "internal/policy", "backend"},

	"examples": {"client"},
	"scripts":  {},
	"test":     {"client", "fsm", "backend", "lessor", "expiration", "cluster", "backup", "httpapi", "server", "internal", "test"},
}

var sqlDialectImports = []string{"backend/engine/database/dialect", "backend/engine/database/sqldb", "backend/engine/database/statement",
	"backend/field", "internal/dial"}

// importedByAll are leaf packages that every package may import.
var importedByAll = []string{
	"internal/backoff", "internal/burst", "internal/durable", "internal/duration", "internal/fair", "internal/feature",
	"internal/lazy", "internal/mountname", "internal/pace", "internal/sleep", "internal/suggest",
}

// commandImports returns what every group of commands may import, and more. No group imports another.
func commandImports(more ...string) []string {
	return append(more, "client", "internal/charset", "internal/textfile", "cmd/leasehold/cli/kit")
}

// handlerImports returns what a package of HTTP handlers may import: neither the pipeline, nor other handlers.
func handlerImports(more ...string) []string {
	return append([]string{"internal/lease", "internal/policy", "internal/health", "client", "fsm", "backend", "lessor",
		"httpapi/route", "httpapi/param", "httpapi/hints", "httpapi/describe", "httpapi/apidoc"}, more...)
}

// rule finds the longest entry of allowedImports that covers a package.
func rule(pkg string) (string, []string) {
	best := ""
	for name := range allowedImports {
		if covers(name, pkg) && len(name) > len(best) {
			best = name
		}
	}
	return best, allowedImports[best]
}

func covers(name, pkg string) bool { return pkg == name || strings.HasPrefix(pkg, name+"/") }

func TestImportsPointDownwards(t *testing.T) {
	for _, p := range packages(t) {
		pkg := strings.TrimPrefix(p.ImportPath, module)
		if pkg == p.ImportPath {
			continue // the root package holds no code
		}

		name, allowed := rule(pkg)
		if name == "" {
			t.Errorf("package %s has no rule: say in test/repository/deps_test.go what it may import", pkg)
			continue
		}

		for _, imp := range p.Imports {
			dep := strings.TrimPrefix(imp, module)
			if of, _ := rule(dep); dep == imp || of == name || slices.Contains(importedByAll, dep) {
				continue
			}
			if !slices.ContainsFunc(allowed, func(a string) bool { return covers(a, dep) }) {
				t.Errorf("%s imports %s, which its rule does not allow (%v)", pkg, dep, allowed)
			}
		}
	}
}

// TestInternalHoldsOnlyFoundations: no rule may let a package of internal import one outside it. Its tests may.
func TestInternalHoldsOnlyFoundations(t *testing.T) {
	for name, allowed := range allowedImports {
		for _, dep := range allowed {
			if covers("internal", name) && !covers("internal", dep) {
				t.Errorf("%s may import %s: move it out of internal", name, dep)
			}
		}
	}
}

// TestThePipelineKnowsHandlersOnlyByTheirRows keeps every decision about access where an audit of the pipeline finds it. Only the files
// that put a server together name a package of handlers.
func TestThePipelineKnowsHandlersOnlyByTheirRows(t *testing.T) {
	assembling := []string{"httpapi/node.go", "httpapi/server.go", "httpapi/table.go"}
	ofHandlers := regexp.MustCompile(`"` + module + `httpapi/\w+api"`)

	var importing []string
	for name := range sourcesOf(t, "httpapi") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if ofHandlers.Match(text) {
			importing = append(importing, name)
		}
	}

	if slices.Sort(importing); !slices.Equal(importing, assembling) {
		t.Errorf("handlers are imported by %q, want only by %q", importing, assembling)
	}
}

// TestTablesStandAlone: a table imports neither fsm nor another table, also in its tests, and knows no feature level. The rules
// that span tables are in fsm.
func TestTablesStandAlone(t *testing.T) {
	const tables = module + "fsm/table/"
	for _, p := range packages(t) {
		if !strings.HasPrefix(p.ImportPath+"/", tables) {
			continue
		}
		for _, imp := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			switch {
			case imp == module+"fsm":
				t.Errorf("%s imports %s, want a table independent of the state machine", p.ImportPath, imp)
			case imp == module+"internal/feature":
				t.Errorf("%s imports %s, want a table independent of features", p.ImportPath, imp)
			case strings.HasPrefix(imp, tables) && imp != p.ImportPath:
				t.Errorf("%s imports %s, want a table independent of other tables", p.ImportPath, imp)
			}
		}
	}
}

// TestDatabasePartsImportOnlyThoseBelow keeps the products of the database engine apart, and lets them reach a kind of database only
// through the contract. allowedImports cannot say that, since an entry for backend covers all packages below it.
func TestDatabasePartsImportOnlyThoseBelow(t *testing.T) {
	const engine = module + "backend/engine/database"
	below := map[string][]string{
		"":            {"/dialect", "/builtin", "/core", "/dynamic", "/static", "/sqlusers", "/redisusers", "/rotateroot"},
		"/sqlusers":   {"/dialect", "/core", "/dynamic", "/static"},
		"/rotateroot": {"/dialect", "/core", "/dynamic", "/static"},
		"/redisusers": {"/dialect", "/core", "/dynamic"},
		"/dynamic":    {"/dialect", "/core"},
		"/static":     {"/dialect", "/core"},
		"/core":       {"/dialect", "/sqldb"},
	}

	for _, p := range packages(t) {
		part, inEngine := strings.CutPrefix(p.ImportPath, engine)
		allowed, isPart := below[part]
		if !inEngine || !isPart {
			continue
		}
		for _, imp := range p.Imports {
			if dep, ok := strings.CutPrefix(imp, engine); ok && !slices.Contains(allowed, dep) {
				t.Errorf("%s imports %s, want only %q of the engine", p.ImportPath, imp, allowed)
			}
		}
	}
}

// restricted lists the packages that may import a library outside the module, or a part of the standard library that would make a
// pure package impure.
var restricted = []struct {
	prefix string
	by     []string
}{
	{"github.com/hashicorp/raft", []string{"cluster"}},
	{"github.com/hashicorp/memberlist", []string{"cluster"}},
	{"github.com/hashicorp/raft-boltdb", []string{"cluster"}},
	{"go.etcd.io/bbolt", []string{"cluster"}},
	{"github.com/labstack/echo", []string{"httpapi"}},
	{"github.com/go-json-experiment/json", []string{"httpapi/jsoncodec", "backend/engine/kv"}},
	{"github.com/klauspost/compress", []string{"cluster/snapshot"}},
	{"github.com/tidwall/btree", []string{"fsm/ordered", "fsm/prefixtree"}},
	{"google.golang.org/protobuf", []string{"fsm"}},
	{"github.com/hashicorp/hcl", []string{"internal/policy", "server/config", "cmd/leasehold"}},
	{"github.com/spf13/cobra", []string{"cmd/leasehold"}},
	{"golang.org/x/term", []string{"cmd/leasehold/cli/terminal"}},
	{"github.com/gofrs/flock", []string{"cmd/leasehold/cli/credfile"}},
	{"go.yaml.in/yaml", []string{"cmd/leasehold"}},
	{"golang.org/x/crypto", []string{"backend/auth/userpass", "cmd/leasehold"}},
	{"github.com/KimMachineGun/automemlimit", []string{"cmd/leasehold"}},
	{"github.com/go-jose/go-jose", []string{"backend/auth/jwt", "backend/auth/kubernetes"}},
	{"github.com/ryanuber/go-glob", []string{"backend/auth/jwt", "backend/engine/database/core", "lessor/tokens", "cmd/leasehold/importer"}},
	{"github.com/hbollon/go-edlib", []string{"internal/spelling"}},
	{"github.com/dustin/go-humanize", []string{"server/config", "cmd/leasehold/cli/kit"}},
	{"github.com/robfig/cron", []string{"backend/rotation"}},
	{"filippo.io/edwards25519", []string{"backend/engine/database/mysql"}},
	{"github.com/hashicorp/golang-lru", []string{"backend/engine/database/dialect"}},
	{"github.com/jackc/pgx", []string{
		"backend/engine/database/postgres", "backend/engine/database/dbtest", "examples", "scripts/loadgen/compare",
	}},
	{"github.com/go-sql-driver/mysql", []string{"backend/engine/database/mysql", "backend/engine/database/dbtest"}},
	{"github.com/redis/go-redis", []string{"backend/engine/database/redis", "backend/engine/database/dbtest"}},
	{"github.com/aws", []string{"backend/engine/aws", "internal/awsconfig", "internal/keysource", "backup/bucket"}},
	{"filippo.io/age", []string{"internal/keysource", "backup"}},
	{"github.com/johannesboyne/gofakes3", []string{"backup/bucket/buckettest"}},
	{"github.com/rabbitmq", []string{"backend/engine/rabbitmq/rabbittest", "examples/rabbitmq-go"}},
	{"github.com/hashicorp/go-metrics", []string{"internal/telemetry"}},
	{"github.com/armon/go-metrics", nil},
	{"go.opentelemetry.io", []string{"internal/telemetry"}},
	{"github.com/prometheus",
		[]string{"internal/telemetry", "lessor", "expiration", "cluster", "httpapi", "server"}},
	{"github.com/coreos/go-systemd", []string{"cmd/leasehold"}},
}

func TestLibrariesStayWhereTheyBelong(t *testing.T) {
	for _, p := range packages(t) {
		pkg := strings.TrimPrefix(p.ImportPath, module)
		for _, imp := range p.Imports {
			for _, o := range restricted {
				if covers(o.prefix, imp) && !slices.ContainsFunc(o.by, func(b string) bool { return covers(b, pkg) }) {
					t.Errorf("%s imports %s, which belongs to %v", pkg, imp, o.by)
				}
			}
		}
	}
}

// standardOnly are the packages that may import nothing but the standard library.
var standardOnly = []string{
	"internal/lease", "client", "internal/seal", "internal/audit", "internal/duration", "internal/textfile/rawfile",
	"internal/textfile", "internal/dial", "internal/testonly/simnet", "internal/backoff", "internal/feature", "internal/sleep",
}

// pure packages, and those below them, may not use a clock, random numbers, the network, the disk or a logger.
var pure = map[string][]string{
	"fsm":            {"net", "os", "math/rand", "math/rand/v2", "crypto/rand", "log", "log/slog", "github.com/hashicorp/raft"},
	"internal/lease": {"net", "os", "math/rand", "math/rand/v2", "crypto/rand", "log", "log/slog"},
}

func TestPurePackages(t *testing.T) {
	for _, p := range packages(t) {
		pkg := strings.TrimPrefix(p.ImportPath, module)
		if slices.Contains(standardOnly, pkg) {
			for _, imp := range p.Imports {
				if first, _, _ := strings.Cut(imp, "/"); strings.Contains(first, ".") && !strings.HasPrefix(imp, module) {
					t.Errorf("%s imports %s, but keeps to the standard library", pkg, imp)
				}
			}
		}
		for name, impure := range pure {
			for _, imp := range p.Imports {
				if covers(name, pkg) && slices.Contains(impure, imp) {
					t.Errorf("%s imports %s, but is pure", pkg, imp)
				}
			}
		}
	}
}

// TestClockIsNotReadInPurePackages: time enters the log in one place. The packages fsm and lease use neither clocks nor timers.
// Packages that wait may use timers, but get the time as an argument.
func TestClockIsNotReadInPurePackages(t *testing.T) {
	reading := regexp.MustCompile(`time\.(Now|Since|Until)\(`)
	waiting := regexp.MustCompile(`time\.(Now|Since|Until|After|AfterFunc|NewTimer|NewTicker|Tick|Sleep)\(|sleep\.For\(`)
	forbid(t, waiting, "fsm", "internal/lease")
	forbid(t, reading, "lessor", "expiration", "internal/policy", "internal/seal",
		"backend/engine/lease", "backend/field", "backend/engine/kv", "backend/tokenparams",
		"backend/auth/userpass", "backend/auth/approle")
}

// forbid fails the test for each match in the Go files below dirs, apart from tests.
func forbid(t *testing.T, pattern *regexp.Regexp, dirs ...string) {
	t.Helper()
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			code, err := os.ReadFile(path)
			if match := pattern.Find(code); match != nil {
				t.Errorf("%s has %s", path, match)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}

// TestPinnedVersions: newer releases of the raft family do not build together with the newest
// raft-boltdb; see docs/internals/decisions/0001-versions.md.
func TestPinnedVersions(t *testing.T) {
	want := map[string]string{
		"github.com/hashicorp/raft":           "v1.7.3",
		"github.com/hashicorp/raft-boltdb/v2": "v2.3.1",
		"github.com/hashicorp/memberlist":     "v0.6.0",
		"github.com/hashicorp/go-metrics":     "v0.6.1",
		"go.etcd.io/bbolt":                    "v1.5.1",
		"github.com/labstack/echo/v4":         "v4.16.6",
		"google.golang.org/protobuf":          "v1.36.12",
		"golang.org/x/crypto":                 "v0.58.0",
		"github.com/jackc/pgx/v5":             "v5.12.0",
		"github.com/go-sql-driver/mysql":      "v1.10.2",
		"github.com/aws/aws-sdk-go-v2":        "v1.48.1",
	}

	for mod, version := range want {
		out, err := exec.Command("go", "list", "-m", "-f", "{{.Version}}", mod).Output()
		if err != nil {
			t.Errorf("go list -m %s: %v", mod, err)
			continue
		}
		if got := strings.TrimSpace(string(out)); got != version {
			t.Errorf("%s is at %s, want %s", mod, got, version)
		}
	}
}
