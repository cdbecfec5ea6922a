//go:build !race

package all_test

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/leasehold/leasehold/internal/feature"
)

// A leader of the last release drops a field that it does not know when it rewrites the value, and does not obey it. So an engine must
// not store a new field before all members know it.

var recordStored = flag.String("record-stored-fields", "", "record those of the source in this directory; for scripts/record-interface.sh")

// storedRecord has the feature level of the last release, and then the fields that its engines and auth methods had.
const storedRecord = "testdata/released-stored-fields"

// notStored stands for the level of a field that is only sent to a target or received from one.
const notStored = 0

// newFields has the feature level of each field that the last release lacks.
var newFields = map[string]uint32{
	"tokenparams Params role_created": feature.RoleCreation,
	"engine/aws root sts_region":      feature.STSRegions,

	"engine/database/core Connection tls_demand":        feature.DemandedTLS,
	"engine/database/core Connection insists_on_hashes": feature.HashedPasswords,
	"engine/database/core Connection sends_plain":       feature.HashedPasswords,
}

// movedTypes has the present package and name of each type that had another one in the last release.
var movedTypes = map[string]string{
	"engine/database asSent":           "engine/database/core asSent",
	"engine/database connection":       "engine/database/core Connection",
	"engine/database rotatedPasswords": "engine/database/core rotatedPasswords",

	"engine/database leaseData":  "engine/database/dynamic LeaseData",
	"engine/database repairable": "engine/database/dynamic Repairable",
	"engine/database role":       "engine/database/dynamic Role",

	"engine/database endedLogin":     "engine/database/sqlusers endedLogin",
	"engine/database loginCounts":    "engine/database/sqlusers loginCounts",
	"engine/database releasedRecord": "engine/database/sqlusers releasedRecord",
	"engine/database serverRecord":   "engine/database/sqlusers serverRecord",

	"engine/database former":     "engine/database/static former",
	"engine/database overlapEnd": "engine/database/static overlapEnd",
	"engine/database pending":    "engine/database/static pending",
	"engine/database staticRole": "engine/database/static staticRole",
}

func TestT30_EveryNewStoredFieldHasItsLevel(t *testing.T) {
	if *recordStored != "" {
		recordStoredFields(t, *recordStored)
		return
	}

	level, released := readStoredRecord(t)
	present := storedFields(t, os.DirFS(".."))
	for _, name := range present {
		if needs, listed := newFields[name]; !slices.Contains(released, name) && (!listed || (needs != notStored && needs <= level)) {
			t.Errorf("%q is new, and needs a feature level above %d: require it where the field is set, and add it to newFields", name, level)
		}
	}
	for name := range newFields {
		if !slices.Contains(present, name) {
			t.Errorf("%q is not a stored field: remove it from newFields", name)
		}
		if slices.Contains(released, name) {
			t.Errorf("%q is released, so not a new field: remove it from newFields", name)
		}
	}
}

// TestT30_NoWriteStoresANewFieldBelowItsLevel writes every field at the level of the last release.
func TestT30_NoWriteStoresANewFieldBelowItsLevel(t *testing.T) {
	level, released := readStoredRecord(t)
	list, issuer := objects(t)
	for _, o := range list {
		for _, f := range o.fields {
			for _, needs := range o.needs {
				p := o.prepareAt(t, level)
				for _, value := range values(f, issuer, o.needs) {
					if !p.roundTrip(t, needs, f, value) {
						continue
					}

					stored := fmt.Sprint(p.stored(t))
					for name, needs := range newFields {
						// A name that an older type has too would be found in its values.
						key := name[strings.LastIndexByte(name, ' '):]
						isAmbiguous := slices.ContainsFunc(released, func(old string) bool { return strings.HasSuffix(old, key) })
						if needs != notStored && !isAmbiguous && strings.Contains(stored, key[1:]+":") {
							t.Fatalf("%s %s: a write of %s has stored %q at level %d", o.engine.Type, o.path, f.Name, name, level)
						}
					}
				}
			}
		}
	}
}

// storedFields returns the fields of the structs that engines and auth methods encode as JSON, each as its package, type and JSON name.
// Those are the structs with a JSON tag, and those of a stored.Collection.
func storedFields(t *testing.T, backends fs.FS) []string {
	found := map[string]bool{}
	err := fs.WalkDir(backends, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && strings.HasSuffix(name, "test"):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		text, err := fs.ReadFile(backends, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok {
				names, tagged := jsonNames(spec.Type)
				if tagged || strings.Contains(string(text), "stored.Collection["+spec.Name.Name+"]") {
					for _, field := range names {
						found[path.Dir(name)+" "+spec.Name.Name+" "+field] = true
					}
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Sorted(maps.Keys(found))
}

// jsonNames returns the names in JSON of the fields of a type and of the structs within it, and whether any has a tag.
func jsonNames(definition ast.Expr) (names []string, tagged bool) {
	for node := range ast.Preorder(definition) {
		fields, ok := node.(*ast.StructType)
		if !ok {
			continue
		}

		for _, f := range fields.Fields.List {
			tag := ""
			if f.Tag != nil {
				tag = reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json")
				tagged = tagged || tag != ""
			}

			switch name, _, _ := strings.Cut(tag, ","); {
			case name == "-":
			case name != "":
				names = append(names, name)
			case len(f.Names) == 0: // it brings the fields of another struct
				names = append(names, types.ExprString(f.Type))
			default:
				for _, id := range f.Names {
					if id.IsExported() {
						names = append(names, id.Name)
					}
				}
			}
		}
	}
	return names, tagged
}

func TestAStoredFieldIsFoundWithAndWithoutATag(t *testing.T) {
	const source = "package p\nvar all = stored.Collection[plain]{}\ntype plain struct{ Count int; hidden int }\n" +
		"type role struct { Name string `json:\"name,omitempty\"`; Bare int; other.Params }\ntype memory struct{ Size int }"

	got := storedFields(t, fstest.MapFS{"p/p.go": {Data: []byte(source)}})
	if want := []string{"p plain Count", "p role Bare", "p role name", "p role other.Params"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func recordStoredFields(t *testing.T, source string) {
	levels, err := os.ReadFile(path.Join(source, "internal/feature/feature.go"))
	if err != nil {
		t.Fatal(err)
	}
	level := regexp.MustCompile(`const Current = (\d+)`).FindSubmatch(levels)[1]

	fields := storedFields(t, os.DirFS(path.Join(source, "backend")))
	if err := os.WriteFile(storedRecord, fmt.Appendf(nil, "level %s\n%s\n", level, strings.Join(fields, "\n")), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readStoredRecord(t *testing.T) (level uint32, fields []string) {
	text, err := os.ReadFile(storedRecord)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if _, err := fmt.Sscanf(lines[0], "level %d", &level); err != nil {
		t.Fatalf("%s: %v", storedRecord, err)
	}

	for _, line := range lines[1:] {
		at := strings.LastIndexByte(line, ' ')
		fields = append(fields, cmp.Or(movedTypes[line[:at]], line[:at])+line[at:])
	}
	return level, fields
}
