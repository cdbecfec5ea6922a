package importer

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/duration"
)

// values are the fields of a response or a request. Numbers in a response are json.Number. The methods that read a field return the zero
// value if it is missing, or cannot be read as their type.
type values map[string]any

func (v values) text(name string) string {
	text, _ := v[name].(string)
	return text
}

// texts returns the entries of a field that is a list.
func (v values) texts(name string) []string {
	// A text is split at its commas, and a value that cannot be read has no entries.
	list, _ := field.ParseStrings(v[name])

	// The entries of a list are taken as they are, because the keys of a LIST keep their spaces.
	if raw, ok := v[name].([]any); ok {
		list = list[:0]
		for _, entry := range raw {
			list = append(list, fmt.Sprint(entry))
		}
	}
	return list
}

func (v values) number(name string) int {
	n, _ := field.ParseInt(v[name])
	return n
}

func (v values) duration(name string) time.Duration {
	d, _ := duration.Parse(v.text(name))
	return d
}

func (v values) time(name string) time.Time {
	t, _ := time.Parse(time.RFC3339Nano, v.text(name))
	return t
}

func (v values) object(name string) values {
	object, _ := v[name].(map[string]any)
	return object
}

func (v values) objects(name string) (objects []values) {
	list, _ := v[name].([]any)
	for _, entry := range list {
		object, _ := entry.(map[string]any)
		objects = append(objects, object)
	}
	return objects
}

// has reports whether a field has a value that is not empty. For a boolean, that means true.
func (v values) has(name string) bool { return !empty(v[name]) }

// merge copies the fields of other into v, and replaces those of the same names.
func (v values) merge(other values) { maps.Copy(v, other) }

// names returns the names of the fields in sorted order.
func (v values) names() []string { return slices.Sorted(maps.Keys(v)) }

// unset reports whether no field has a value.
func (v values) unset() bool { return !slices.ContainsFunc(v.names(), v.has) }

