package mountapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// These settings of mounts exist in Vault but have no effect here. They are called kept: they are stored with the mount's options and
// returned unchanged, because Terraform would otherwise try to correct them on every run.
var (
	keptLists = []string{
		"audit_non_hmac_request_keys", "audit_non_hmac_response_keys", "passthrough_request_headers", "allowed_response_headers",
	}
	keptFlags = []string{"local", "seal_wrap", "external_entropy_access"}
)

// These settings are stored in the same way. Only listing_visibility has an effect: see listPublicMounts.
const (
	keptVisibility = "listing_visibility"
	keptNoCache    = "force_no_cache"
	keptTokenType  = "token_type"
)

// readKept reads the kept settings that were sent, except for keptFlags, and adds the options for them to set; "" clears one. It returns a
// warning about the lists that are not empty, since a user may rely on their effect.
func readKept(in *field.Reader, set map[string]string) []string {
	var idle []string
	for _, name := range keptLists {
		if !in.Has(name) {
			continue
		}

		// A list is stored as JSON. Strings can always be encoded.
		text := ""
		if list := in.Strings(name); len(list) > 0 {
			encoded, _ := json.Marshal(list)
			text, idle = string(encoded), append(idle, name)
		}
		set[backend.ConfigOption+name] = text
	}

	if in.Has(keptVisibility) {
		seen := in.String(keptVisibility)
		switch seen {
		case "", "hidden", visibleWithoutLogin:
		default:
			in.Failf("%s: %q is not known: send hidden or unauth", keptVisibility, field.CleanText(seen))
		}
		set[backend.ConfigOption+keptVisibility] = seen
	}

	readFlag(in, set, keptNoCache)
	if in.Has(keptTokenType) {
		set[backend.ConfigOption+keptTokenType] = tokenparams.ReadType(in, keptTokenType)
	}

	if len(idle) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("accepted and returned, but without effect here: %s", strings.Join(idle, ", "))}
}

// readFlag adds the option for a boolean setting to set, if it was sent: "true", or "" for false.
func readFlag(in *field.Reader, set map[string]string, name string) {
	if !in.Has(name) {
		return
	}

	text := ""
	if in.Bool(name, false) {
		text = "true"
	}
	set[backend.ConfigOption+name] = text
}

// settingOf returns the stored value of a kept setting, "" if it is not set.
func settingOf(m *lease.Mount, name string) string { return m.Options[backend.ConfigOption+name] }

// listOf returns the stored value of one of keptLists, nil if it is not set.
func listOf(m *lease.Mount, name string) (list []string) {
	// Decoding fails if the option is not set, and the list then stays nil.
	_ = json.Unmarshal([]byte(settingOf(m, name)), &list)
	return list
}

// describeKept adds the kept settings of a mount to its description, except for keptFlags.
func describeKept(m *lease.Mount, shown *client.MountConfig) {
	shown.ListingVisibility, shown.ForceNoCache = settingOf(m, keptVisibility), settingOf(m, keptNoCache) != ""

	// The fields are in the order of keptLists.
	for i, to := range []*[]string{&shown.AuditNonHMACRequestKeys, &shown.AuditNonHMACResponseKeys, &shown.PassthroughRequestHeaders,
		&shown.AllowedResponseHeaders} {
		*to = listOf(m, keptLists[i])
	}

	// Only auth methods have a token type. One that was never set is shown as Vault's default.
	if isAuth(m) {
		if shown.TokenType = settingOf(m, keptTokenType); shown.TokenType == "" {
			shown.TokenType = "default-service"
		}
	}
}

// withoutSettings returns a copy of options without those that begin with backend.ConfigOption. They store settings, which a client may
// change only through their own parameters, where they are checked.
func withoutSettings(options map[string]string) map[string]string {
	options = maps.Clone(options)
	maps.DeleteFunc(options, func(name, _ string) bool { return strings.HasPrefix(name, backend.ConfigOption) })
	return options
}

// optionsOf returns the options of a mount, without those that begin with backend.ConfigOption; nil if there are none.
func optionsOf(m *lease.Mount) map[string]string {
	options := withoutSettings(m.Options)
	if len(options) == 0 {
		return nil
	}
	return options
}

// lockoutOptions maps the fields of user_lockout_config, as Vault's client sends them, to the mount options that store them.
var lockoutOptions = map[string]string{
	"lockout_threshold": "lockout_threshold", "lockout_duration": "lockout_duration",
	"lockout_counter_reset_duration": "lockout_counter_reset", "lockout_disable": "lockout_disable",
}

// readLockout adds the options for the parameter user_lockout_config to set; "" means the default.
func readLockout(in *field.Reader, set map[string]string) {
	fields := in.Inner("user_lockout_config")
	for name, option := range lockoutOptions {
		if fields.Has(name) {
			set[option] = fields.String(name)
		}
	}

	// The inner reader keeps its own error, which the caller would not see.
	if err := fields.Err(); err != nil {
		in.Failf("user_lockout_config: %s", err)
	}
}

// checkTune returns the column Check for the settings of a secrets engine or of an auth method.
func checkTune(isAuthMethod bool) func(_, path string, in *field.Reader) error {
	return func(_, path string, in *field.Reader) error {
		// Some settings are stored among the mount's options, so they are checked together with those.
		options := map[string]string{}
		maps.Copy(options, in.StringMap("options"))
		readKept(in, options)

		return mounts.CheckMount(path, isAuthMethod, in.String("description"), options)
	}
}

func describeMount(m *lease.Mount, now lease.Time) client.Mount {
	return client.Mount{
		Accessor: m.Accessor, Config: describeConfig(m, m.Config), DeprecationStatus: "supported", Description: m.Description,
		Options: optionsOf(m), Type: m.Type, Local: settingOf(m, "local") != "", SealWrap: settingOf(m, "seal_wrap") != "",
		ExternalEntropyAccess: settingOf(m, "external_entropy_access") != "",
		UUID:                  m.ID, Frozen: describe.Frozen(m, now), TargetDown: describe.Down(m.Down), MovingTo: m.MovingTo,
	}
}

// describeConfig returns the settings of a mount for a response, under the names with which they are written, and with durations in
// seconds.
func describeConfig(m *lease.Mount, c lease.MountConfig) (shown client.MountConfig) {
	values := make(map[string]int64)
	for _, s := range lease.MountDurations {
		values[s.Name] = int64(*s.Of(&c) / time.Second)
	}
	for _, s := range lease.MountNumbers {
		values[s.Name] = int64(*s.Of(&c))
	}

	// The values go through JSON, whose names match them with the fields. Neither step can fail with numbers.
	text, _ := json.Marshal(values)
	_ = json.Unmarshal(text, &shown)
	describeKept(m, &shown)
	return shown
}

// isAuth reports whether a mount is an auth method. These are listed separately.
func isAuth(m *lease.Mount) bool { return strings.HasPrefix(m.Path, route.AuthPrefix) }
