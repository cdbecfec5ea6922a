package fsm

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/leasehold/leasehold/internal/feature"
)

var recordFields = flag.String("record-fields", "", "write the fields of the log's commands to this file; for scripts/record-interface.sh")

// fieldRecord has the feature level of the last release, and then the fields that its commands had.
const fieldRecord = "testdata/golden/released-fields"

// A member of the last release drops a field that it does not know, and its state then differs from the others'. So LevelOf must keep
// a command with such a field out of the log until all members know it.
func TestT30_EveryNewFieldHasItsLevel(t *testing.T) {
	if *recordFields != "" {
		text := fmt.Sprintf("level %d\n%s\n", feature.Current, strings.Join(slices.Sorted(maps.Keys(fieldUses())), "\n"))
		if err := os.WriteFile(*recordFields, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	level, released := readFieldRecord(t)
	for _, use := range usesWithoutLevel(level, released) {
		t.Errorf("%s is new, and needs a feature level above %d: name one in package feature, and return it from LevelOf", use, level)
	}

	present := fieldUses()
	for _, field := range released {
		if present[field] == nil {
			t.Errorf("the released field %q is gone, or has another number or type", field)
		}
	}
}

// The check is shown to work by pretending that two fields are new: LevelOf knows the first, and not the second.
func TestT30_AFieldWithoutALevelIsFound(t *testing.T) {
	_, released := readFieldRecord(t)
	earlier := slices.DeleteFunc(released, func(field string) bool {
		return strings.HasPrefix(field, "Grant.connection ") || strings.HasPrefix(field, "Grant.role ")
	})

	got := usesWithoutLevel(feature.Connections-1, earlier)
	if !slices.Contains(got, "Reserve.grant.role") {
		t.Errorf("got %q, want Reserve.grant.role among them", got)
	}
	if slices.Contains(got, "Reserve.grant.connection") {
		t.Errorf("got %q, want them without Reserve.grant.connection", got)
	}
}

func readFieldRecord(t *testing.T) (level uint32, fields []string) {
	t.Helper()
	text, err := os.ReadFile(fieldRecord)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if _, err := fmt.Sscanf(lines[0], "level %d", &level); err != nil {
		t.Fatalf("%s: %v", fieldRecord, err)
	}
	return level, lines[1:]
}

// usesWithoutLevel returns the uses of new fields with which a command could be proposed at the released level.
func usesWithoutLevel(level uint32, released []string) (found []string) {
	for field, uses := range fieldUses() {
		if slices.Contains(released, field) {
			continue
		}
		for _, use := range uses {
			if LevelOf(use.example()) <= level {
				found = append(found, use.String())
			}
		}
	}
	slices.Sort(found)
	return found
}

// fieldUse is a way from a command to a field.
type fieldUse struct {
	command commandType
	path    []protoreflect.FieldDescriptor
}

// fieldUses returns the uses of each field, by its name, number and type.
func fieldUses() map[string][]fieldUse {
	uses := make(map[string][]fieldUse)
	var walk func(above fieldUse, message protoreflect.MessageDescriptor)
	walk = func(above fieldUse, message protoreflect.MessageDescriptor) {
		for i := range message.Fields().Len() {
			f := message.Fields().Get(i)
			if slices.Contains(above.path, f) {
				continue
			}
			use := fieldUse{above.command, append(slices.Clone(above.path), f)}
			key := fmt.Sprintf("%s.%s %d %s %s", message.Name(), f.Name(), f.Number(), f.Cardinality(), f.Kind())
			uses[key] = append(uses[key], use)
			if f.Message() != nil && !f.IsMap() {
				walk(use, f.Message())
			}
		}
	}

	for _, row := range commandTypes {
		walk(fieldUse{command: row}, row.new().ProtoReflect().Descriptor())
	}
	return uses
}

func (u fieldUse) String() string {
	text := string(u.command.new().ProtoReflect().Descriptor().Name())
	for _, f := range u.path {
		text += "." + string(f.Name())
	}
	return text
}

// example returns the command with only this field set.
func (u fieldUse) example() Command {
	cmd := u.command.new()
	message := cmd.ProtoReflect()
	for _, f := range u.path {
		switch {
		case f.IsMap():
			entries := message.Mutable(f).Map()
			entries.Set(someScalar(f.MapKey()).MapKey(), entries.NewValue())
		case f.IsList() && f.Message() != nil:
			message = message.Mutable(f).List().AppendMutable().Message()
		case f.IsList():
			message.Mutable(f).List().Append(someScalar(f))
		case f.Message() != nil:
			message = message.Mutable(f).Message()
		default:
			message.Set(f, someScalar(f))
		}
	}
	return cmd
}

// someScalar returns a value that is not the field's zero.
func someScalar(f protoreflect.FieldDescriptor) protoreflect.Value {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOf(true)
	case protoreflect.StringKind:
		return protoreflect.ValueOf("x")
	case protoreflect.BytesKind:
		return protoreflect.ValueOf([]byte("x"))
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(1)
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(1)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(1)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(1)
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(1)
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(1)
	}
	return protoreflect.ValueOfInt64(1)
}
