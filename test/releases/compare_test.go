package releases

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// excuse names fields whose values may differ from the recording.
type excuse struct {
	upTo     int            // the last feature level that it applies to; 0 for all
	restored bool           // it applies only after a restore of the backup
	call     *regexp.Regexp // is searched in the call, with its body
	field    *regexp.Regexp // is searched in the path of the field, such as "data.keys.0"; nil for the whole answer
}

var re = regexp.MustCompile

// excuses lists all that this build may answer differently. Anything else in a recorded answer must come back as it is.
var excuses = []excuse{
	// These count down. The times at which they reach zero are compared.
	{call: re(`lookup|static-creds/`), field: re(`^(data\.)?(token_)?ttl$`)},
	{call: re(`sys/leases/search`), field: re(`^data\.leases\.\d+\.ttl$`)},

	// Nodes keep the last call to a target only in memory.
	{call: re(`sys/mounts$`), field: re(`\.target\.last_call\b`)},

	// These releases showed the default of a setting that was not written. Reads now return what was written.
	{upTo: 13, call: re(`db/config/`), field: re(`\.max_idle_connections$`)},
	{upTo: 6, call: re(`aws/roles/user`), field: re(`^data\.user_path$`)},

	// A restore keeps the settings for the cluster's members, renews no lock, and trusts no issuer's key that may have been withdrawn.
	{restored: true, call: re(`autopilot/configuration`)},
	{restored: true, call: re(`lease_id:\w+-locks/`), field: re(`^(data\.)?renewable$`)},
	{restored: true, call: re(`oidc/login`)},
}

// differences lists where an answer lacks something of the recorded one. New fields are no difference.
func (s *site) differences(recorded exchange, got answer) (found []string) {
	differs := func(field string, got, want any) {
		if !s.isExcused(recorded.Call, field) {
			found = append(found, fmt.Sprintf("%s = %#v, want %#v", field, got, want))
		}
	}

	if got.Status != recorded.Answer.Status {
		differs("the answer", got.String(), recorded.Answer.Status)
	} else {
		compare("", got.Body, recorded.Answer.Body, differs)
	}
	return found
}

func (s *site) isExcused(c call, field string) bool {
	return slices.ContainsFunc(excuses, func(e excuse) bool {
		applies := (e.upTo == 0 || s.Level <= e.upTo) && (!e.restored || s.restored)
		return applies && (e.field == nil || e.field.MatchString(field)) && e.call.MatchString(c.String())
	})
}

// compare calls differs for each value in want that got does not have at the same place.
func compare(path string, got, want any, differs func(field string, got, want any)) {
	below := func(name any) string { return strings.TrimPrefix(fmt.Sprint(path, ".", name), ".") }

	switch want := want.(type) {
	case object:
		fields, isObject := got.(object)
		if !isObject {
			differs(path, got, want)
			return
		}
		for _, name := range slices.Sorted(maps.Keys(want)) {
			compare(below(name), fields[name], want[name], differs)
		}

	case []any:
		items, isList := got.([]any)
		if !isList || len(items) != len(want) {
			differs(path, got, want)
			return
		}
		for i := range want {
			compare(below(i), items[i], want[i], differs)
		}

	default:
		if got != want {
			differs(path, got, want)
		}
	}
}
