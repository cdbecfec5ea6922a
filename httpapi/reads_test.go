package httpapi

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestEveryFieldThatAHandlerReadsIsInItsTable analyses the handlers' source, including all functions that they call, and
// compares the fields that they read with the tables. Reading a field that is missing or has another type panics and causes
// a response with 500.
func TestEveryFieldThatAHandlerReadsIsInItsTable(t *testing.T) {
	src := parseSource(t)
	for i := range routes {
		r := &routes[i]
		handler := reflect.ValueOf(r.Serve)
		if r.own != nil {
			handler = reflect.ValueOf(r.own)
		}
		name := runtime.FuncForPC(handler.Pointer()).Name()
		name = strings.TrimSuffix(name[strings.LastIndexByte(name, '.')+1:], "-fm") // suffix of a method value
		w := &walker{source: src, seen: map[string]bool{}}
		w.call(name, nil)
		if len(w.unclear) > 0 {
			t.Errorf("%s: %v: a field's name is not to be seen from the source", name, w.unclear)
		}
		for _, problem := range w.against(r.Input) {
			t.Errorf("%s (%s): %s", r.Path, name, problem)
		}
	}
}

// TestWalkerFindsWhatTablesLack checks that the analysis itself finds errors.
func TestWalkerFindsWhatTablesLack(t *testing.T) {
	src := parseSource(t)
	for handler, want := range map[string]string{
		"joinCluster": `"leader_api_addr" is read`, "generateRoot": `"nonce" is read`, "tuneMount": `"revoke_rate" is read`,
		"enableMount": `"lockout_duration" is read`, "writeAutopilot": `"min_quorum" is read`, "listProfiles": `"after" is read`,
		"writeTokenRole": `"disallowed_policies_glob" is read`, "scanMount": `"limit" is read`,
	} {
		w := &walker{source: src, seen: map[string]bool{}}
		w.call(handler, nil)
		if found := strings.Join(w.against(nil), "\n"); !strings.Contains(found, want) {
			t.Errorf("%s without a table: got %q, want %s", handler, found, want)
		}
	}
	w := &walker{source: src, seen: map[string]bool{}}
	w.call("renewLease", nil)
	wrong := field.NewTable(param.Text("increment", ""), param.Text("lease_id", ""))
	if found := w.against(wrong); len(found) != 1 || !strings.Contains(found[0], "as Duration") {
		t.Errorf("another kind: got %q, want one finding that it is read as Duration", found)
	}
}

// source contains the functions of this package and of its handlers' by name, and the strings in its constants and variables.
type source struct {
	functions map[string]*ast.FuncDecl
	values    map[string]ast.Expr
}

func parseSource(t *testing.T) *source {
	t.Helper()
	var names []string
	for _, pattern := range []string{"*.go", "route/*.go", "param/*.go", "hints/*.go", "*api/*.go"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: got the files %q, %v", pattern, found, err)
		}
		names = append(names, found...)
	}

	s := &source{functions: map[string]*ast.FuncDecl{}, values: map[string]ast.Expr{}}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}

		for _, d := range file.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				of := receiver(d)
				if slices.Contains([]string{"", "call", "handlerCall", "handlerServices", "request", "resource"},
					of) || (strings.HasSuffix(of, "Handlers") && of != "Handlers") {
					s.functions[d.Name.Name] = d
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if v, ok := spec.(*ast.ValueSpec); ok && len(v.Values) == len(v.Names) {
						for i, name := range v.Names {
							s.values[name.Name] = v.Values[i]
						}
					}
				}
			}
		}
	}

	return s
}

func receiver(d *ast.FuncDecl) string {
	if d.Recv == nil {
		return ""
	}
	of := d.Recv.List[0].Type
	if star, ok := of.(*ast.StarExpr); ok {
		of = star.X
	}
	if id, ok := of.(*ast.Ident); ok {
		return id.Name
	}
	return "other"
}

