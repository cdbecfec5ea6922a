package all_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
)

// soundsRestricting matches the names of fields that are likely to restrict something.
var soundsRestricting = regexp.MustCompile(`bound|allowed|required|audience|max_|_max|num_uses|ca_cert|ca_pem|_ca$`)

// restrictsNothing are the fields that only sound like that, with the reason.
var restrictsNothing = map[string]string{
	"allowed_roles": admitsNothing, "allowed_hosts": admitsNothing, "allowed_redirect_uris": admitsNothing,
	"bound_service_account_names": admitsNothing, "bound_service_account_namespaces": admitsNothing,

	"max_answer": tunes, "max_retries": tunes, "max_open_connections": tunes, "max_idle_connections": tunes,
	"max_connection_idle_time": tunes, "max_connection_lifetime": tunes, "max_versions": tunes, "cas_required": tunes,

	"bound_claims_type":           "its default is the stricter type",
	"allowed_metadata_extensions": "it only selects metadata",
}

const (
	admitsNothing = "empty, it admits nothing"
	tunes         = "it does not decide who or what is admitted"
)

func TestEveryFieldThatRestrictsOrTakesPEMIsMarked(t *testing.T) {
	list, _ := objects(t)
	for _, o := range list {
		fields, _ := o.engine.Fields(backend.Write, o.path)
		for _, f := range fields.Fields() {
			undecided := f.Restriction == nil && restrictsNothing[f.Name] == "" && !slices.Contains(notReadBack, f.Name)
			if undecided && soundsRestricting.MatchString(f.Name) {
				t.Errorf("%s %s: give %s a Restriction, or add it to restrictsNothing", o.engine.Type, o.path, f.Name)
			}
			if strings.Contains(f.Help, "PEM") && !f.PEM {
				t.Errorf("%s %s: mark %s as PEM", o.engine.Type, o.path, f.Name)
			}
		}
	}
}

// blanks are what a script that has failed may send for a field.
var blanks = []any{"", "\n", nil, json.Number("0")}

func TestEveryRestrictionIsReportedOnceWhenItIsLifted(t *testing.T) {
	list, issuer := objects(t)
	for _, o := range list {
		for _, f := range o.fields {
			if f.Restriction == nil {
				continue
			}

			t.Run(fmt.Sprintf("%s %s %s", o.engine.Type, o.path, f.Name), func(t *testing.T) {
				reported := false
				for _, needs := range o.needs {
					for _, blank := range blanks {
						reported = o.checkLifting(t, needs, f, values(f, issuer, o.needs), blank) || reported
					}
				}
				if !reported {
					t.Error("no write has lifted it: add a set-up to needs in which it can be set and emptied")
				}
			})
		}
	}
}

// checkLifting sets a field to the first value that it takes, and then empties it twice. It returns whether the restriction was lifted.
func (o object) checkLifting(t *testing.T, needs map[string]any, f field.Field, values []any, blank any) bool {
	if _, isNumber := blank.(json.Number); isNumber && f.Kind != field.Duration && f.Kind != field.Int {
		return false
	}

	p := o.prepare(t)
	if !slices.ContainsFunc(values, func(value any) bool { return field.HasValue(value) && p.roundTrip(t, needs, f, value) }) {
		return false
	}

	// write returns whether the write was accepted, and whether it is reported for the field.
	fields, _ := o.engine.Fields(backend.Write, o.path)
	write := func(params map[string]any) (accepted, reported bool) {
		before := p.shown(t)
		if _, err := p.handle(t, backend.Write, p.path, params); err != nil {
			return false, false
		}
		return true, slices.ContainsFunc(fields.Lifted(before, p.shown(t)), func(lifted field.Field) bool { return lifted.Name == f.Name })
	}

	emptied := maps.Clone(needs)
	emptied[f.Name] = blank
	if f.Name == "group_policies" {
		emptied["groups_claim"] = ""
	}
	accepted, reported := write(emptied)

	// Null means the default, which for a few fields is the restriction.
	mustReport := accepted && f.Restriction.Holds == nil && (blank != nil || f.Null == nil)
	if mustReport && !reported {
		t.Errorf("%q has emptied it in silence: the read is now %v", blank, p.shown(t))
	}
	if _, again := write(emptied); again {
		t.Errorf("%q is reported again, although nothing has changed", blank)
	}
	return reported
}

// shown returns the data of a read, as the server has it.
func (p prepared) shown(t *testing.T) field.Shown {
	resp, err := p.handle(t, backend.Read, p.path, nil)
	if err != nil || resp == nil {
		t.Fatalf("reading it: got %v, %v; want a response", resp, err)
	}
	return resp.Data
}
