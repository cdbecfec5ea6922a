package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table"
)

// localParts are the fields below core that a snapshot need not bring back, by the reason.
var localParts = map[string]string{
	"it belongs to the node":             "host recordTypes leases/lookups leases/loader jobs/changed",
	"it only saves memory or time":       "locks/touched leases/shared leases/tree.directories leases/tree.frozen",
	"nodes may have different versions":  "policies/versions policies/floor quotas/changed",
	"it may name mounts without entries": "entries/leftBehind",
	"its layout is free": "leases/due leases/prefixes leases/issued.first leases/issued.last leases/issued.by " +
		"leases/issued.of",
	"it is inexact before some level": "jobs/lastTidy leases/rolePaths.remembered leases/principals",
}

// Parts describes each field of core and of its tables: a collection by its length, a plain value by itself, and "" if it is empty.
// It finds the fields by reflection, so it knows those that are added later.
func (s *State) Parts() map[string]string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	parts := make(map[string]string)
	describeFields(parts, "", reflect.ValueOf(s.core).Elem())
	return parts
}

var isLocal = func() map[string]bool {
	local := make(map[string]bool)
	for _, names := range localParts {
		for name := range strings.FieldsSeq(names) {
			local[name] = true
		}
	}
	return local
}()

func describeFields(parts map[string]string, prefix string, of reflect.Value) {
	for i := range of.NumField() {
		name, v := prefix+of.Type().Field(i).Name, of.Field(i)
		if isLocal[name] {
			continue
		}

		v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem() // readable, although it is private
		if sized, ok := v.Interface().(interface{ Len() int }); ok {
			v = reflect.ValueOf(sized.Len())
		} else if j, ok := v.Interface().(*journal.Journal); ok {
			v = reflect.ValueOf(j.Bytes())
		} else if v.Kind() == reflect.Map || v.Kind() == reflect.Slice {
			v = reflect.ValueOf(v.Len())
		}

		switch v = reflect.Indirect(v); {
		case v.Kind() == reflect.Struct && v.Type().Name() == "Table":
			describeFields(parts, name+"/", v)
		case v.Kind() == reflect.Struct:
			describeFields(parts, name+".", v)
		case !v.IsValid() || v.IsZero():
			parts[name] = ""
		default:
			parts[name] = fmt.Sprint(v)
		}
	}
}

// CheckRows compares the parts of the state with those of a state that is loaded from its snapshot. They differ if replicated state
// has no row in listRecordTypes, or if an index has kept something of a record that is gone. No command may run meanwhile.
func (s *State) CheckRows() error {
	var snapshot bytes.Buffer
	frozen, loaded := s.Snapshot(), New()
	defer frozen.Release()
	if err := errors.Join(frozen.Write(&snapshot), loaded.Restore(&snapshot)); err != nil {
		return err
	}
	var errs []error
	after := loaded.Parts()
	for name, before := range s.Parts() {
		if after[name] != before {
			errs = append(errs, fmt.Errorf("%s is %q, and %q after a snapshot: it needs a row in listRecordTypes, or is out of step",
				name, before, after[name]))
		}
	}
	return errors.Join(errs...)
}

// records returns the frozen records of a table.
func records[M proto.Message](f table.Frozen) (all []M) {
	for m := range f.Records {
		all = append(all, m.(M))
	}
	return all
}

// TestRecordTypesAreComplete: each row has a number of its own, and the columns that belong together.
func TestRecordTypesAreComplete(t *testing.T) {
	taken := map[byte]bool{recTrailer: true}
	for _, row := range New().core.recordTypes {
		if taken[row.number] {
			t.Errorf("record type %d has two rows", row.number)
		}
		if row.freeze == nil {
			t.Errorf("record type %d lacks freeze", row.number)
		}
		if row.load == nil {
			t.Errorf("record type %d lacks load", row.number)
		}
		if (row.sealed == nil) != (row.reseal == nil) {
			t.Errorf("record type %d has only one of sealed and reseal", row.number)
		}
		taken[row.number] = true
	}
}

// TestAHashReleasesWhatItFroze: until then, each change of a lease keeps its old value.
func TestAHashReleasesWhatItFroze(t *testing.T) {
	s, released := New(), false
	s.core.recordTypes = append(s.core.recordTypes, recordType{freeze: func() table.Frozen {
		return table.Frozen{Records: table.List().Records, Release: func() { released = true }}
	}})
	s.Hash()
	if !released {
		t.Error("the records are still frozen")
	}
}
