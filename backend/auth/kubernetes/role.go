package kubernetes

import (
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits, in bytes.
const (
	maxName     = 256     // the longest name of an account or a namespace
	maxAudience = 1 << 10 // the longest audience
)

// The values of alias_name_source.
const (
	sourceUID  = "serviceaccount_uid"
	sourceName = "serviceaccount_name"
)

// role has the service accounts that may log in and the properties of their tokens. Its lists are never changed in place.
type role struct {
	Names      []string      `json:"bound_service_account_names"`      // patterns for the name of the account
	Namespaces []string      `json:"bound_service_account_namespaces"` // patterns for its namespace
	Audience   string        `json:"audience,omitempty"`               // the audience that a token must have; empty for the API server's
	Source     string        `json:"alias_name_source"`                // sourceUID or sourceName
	Written    field.Written `json:"written,omitempty"`                // the texts as they were sent, where that differs
	tokenparams.Params
}

// newRole returns a role with the defaults.
func newRole() *role { return &role{Source: sourceUID} }

// Read applies the fields that were sent, and checks the resulting role. Null and the empty value clear a field.
func (r *role) Read(in *field.Reader) {
	field.Update(in, "bound_service_account_names", &r.Names)
	field.Update(in, "bound_service_account_namespaces", &r.Namespaces)
	field.Update(in, "audience", &r.Audience)
	field.Update(in, "alias_name_source", &r.Source)
	r.Written = r.Written.Update(in)
	r.Params.Read(in)

	checkList(in, "bound_service_account_names", r.Names)
	checkList(in, "bound_service_account_namespaces", r.Namespaces)
	if r.Source != sourceUID && r.Source != sourceName {
		in.Failf("invalid alias_name_source: %q: choose %s or %s", field.CleanText(r.Source), sourceUID, sourceName)
	}
	if len(r.Audience) > maxAudience || field.CheckText(r.Audience) != nil {
		in.Failf("audience: give at most %d bytes of plain text", maxAudience)
	}
}

// checkList records an error in the reader if the patterns of the field name are not valid.
func checkList(in *field.Reader, name string, list []string) {
	switch {
	case len(list) == 0:
		in.Failf("%q can not be empty", name)
	case len(list) > maxList:
		in.Failf("%s: %d entries, at most %d are allowed: use globs", name, len(list), maxList)
	case len(list) > 1 && slices.Contains(list, "*"):
		in.Failf("can not mix %q with values in %s", "*", name)
	}

	for _, text := range list {
		if len(text) > maxName || field.CheckText(text) != nil {
			in.Failf("%s: %q is not a valid Kubernetes name", name, field.CleanText(text))
		}
		if in.Has(name) && strings.Contains(text, " ") {
			in.Failf("%s: no name has a space, as in %q: separate names with commas", name, field.CleanText(text))
		}
	}
}

// Data returns the role as responses show it.
func (r *role) Data(string) map[string]any {
	data := r.Params.Data()
	maps.Copy(data, map[string]any{"bound_service_account_names": r.Names, "bound_service_account_namespaces": r.Namespaces,
		"audience": r.Audience, "alias_name_source": r.Source})
	return r.Written.Show(data)
}

// Warnings returns warnings about settings that are valid but rarely intended.
func (r *role) Warnings(mount *lease.Mount) []string { return r.LongLived(mount) }
