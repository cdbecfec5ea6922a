package repository

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// selfConnecting matches, by import path, the names that connect or resolve without the node's dialer.
var selfConnecting = map[string]*regexp.Regexp{
	"net":                    regexp.MustCompile(`^(Dial.*|Resolve.*|DefaultResolver|Lookup(Addr|CNAME|Host|IP|MX|NS|SRV|TXT))$`),
	"net/http":               regexp.MustCompile(`^(DefaultClient|DefaultTransport|Get|Head|Post|PostForm)$`),
	"net/http/httputil":      regexp.MustCompile(`^NewSingleHostReverseProxy$`),
	"crypto/tls":             regexp.MustCompile(`^Dial`),
	"log/syslog":             regexp.MustCompile(`^(Dial|New)`),
	"database/sql":           regexp.MustCompile(`^Open$`),
	module + "client":        regexp.MustCompile(`^New$`),
	module + "internal/dial": regexp.MustCompile(`^System$`),
}

// dialFields has the field without which a value of a type uses the system's dialer.
var dialFields = map[string]string{
	"net/http.Client": "Transport", "net/http.Transport": "DialContext", "net/http/httputil.ReverseProxy": "Transport",
}

// notTheServer are the packages of the binary that connect by themselves: the commands, which are clients, and the dialer.
var notTheServer = []string{"client", "cmd/leasehold/cli", "cmd/leasehold/importer", "internal/dial"}

// TestTheServerConnectsOnlyThroughItsDialer sees the code of this module. That libraries use the dialer too is shown by the engines'
// tests on a simulated network.
func TestTheServerConnectsOnlyThroughItsDialer(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "./cmd/leasehold").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}

	var found []string
	for importPath := range strings.FieldsSeq(string(out)) {
		pkg, ours := strings.CutPrefix(importPath, module)
		if !ours || slices.ContainsFunc(notTheServer, func(name string) bool { return covers(name, pkg) }) {
			continue
		}
		files, err := fs.Glob(os.DirFS("."), pkg+"/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				found = append(found, ownConnections(t, file, nil)...)
			}
		}
	}

	if want := []string{"cmd/leasehold/serve.go: " + module + "internal/dial.System"}; !slices.Equal(found, want) {
		t.Errorf("got %q, want only %q: use the node's dial.Dialer", found, want)
	}
}

func TestOwnConnectionsAreFound(t *testing.T) {
	const source = `package p
import (network "net"; "net/http")
var a, b = new(network.Dialer), network.DefaultResolver
var c, d = &http.Client{}, new(http.Transport)
var fine = &http.Client{Transport: &http.Transport{DialContext: dial}}`
	want := []string{"p.go: net.Dialer", "p.go: net.DefaultResolver", "p.go: net/http.Client without Transport",
		"p.go: net/http.Transport without DialContext"}
	if got := ownConnections(t, "p.go", source); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// ownConnections lists what a file uses to connect or resolve by itself. If source is nil, the file is read.
func ownConnections(t *testing.T, name string, source any) (found []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	imports := importPathsOf(file)
	needsField := func(typ ast.Expr, fields []ast.Expr) {
		pkg, typeName := imports.resolve(typ)
		if field := dialFields[pkg+"."+typeName]; field != "" && !hasKey(fields, field) {
			found = append(found, name+": "+pkg+"."+typeName+" without "+field)
		}
	}

	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if pkg, used := imports.resolve(n); selfConnecting[pkg] != nil && selfConnecting[pkg].MatchString(used) {
				found = append(found, name+": "+pkg+"."+used)
			}
		case *ast.CompositeLit:
			needsField(n.Type, n.Elts)
		case *ast.ValueSpec:
			needsField(n.Type, nil)
		case *ast.CallExpr:
			if fun, ok := n.Fun.(*ast.Ident); ok && fun.Name == "new" {
				needsField(n.Args[0], nil)
			}
		}
		return true
	})
	return found
}

// importPaths has the paths of a file's imports by their names in it.
type importPaths map[string]string

func importPathsOf(file *ast.File) importPaths {
	paths := importPaths{}
	for _, spec := range file.Imports {
		importPath := strings.Trim(spec.Path.Value, `"`)
		name := path.Base(importPath)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		paths[name] = importPath
	}
	return paths
}

// resolve returns the import path and the name of an expression such as http.Client; "" for others.
func (paths importPaths) resolve(e ast.Expr) (pkg, name string) {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		if x, ok := selector.X.(*ast.Ident); ok {
			return paths[x.Name], selector.Sel.Name
		}
	}
	return "", ""
}

func hasKey(fields []ast.Expr, key string) bool {
	return slices.ContainsFunc(fields, func(e ast.Expr) bool {
		pair, ok := e.(*ast.KeyValueExpr)
		return ok && fmt.Sprint(pair.Key) == key
	})
}
