package apidoc

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
)

// Methods lists the methods in the order of the help text. PUT is the same as POST.
var Methods = []string{"GET", "LIST", "POST", "PATCH", "DELETE"}

// MethodHelp describes one method of a path and its parameters. If Fields is nil, the parameters are omitted.
type MethodHelp struct {
	Method, Text string
	Fields       *field.Table
}

// PathHelp returns the help text of a path.
func PathHelp(path string, lines []MethodHelp) string {
	var b strings.Builder
	b.WriteString(path)
	b.WriteString("\n\n")
	for _, l := range lines {
		fmt.Fprintf(&b, "  %-8s%s\n", l.Method, l.Text)

		// The parameters follow their method, with their help texts aligned in one column.
		width := 0
		for _, f := range l.Fields.Fields() {
			width = max(width, len(f.Name))
		}
		for _, f := range l.Fields.Fields() {
			if !f.InPath {
				fmt.Fprintf(&b, "          %-*s  %s\n", width, f.Name, f.Help)
			}
		}
	}
	return b.String()
}

// EngineHelp returns the path-help of a path below a mount. For the mount itself, whose path is "", it describes all paths of the engine,
// without their parameters. The result is "" for a path that the engine does not have. fields returns the parameters of a method of the
// path.
func EngineHelp(engine, path string, fields func(method string) *field.Table) string {
	// Collect the methods by path. The paths keep the order of the engine's routes.
	var order []string
	lines := make(map[string][]MethodHelp)
	routes := engineRoutes()
	for i := range routes {
		e := &routes[i]
		if e.engine != engine || (path != "" && !matchesTemplate(e.path, path)) {
			continue
		}

		shown := strings.TrimSuffix("{mount_path}/"+e.path, "/")
		if e.auth {
			shown = "auth/" + shown
		}
		if !slices.Contains(order, shown) {
			order = append(order, shown)
		}

		line := MethodHelp{Method: e.method, Text: e.help}
		if path != "" {
			line.Fields = fields(e.method)
		}
		lines[shown] = append(lines[shown], line)
	}

	if len(order) == 0 {
		return ""
	}

	texts := make([]string, len(order))
	for i, shown := range order {
		slices.SortStableFunc(lines[shown], func(a, b MethodHelp) int {
			return slices.Index(Methods, a.Method) - slices.Index(Methods, b.Method)
		})
		texts[i] = PathHelp(shown, lines[shown])
	}
	return "A mount of type " + engine + ".\n\n" + strings.Join(texts, "\n")
}

// matchesTemplate reports whether a path below a mount matches a template. {path} at the end matches one or more segments,
// any other parameter one.
func matchesTemplate(template, path string) bool {
	for {
		want, templateRest, more := strings.Cut(template, "/")
		got, pathRest, deeper := strings.Cut(path, "/")

		switch {
		case got == "":
			return false
		case want == "{path}":
			return true
		// A fixed segment must be the same, and the template and the path must end together.
		case want != got && !strings.HasPrefix(want, "{"), more != deeper:
			return false
		case !more:
			return true
		}
		template, path = templateRest, pathRest
	}
}
