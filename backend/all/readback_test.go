//go:build !race

package all_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/backend/field"
)

// These tests make tens of thousands of requests from one goroutine, so the race detector would only slow them down.

func TestEveryFieldIsReadBack(t *testing.T) {
	list, issuer := objects(t)
	for _, o := range list {
		for _, f := range o.fields {
			t.Run(fmt.Sprintf("%s %s %s", o.engine.Type, o.path, f.Name), func(t *testing.T) {
				taken := false
				for _, needs := range o.needs {
					p := o.prepare(t)
					for _, value := range values(f, issuer, o.needs) {
						taken = p.roundTrip(t, needs, f, value) || taken
					}
				}
				if !taken {
					t.Error("it takes none of the values: add one")
				}
			})
		}
	}
}

// Texts come from files and here-documents, with white space around them, and replace other texts.
func TestATextIsReadBackAsItWasWritten(t *testing.T) {
	list, issuer := objects(t)
	isText := func(f field.Field) bool { return f.Kind == field.Text }
	list = slices.DeleteFunc(list, func(o object) bool { return !slices.ContainsFunc(o.fields, isText) })
	space := rapid.SampledFrom([]string{"", "", "\n", " ", "\r\n", "\n\n\t"})
	logSeed(t)
	rapid.Check(t, func(t *rapid.T) {
		o := list[rapid.IntRange(0, len(list)-1).Draw(t, "path")]
		p, needs := o.prepare(t), rapid.SampledFrom(o.needs).Draw(t, "needs")
		for _, f := range o.fields {
			for _, value := range values(f, issuer, o.needs) {
				if isText(f) {
					p.roundTrip(t, needs, f, space.Draw(t, "before")+value.(string)+space.Draw(t, "after"))
				}
			}
		}
	})
}
