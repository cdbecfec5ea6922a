package field_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/field"
)

func TestUpdateChangesOnlyWhatWasSent(t *testing.T) {
	type role struct {
		TTL       time.Duration
		Policies  []string
		Renewable bool
		Uses      int
	}
	before := role{time.Hour, []string{"old"}, false, 3}

	for name, test := range map[string]struct {
		params map[string]any
		want   role
	}{
		"nothing sent": {nil, before},
		"an alias":     {map[string]any{"ttl": "1m"}, role{time.Minute, []string{"old"}, false, 3}},
		"normal forms": {map[string]any{"policies": "B,a", "uses": "0"}, role{time.Hour, []string{"a", "b"}, false, 0}},
		"nulls":        {map[string]any{"token_ttl": nil, "renewable": nil, "uses": nil}, role{0, []string{"old"}, true, 3}},
	} {
		got, in := before, table.Read(test.params)
		field.Update(in, "token_ttl", &got.TTL)
		field.Update(in, "policies", &got.Policies)
		field.Update(in, "renewable", &got.Renewable)
		field.Update(in, "uses", &got.Uses)

		if in.Err() != nil || !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %+v, %v, want %+v", name, got, in.Err(), test.want)
		}
	}
}

func TestUpdateRecordsAnInvalidValue(t *testing.T) {
	var ttl time.Duration
	in := table.Read(map[string]any{"ttl": "soon"})
	field.Update(in, "token_ttl", &ttl)
	if in.Err() == nil {
		t.Errorf("got %v and no error for the duration \"soon\"", ttl)
	}
}
