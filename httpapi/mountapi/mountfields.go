package mountapi

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/internal/lease"
)

var (
	mountPath     = param.InPath("path", "The path of the mount.")
	mountPathOnly = field.NewTable(mountPath)
)

// configFields are the fields for the settings of a mount.
var configFields = slices.Concat(settingFields(), []field.Field{
	tokenparams.TypeField,
	keptList("audit_non_hmac_request_keys"), keptList("audit_non_hmac_response_keys"),
	keptList("passthrough_request_headers"), keptList("allowed_response_headers"),
	param.Text(keptVisibility, "Who can see the mount in lists: unauth shows it to everybody, for example on the login page."),
	param.Flag(keptNoCache, "Stored and shown, without effect."),
	{Name: "user_lockout_config", Kind: field.Object, Help: "After how many failed logins a user is locked out, and for how long.",
		Fields: field.NewTable(param.Text("lockout_threshold", "How many failures lock a user out."),
			lockoutDuration("lockout_duration", "For how long."),
			lockoutDuration("lockout_counter_reset_duration", "The time without a failure after which the count is reset."),
			field.Field{Name: "lockout_disable", Kind: field.Text, Canonical: canonicalBool, Help: "Whether to disable lockouts."})},
})

// settingFields returns the fields of lease.MountConfig.
func settingFields() (fields []field.Field) {
	for _, setting := range lease.MountDurations {
		f := param.Duration(setting.Name, setting.Help)
		if f.Name == "max_lease_ttl" {
			f.Restriction = field.Restricts(fmt.Sprintf("leases and tokens can now last %d days, unless their role sets a maximum",
				hints.SystemTTL/(24*time.Hour)))
		}
		fields = append(fields, f)
	}
	for _, setting := range lease.MountNumbers {
		fields = append(fields, param.Number(setting.Name, setting.Help))
	}
	return fields
}

// mountFields are the fields of a new mount.
var mountFields = field.NewTable(param.InPath("path", "The path at which to mount it."),
	field.Field{Name: "type", Kind: field.Text, Canonical: all.CanonicalType, Help: "The type of the engine or auth method."},
	param.Text("description", "A description."),
	param.Texts("options", "Options of the type, by name."),
	field.Field{
		Name: "config", Kind: field.Object, Fields: field.NewTable(configFields...).Harmless(idleSettings...),
		Help: "The settings of the mount.",
	},
	param.Flag("local", "Stored and shown, without effect."), param.Flag("seal_wrap", "Stored and shown, without effect."),
	param.Flag("external_entropy_access", "Stored and shown, without effect."),
).Harmless(idleSettings...).Harmless(shownOfMount...).WithImplied(lockoutInOptions)

// idleSettings are Vault's settings of mounts for features that do not exist here. None of them restricts anything.
var idleSettings = []string{
	"plugin_name", "plugin_version", "allowed_managed_keys", "delegated_auth_accessors", "identity_token_key",
	"trim_request_trailing_slashes", "override_pinned_version",
}

// shownOfMount are the fields that only a read of a mount has.
var shownOfMount = []string{
	"accessor", "uuid", "deprecation_status", "running_plugin_version", "running_sha256", "frozen", "moving_to", "target", "target_down",
}

// tuneFields are the fields for changes of settings. The value "system" means the system's default duration.
var tuneFields = field.NewTable(append(withSystemDefault(configFields), param.InPath("path", "The current path of the mount."),
	param.Text("description", "A description."), param.Texts("options", "Options of the type, by name."),
)...).Harmless(idleSettings...).WithImplied(lockoutInOptions)

// lockoutInOptions returns the fields of user_lockout_config that a request sets through its parameter options, so that policy rules for
// these fields apply there too.
func lockoutInOptions(params map[string]any) map[string]any {
	says := make(map[string]any)
	options, _ := field.ParseStringMap(params["options"])
	for name, option := range lockoutOptions {
		if value, ok := options[option]; ok {
			says[name] = value
		}
	}
	return says
}

// keptList returns the field for one of keptLists, which exist in Vault but have no effect here.
func keptList(name string) field.Field {
	return field.Field{Name: name, Kind: field.Strings, Help: "Stored and shown, without effect."}
}

// withSystemDefault returns a copy of fields in which durations also take the value "system", as another way to write 0.
func withSystemDefault(fields []field.Field) []field.Field {
	var tuned []field.Field
	for _, f := range fields {
		if f.Kind == field.Duration {
			f.Normal = func(text string) string {
				if text == "system" {
					return "0"
				}
				return text
			}
		}
		tuned = append(tuned, f)
	}
	return tuned
}

// lockoutDuration returns the field for a duration that is stored as text. Policy rules compare it as a duration, so "60s" equals "1m".
func lockoutDuration(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Text, Help: help, Canonical: func(text string) string {
		if d, err := field.ParseDuration(text); err == nil {
			return d.String()
		}
		return text
	}}
}

// canonicalBool returns "true" or "false" for any spelling of a boolean, and other text unchanged.
func canonicalBool(text string) string {
	if yes, err := field.ParseBool(text); err == nil && yes {
		return "true"
	} else if err == nil {
		return "false"
	}
	return text
}