// known is what the analysis knows about a variable: the strings that it may hold, or that it is a reader of the parameters
// or, if within is not "", of the object with that name.
type known struct {
	texts  []string
	reader bool
	within string
}

// asked is one way in which a field is read.
type asked struct{ within, name, as, null string }

type walker struct {
	*source
	seen    map[string]bool
	asked   []asked
	unclear []string
}

// kinds are the kinds of field that each method of a reader accepts; nil means any.
var kinds = map[string][]field.Kind{
	"Has": nil, "Sent": nil, "SentAs": nil, "Raw": nil, "String": {field.Text}, "Bool": {field.Bool}, "Int": {field.Int},
	"Duration": {field.Duration}, "Strings": {field.Strings, field.Set, field.Texts}, "StringMap": {field.Map},
	"Object": {field.Object}, "Inner": {field.Object}, "ReadType": {field.Text},
}

// against compares the fields that are read with a table.
func (w *walker) against(t *field.Table) (problems []string) {
	for _, a := range w.asked {
		in := t
		for object := range strings.SplitSeq(a.within, "/") {
			if f := in.Find(object); f != nil {
				in = f.Fields
			}
		}
		f := in.Find(a.name)
		switch {
		case f == nil:
			problems = append(problems, fmt.Sprintf("%q is read and is not in the table", a.name))
		case kinds[a.as] != nil && !slices.Contains(kinds[a.as], f.Kind):
			problems = append(problems, fmt.Sprintf("%q is read as %s, and of kind %d in the table", a.name, a.as, f.Kind))
		case a.null != "" && f.Null != field.Unchanged && a.null != nullOf(f):
			problems = append(problems, fmt.Sprintf("null is %s to the reader of %q, and %s in the table", a.null, a.name, nullOf(f)))
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

func nullOf(f *field.Field) string {
	switch {
	case f.Null != nil:
		return fmt.Sprint(f.Null)
	case f.Kind == field.Bool:
		return "false"
	}
	return "0"
}

// call analyses a function of the package. args is what is known about its parameters.
func (w *walker) call(name string, args []known) {
	d := w.functions[name]
	key := fmt.Sprint(name, args)
	if d == nil || d.Body == nil || w.seen[key] {
		return
	}
	w.seen[key] = true

	vars := map[string]known{}
	for _, p := range d.Type.Params.List {
		for _, name := range p.Names {
			if len(args) > 0 {
				vars[name.Name], args = args[0], args[1:]
			}
		}
	}

	called := map[ast.Node]bool{} // the remaining functions are passed as values
	ast.Inspect(d.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, to := range n.Lhs {
				if id, ok := to.(*ast.Ident); ok && len(n.Lhs) == len(n.Rhs) {
					if v := w.known(n.Rhs[i], vars); v.reader || v.texts != nil {
						vars[id.Name] = v
					}
				}
			}
		case *ast.RangeStmt:
			w.ranges(n, vars)
		case *ast.CallExpr:
			called[n.Fun] = true
			w.expression(n, vars)
		case *ast.SelectorExpr:
			if id, ok := n.X.(*ast.Ident); ok && !called[n] && (id.Name == "c" || id.Name == "h") {
				w.call(n.Sel.Name, nil)
			}
		}
		return true
	})
}

// ranges determines the values of a loop's variables: all strings in the list or in the keys of the map.
func (w *walker) ranges(n *ast.RangeStmt, vars map[string]known) {
	keys, elements := w.texts(n.X, vars)
	if id, ok := n.Key.(*ast.Ident); ok && keys != nil {
		vars[id.Name] = known{texts: keys}
	}
	if id, ok := n.Value.(*ast.Ident); ok && elements != nil {
		vars[id.Name] = known{texts: elements}
	}
}

// texts returns the strings in a list or map: its keys, and its elements or the strings in them.
func (w *walker) texts(x ast.Expr, vars map[string]known) (keys, elements []string) {
	switch x := x.(type) {
	case *ast.Ident:
		if v := w.values[x.Name]; v != nil {
			return w.texts(v, vars)
		}
	case *ast.SelectorExpr: // tables of another package
		switch x.Sel.Name {
		case "MountDurations":
			return nil, namesOf(lease.MountDurations)
		case "MountNumbers":
			return nil, namesOf(lease.MountNumbers)
		}
	case *ast.CallExpr: // for example slices.Concat
		for _, arg := range x.Args {
			k, e := w.texts(arg, vars)
			keys, elements = append(keys, k...), append(elements, e...)
		}
	case *ast.CompositeLit:
		for _, e := range x.Elts {
			if pair, ok := e.(*ast.KeyValueExpr); ok {
				keys = append(keys, w.known(pair.Key, vars).texts...)
				e = pair.Value
			}
			if inner, ok := e.(*ast.CompositeLit); ok {
				_, texts := w.texts(inner, vars)
				elements = append(elements, texts...)
			} else {
				elements = append(elements, w.known(e, vars).texts...)
			}
		}
	}

	return keys, elements
}

func namesOf[T time.Duration | int](settings []lease.MountSetting[T]) (names []string) {
	for _, s := range settings {
		names = append(names, s.Name)
	}
	return names
}

// known evaluates an expression as far as the analysis needs it.
func (w *walker) known(x ast.Expr, vars map[string]known) known {
	switch x := x.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(x.Value); err == nil && x.Kind == token.STRING {
			return known{texts: []string{text}}
		}
	case *ast.Ident:
		if v, ok := vars[x.Name]; ok {
			return v
		}
		if v := w.values[x.Name]; v != nil {
			return w.known(v, vars)
		}
	case *ast.BinaryExpr:
		var joined []string
		for _, left := range w.known(x.X, vars).texts {
			for _, right := range w.known(x.Y, vars).texts {
				joined = append(joined, left+right)
			}
		}
		return known{texts: joined}
	case *ast.SelectorExpr: // a field of a loop variable
		return w.known(x.X, vars)
	case *ast.CallExpr:
		sel, ok := x.Fun.(*ast.SelectorExpr)
		switch {
		case ok && strings.EqualFold(sel.Sel.Name, "reader"):
			return known{reader: true}
		case ok && sel.Sel.Name == "Inner":
			if name := w.known(x.Args[0], vars).texts; len(name) == 1 {
				return known{reader: true, within: strings.Trim(w.known(sel.X, vars).within+"/"+name[0], "/")}
			}
		}
	}

	return known{}
}