// empty reports whether a value is one that servers show for a field that was never set.
func empty(value any) bool {
	switch value := value.(type) {
	case nil:
		return true
	case string:
		return value == "" || value == "0s" || value == "0001-01-01T00:00:00Z"
	case json.Number:
		return value == "0"
	}

	// This covers false, and lists and objects without entries.
	v := reflect.ValueOf(value)
	return v.IsZero() || ((v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0)
}

// descriptive are fields that describe an object or its state at the old server. They are not settings.
var descriptive = []string{"name", "type", "id", "uuid", "path", "status", "version", "modified", "rules", "serials", "backend",
	"last_vault_rotation", "next_vault_rotation", "last_rotation", "next_rotation", "overlap_ends", "token_reviewer_jwt_set", "counter"}

// harmless are settings that may be left behind, with a warning, if this server does not know them: they restrict no caller.
var harmless = []string{"cas_required", "plugin_version", "verbose_oidc_logging", "ocsp_cache_size", "ocsp_max_retries", "role_cache_size",
	"enable_identity_alias_metadata", "enable_metadata_on_failures", "allowed_managed_keys", "identity_token_key"}

// filledIn has the fields for which this server shows a default where the old one shows nothing, each with that default; "" if it depends
// on other fields.
var filledIn = map[string]string{"max_open_connections": "4", "max_idle_connections": "4", "user_path": "/", "region": "us-east-1",
	"display_name": "", "bound_claims_type": "string", "group_by": "ip", "secondary_rate": "", "interval": "1",
	"alias_name_source": "serviceaccount_uid", "credential_type": "password", "lease": "", "lease_max": "",
	"password_authentication": "scram-sha-256"}

func isFilledIn(name string) bool {
	_, ok := filledIn[name]
	return ok
}

// uncompared are the fields that are not compared: they steer a write, count something, are a type, or are set by the import itself.
var uncompared = []string{"verify_connection", "skip_import_rotation", "counter", "type", pausedField, originField}

// known returns the fields of a response that are parameters of a table, under their main names, and the names of those that have
// a value which this server would not honor.
func known(table *field.Table, response values) (fields values, unknown []string) {
	fields = values{}
	for _, name := range response.names() {
		value, f := response[name], table.Find(name)
		switch {
		// A value that is part of the path is not sent in the body.
		case f != nil && f.InPath:
		case f == nil:
			// The mode "client" is the only one that exists here, so nothing is lost with it.
			asHere := name == "callback_mode" && value == "client"
			if !empty(value) && !asHere && !slices.Contains(descriptive, name) && !slices.Contains(harmless, name) {
				unknown = append(unknown, name)
			}

		// Some fields are accepted only to be ignored or refused, which their help says.
		case strings.Contains(strings.ToLower(f.Help), "not supported"):
			if !empty(value) {
				unknown = append(unknown, name)
			}

		// Responses have outdated names beside the main one. These count only if the main one has no value.
		case name == f.Name || !response.has(f.Name):
			if !fields.has(f.Name) {
				fields[f.Name] = value
			}
		}
	}
	return fields, unknown
}

// refusal returns why this server refuses the value of a field that it knows; "" if it does not.
func (api API) refusal(mountType string, fields values) string {
	plugin, credential := fields.text("plugin_name"), fields.text("credential_type")
	switch {
	case strings.HasSuffix(fields.text("token_type"), "batch"):
		return "batch tokens are not supported"
	case plugin != "" && !slices.Contains(api.Plugins, plugin):
		return "the plugin " + plugin + " is not supported"
	case mountType == "database" && credential != "" && credential != "password":
		return "the credential type " + credential + " is not supported"
	case fields.text("oidc_response_mode") == "form_post":
		return "the response mode form_post is not supported"
	}
	return ""
}

// addOmitted adds the fields to want that are set here, and that the old server leaves out of its response when they are empty.
func addOmitted(table *field.Table, want, have values) {
	for name := range have {
		f := table.Find(name)
		omitted := f.Optional || f.ShownEmpty || name == "token_bound_cidrs" || strings.HasSuffix(name, "_in_identity_templates")
		if _, shown := want[name]; omitted && !shown && !isFilledIn(name) {
			want[name] = nil
		}
	}
}

// differences returns the names of the wanted fields that have another value here. It leaves out secrets that this server does not show,
// uncompared fields, and empty ones for which it fills in a default.
func differences(table *field.Table, want, have values, secrets []string) (names []string) {
	for _, name := range want.names() {
		f := table.Find(name)
		switch _, shown := have[name]; {
		case slices.Contains(uncompared, name), !shown && (f.WriteOnly || slices.Contains(secrets, name)):
		case !want.has(name) && isFilledIn(name):
		case !alike(table.Value(name, want[name]), table.Value(name, have[name])):
			names = append(names, name)
		}
	}
	return names
}

// warnOfLeftBehind names the harmless settings in a response that this server does not know.
func (item *Item) warnOfLeftBehind(table *field.Table, response values) {
	names := slices.DeleteFunc(slices.Clone(harmless), func(name string) bool { return !response.has(name) || table.Find(name) != nil })
	if len(names) > 0 {
		item.warn("neither copied nor compared, because they do not exist here: %s", strings.Join(names, ", "))
	}
}

// warnOfUncompared names the settings that differences leaves out, although they do not seem to have their default here. It also warns of a
// rotation that is paused only at the old server.
func (item *Item) warnOfUncompared(table *field.Table, want, have values) {
	var names []string
	for _, name := range have.names() {
		_, shown := want[name]
		compared := shown && (want.has(name) || !isFilledIn(name))
		text := fmt.Sprint(have[name])
		byDefault := alike(have[name], nil) || text == fmt.Sprint(table.Find(name).Null) || text == filledIn[name]
		if !compared && !byDefault && !slices.Contains(uncompared, name) {
			names = append(names, name)
		}
	}

	if len(names) > 0 {
		item.warn("not compared, because only the new server shows a value: %s", strings.Join(names, ", "))
	}
	if want.has(pausedField) && len(have) > 0 && !have.has(pausedField) {
		item.warn("its rotation is paused at the old server, but not here")
	}
}

// alike reports whether two values mean the same to this server. All empty values are alike.
func alike(a, b any) bool {
	// There is only one type of token, so default-service is the same as no type. It also meets a wanted service, but not the reverse.
	if a == "default-service" || (a == "service" && b == "default-service") {
		a = ""
	}
	if b == "default-service" {
		b = ""
	}
	return (empty(a) && empty(b)) || reflect.DeepEqual(a, b)
}

// request returns the fields of want to send. An empty one is left out unless it clears a value here, or its field may have a default that
// is not empty: a boolean, or one with a Null.
func request(table *field.Table, want, have values) values {
	body := values{}
	for name, value := range want {
		f := table.Find(name)
		if !empty(value) || have.has(name) || (value != nil && (f.Kind == field.Bool || f.Null != nil)) {
			body[name] = value
		}
	}
	return body
}
