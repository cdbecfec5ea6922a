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

// TestNoPolicyIsEvaluatedUnderTheStatesLock keeps one tenant's policy from holding up the commands of all. It follows calls within
// a package.
func TestNoPolicyIsEvaluatedUnderTheStatesLock(t *testing.T) {
	for _, dir := range []string{"httpapi", "lessor/engines", "lessor/mounts", "lessor/tokens"} {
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
		for _, place := range evaluationsUnderLock(t, sources) {
			t.Errorf("%s evaluates a policy under the state's lock: copy what it needs, and evaluate afterwards", place)
		}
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

// evaluationsUnderLock returns the calls that lead to an evaluation from functions with a view, which exists only under the lock.
// A source of nil is read from its file.
func evaluationsUnderLock(t *testing.T, sources map[string]any) (places []string) {
	positions := token.NewFileSet()
	var files []*ast.File
	for name, source := range sources {
		file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}

	// Without an importer the check is quick, and still resolves the package's own functions. Its errors are about the others.
	info := callInfo{&types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}}
	config := types.Config{Error: func(error) {}}
	_, _ = config.Check("p", positions, files, info.Info)

	costly := info.callersOf(files, evaluating)
	for _, file := range files {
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
	slices.Sort(places)
	return places
}

// callInfo says which functions the identifiers of a package stand for.
type callInfo struct{ *types.Info }

// nameOf returns the full name of one of the package's own functions, and the plain name of anything else.
func (info callInfo) nameOf(id *ast.Ident) string {
	if function, ok := info.ObjectOf(id).(*types.Func); ok {
		return function.FullName()
	}
	return id.Name
}

// callersOf returns the given names, and those of the functions that call one of them directly or through others.
func (info callInfo) callersOf(files []*ast.File, names []string) map[string]bool {
	callers := map[string][]string{}
	for _, file := range files {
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