// expression records a call of a reader, and follows calls within the source.
func (w *walker) expression(n *ast.CallExpr, vars map[string]known) {
	name := ""
	var on known
	switch f := n.Fun.(type) {
	case *ast.Ident:
		name = f.Name
	case *ast.SelectorExpr:
		name, on = f.Sel.Name, w.known(f.X, vars)
	}

	args := make([]known, len(n.Args))
	for i, arg := range n.Args {
		args[i] = w.known(arg, vars)
	}
	if name == "ReadType" { // it gets the reader and the name
		on, args = args[0], args[1:]
	}

	_, reads := kinds[name]
	switch {
	case on.reader && (name == "Page" || name == "Limit"):
		w.asked = append(w.asked, asked{on.within, "after", "String", ""}, asked{on.within, "limit", "Int", "0"})
	case on.reader && reads && len(args[0].texts) == 0:
		w.unclear = append(w.unclear, name)
	case on.reader && reads:
		null := ""
		if len(n.Args) == 2 && name != "ReadType" {
			null = literal(n.Args[1])
		}
		for _, text := range args[0].texts {
			w.asked = append(w.asked, asked{on.within, text, name, null})
		}
	case !on.reader:
		w.call(name, args)
	}
}

// literal returns a number or boolean in the source, "" for anything else.
func literal(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.BasicLit:
		return x.Value
	case *ast.Ident:
		if x.Name == "true" || x.Name == "false" {
			return x.Name
		}
	}
	return ""
}
