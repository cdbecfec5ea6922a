package ui

import (
	"bytes"
	"fmt"
	"path"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// These match the lines of a module that bundle rewrites: `import * as NAME from "FILE";` or `import { NAMES } from "FILE";`, and an
// exported declaration. otherLine finds the imports and exports that remain afterwards.
var (
	importLine = lazy.Regexp(`(?m)^import (?:\* as (\w+)|\{ ([^}]+) \}) from "([^"]+)";$`)
	exportLine = lazy.Regexp(`(?m)^export ((?:const|class|function|async function\*?) (\w+))`)
	otherLine  = lazy.Regexp(`(?m)^(?:import|export)\b.*`)
)

// bundle combines a module and everything that it imports into one, so that a browser's first visit needs one request instead of one for
// each module. Each module becomes a function that runs once, in the order in which a browser would run the modules. Only the forms of
// import and export that the page uses are supported; others are an error, and so is a cycle. texts has the files, by name.
func bundle(texts map[string][]byte, name string) ([]byte, error) {
	var all bytes.Buffer
	done := make(map[string]bool) // false while the module's imports are being bundled

	// add writes a module after those that it imports, unless it has been written already.
	var add func(name string) error
	add = func(name string) error {
		if finished, begun := done[name]; begun {
			if !finished {
				return fmt.Errorf("%s imports itself by way of others", name)
			}
			return nil
		}

		done[name] = false
		text, found := texts[name]
		if !found {
			return fmt.Errorf("%s is imported and is not there", name)
		}

		// A module's imports run before it, so they are written first.
		for _, m := range importLine().FindAllSubmatch(text, -1) {
			if err := add(path.Join(path.Dir(name), string(m[3]))); err != nil {
				return err
			}
		}

		var exports []string
		for _, m := range exportLine().FindAllSubmatch(text, -1) {
			exports = append(exports, string(m[2]))
		}

		// An import becomes a constant that is taken from the other module's result, and an export becomes a plain declaration.
		text = importLine().ReplaceAllFunc(text, func(line []byte) []byte {
			m := importLine().FindSubmatch(line)
			names := string(m[1])
			if names == "" {
				names = "{ " + strings.ReplaceAll(string(m[2]), " as ", ": ") + " }"
			}
			return fmt.Appendf(nil, "const %s = %s;", names, moduleName(path.Join(path.Dir(name), string(m[3]))))
		})
		text = exportLine().ReplaceAll(text, []byte("$1"))
		if line := otherLine().Find(text); line != nil {
			return fmt.Errorf("%s: %q is in no form that is known here", name, line)
		}

		fmt.Fprintf(&all, "// %s\nconst %s = (() => {\n%s\nreturn { %s };\n})();\n",
			name, moduleName(name), text, strings.Join(exports, ", "))
		done[name] = true
		return nil
	}

	err := add(name)
	return all.Bytes(), err
}

// moduleName returns the name of the JavaScript constant that holds the exports of a file.
func moduleName(file string) string {
	return "$" + strings.NewReplacer("/", "_", ".", "_").Replace(file)
}
