package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// evaluating are the functions of package policy whose time depends on the size of a policy, which a tenant chooses.
var evaluating = []string{"Check", "Capabilities", "Reaches", "Rules", "For", "policy.NewACL", "policy.Parse"}

// TestNoPolicyIsEvaluatedUnderTheStatesLock keeps one tenant's policy from holding up the commands of all. It follows calls within a
// package, and between httpapi and the packages below it.
func TestNoPolicyIsEvaluatedUnderTheStatesLock(t *testing.T) {
	var ofAPI []map[string]any
	for _, p := range packages(t) {
		if dir := strings.TrimPrefix(p.ImportPath, module); covers("httpapi", dir) {
			ofAPI = append(ofAPI, sourcesOf(t, dir))
		}
	}

	places := evaluationsUnderLock(t, ofAPI...)
	for _, dir := range []string{"lessor/engines", "lessor/mounts", "lessor/tokens"} {
		places = append(places, evaluationsUnderLock(t, sourcesOf(t, dir))...)
	}

	for _, place := range places {
		t.Errorf("%s evaluates a policy under the state's lock: copy what it needs, and evaluate afterwards", place)
	}
}

// sourcesOf returns the files of a package, apart from tests, as evaluationsUnderLock takes them.
func sourcesOf(t *testing.T, dir string) map[string]any {
	names, err := filepath.Glob(dir + "/*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("%s: got the files %q, %v, want some", dir, names, err)
	}

	sources := map[string]any{}
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			sources[name] = nil
		}
	}
	return sources
}

// A handler reaches the policies through an interface that another package implements.
func TestEvaluationsUnderTheLockAreFoundAcrossPackages(t *testing.T) {
	const pipeline = `package p
type call struct{}
func (c *call) MayUse(path string) bool { return c.acl.Check(path) }
func (c *call) Path() string { return "" }
`
	const shared = `package q
func Visible(c route.Call) bool { return c.MayUse("a") }
`
	const handlers = `package r
func list(c route.Call) { state.Read(func(v *fsm.View) { c.Path(); q.Visible(c) }) }
`

	got := evaluationsUnderLock(t, map[string]any{"r.go": handlers}, map[string]any{"q.go": shared}, map[string]any{"p.go": pipeline})
	if want := []string{"r.go:2:68: Visible"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEvaluationsUnderTheLockAreFound(t *testing.T) {
	const source = `package p
type call struct{}
func (c *call) sees(path string) bool { return c.acl.Reaches(path) }
func (c *call) visible(path string) bool { return c.sees(path) }
func hint(c *call) { state.Read(func(v *fsm.View) { c.visible("a") }) }
func list(c *call, v *fsm.View) { c.acl.Check(nil) }
func good(c *call) { state.Read(func(v *fsm.View) { v.Mounts("") }); c.visible("a") }
`
	got := evaluationsUnderLock(t, map[string]any{"p.go": source})
	if want := []string{"p.go:5:53: (*p.call).visible", "p.go:6:35: Check"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// evaluationsUnderLock returns the calls that lead to an evaluation from functions with a view, which exists only under the lock. Each map
// has the sources of one package. A source of nil is read from its file.
func evaluationsUnderLock(t *testing.T, sources ...map[string]any) (places []string) {
	positions := token.NewFileSet()
	var parsed []callInfo
	for _, ofPackage := range sources {
		parsed = append(parsed, parsePackage(t, positions, ofPackage))
	}

	names := exportedCallers(parsed, evaluating)
	for _, info := range parsed {
		costly := info.callersOf(names)
		for _, file := range info.files {
			ast.Inspect(file, func(node ast.Node) bool {
				if !takesView(node) {
					return true
				}

				info.eachCall(node, func(name string, at token.Pos) {
					if costly[name] {
						places = append(places, positions.Position(at).String()+": "+name)
					}
				})
				return false
			})
		}
	}

	slices.Sort(places)
	return places
}

// exportedCallers returns the given names, and those of the exported functions and methods that lead to one of them. Another package knows
// these only by their plain names.
func exportedCallers(parsed []callInfo, names []string) []string {
	names = slices.Clone(names)
	for known := 0; known < len(names); {
		known = len(names)
		for _, info := range parsed {
			costly := info.callersOf(names)
			for id := range info.Defs {
				if id.IsExported() && costly[info.nameOf(id)] && !slices.Contains(names, id.Name) {
					names = append(names, id.Name)
				}
			}
		}
	}
	return names
}

// callInfo has the files of a package, and says which functions their identifiers stand for.
type callInfo struct {
	*types.Info
	files []*ast.File
}

func parsePackage(t *testing.T, positions *token.FileSet, sources map[string]any) callInfo {
	info := callInfo{Info: &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}}
	for name, source := range sources {
		file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		info.files = append(info.files, file)
	}

	// Without an importer the check is quick, and still resolves the package's own functions. Its errors are about the others.
	config := types.Config{Error: func(error) {}}
	_, _ = config.Check("p", positions, info.files, info.Info)
	return info
}

// nameOf returns the full name of one of the package's own functions, and the plain name of anything else.
func (info callInfo) nameOf(id *ast.Ident) string {
	if function, ok := info.ObjectOf(id).(*types.Func); ok {
		return function.FullName()
	}
	return id.Name
}

// callersOf returns the given names, and those of the functions that call one of them directly or through others.
func (info callInfo) callersOf(names []string) map[string]bool {
	callers := map[string][]string{}
	for _, file := range info.files {
		for _, declaration := range file.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok {
				caller := info.nameOf(function.Name)
				info.eachCall(function, func(name string, _ token.Pos) { callers[name] = append(callers[name], caller) })
			}
		}
	}

	found := map[string]bool{}
	for queue := slices.Clone(names); len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !found[name] {
			found[name] = true
			queue = append(queue, callers[name]...)
		}
	}
	return found
}

// eachCall calls fn with the names of the functions and methods that a node calls. Those of package policy have its name in front.
func (info callInfo) eachCall(node ast.Node, fn func(name string, at token.Pos)) {
	ast.Inspect(node, func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			return true
		}

		switch called := call.Fun.(type) {
		case *ast.Ident:
			fn(info.nameOf(called), call.Pos())
		case *ast.SelectorExpr:
			if owner, ok := called.X.(*ast.Ident); ok && owner.Name == "policy" {
				fn("policy."+called.Sel.Name, call.Pos())
			} else {
				fn(info.nameOf(called.Sel), call.Pos())
			}
		}
		return true
	})
}

// takesView reports whether a node is a function with a parameter of the type *fsm.View.
func takesView(node ast.Node) bool {
	var signature *ast.FuncType
	switch function := node.(type) {
	case *ast.FuncDecl:
		signature = function.Type
	case *ast.FuncLit:
		signature = function.Type
	default:
		return false
	}

	return slices.ContainsFunc(signature.Params.List, func(parameter *ast.Field) bool {
		return types.ExprString(parameter.Type) == "*fsm.View"
	})
}
