package importer

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/field"
)

// lockoutField is the field of the lockout settings in the config of an auth method of Vault. Here they are options of the mount.
const lockoutField = "user_lockout_config"

// lockoutOptions has the names of these options here, by the names that Vault shows in a response.
var lockoutOptions = map[string]string{
	"user_lockout_threshold":              "lockout_threshold",
	"user_lockout_duration":               "lockout_duration",
	"user_lockout_counter_reset_duration": "lockout_counter_reset",
	"user_lockout_disable":                "lockout_disable",
}

// fixedFlags are the flags that can be set only when a mount is enabled. They have no effect here.
var fixedFlags = []string{"local", "seal_wrap", "external_entropy_access"}

// optionsOf returns the options that a mount needs here to behave as at the old server.
func optionsOf(m *mount) map[string]string {
	options := map[string]string{}

	// The error can be ignored, because servers show only texts in the options.
	old, _ := field.ParseStringMap(m.item.old["options"])
	maps.Copy(options, old)

	// Only userpass has a lockout here. Another auth method loses its settings, unless they turn the lockout off, as it is here.
	lockout := m.item.old.object("config").object(lockoutField)
	var lost []string
	for _, name := range lockout.names() {
		switch option := lockoutOptions[name]; {
		case !lockout.has(name): // it has the default value
		case m.mountType != "userpass" && lockout.has("user_lockout_disable"):
		case m.mountType != "userpass" || option == "":
			lost = append(lost, name)
		case option == "lockout_disable":
			options[option] = "true"
		default:
			options[option] = strconv.Itoa(cappedLockout(m.item, option, lockout.number(name)))
		}
	}

	if lost != nil {
		m.item.warn("neither copied nor compared, because this auth method does not have them here: %s", strings.Join(lost, ", "))
	}
	return options
}

// dropIdleOptions removes the options that this server refuses because they have no effect. They have none at the old server either, so
// they are no reason to leave a mount behind with all its contents.
func dropIdleOptions(m *mount, options map[string]string) {
	if m.spec == nil {
		return
	}

	for _, name := range slices.Sorted(maps.Keys(options)) {
		if m.spec.RefuseIdleOptions(map[string]string{name: options[name], "version": options["version"]}) != nil {
			m.item.warn("the option %s is not copied, because it has no effect", name)
			delete(options, name)
		}
	}
}

// cappedLockout returns the nearest value that a lockout option can have here, and warns if that is a lower one. Vault has no limits, and a
// very long time is its only way to say "until someone unlocks". That is no reason to refuse the mount with all its users.
func cappedLockout(item *Item, option string, value int) int {
	most, unit := int(userpass.MaxLockout.Seconds()), "seconds"
	if option == "lockout_threshold" {
		most, unit = userpass.MaxThreshold, "failures"
	}
	if value > most {
		item.warn("%s is higher at the old server than it can be here: it is copied and compared as %d %s", option, most, unit)
	}
	return min(value, most)
}

// changedOptions returns the names of the options that differ, and adds an empty value to want for those that only this server has. It
// ignores the option version, which is compared as part of the mount's type.
func changedOptions(want map[string]string, here values) (changed []string) {
	for name := range here {
		if _, ok := want[name]; !ok && name != "version" {
			want[name] = ""
		}
	}

	for _, name := range slices.Sorted(maps.Keys(want)) {
		if name != "version" && meaning(name, want[name]) != meaning(name, here.text(name)) {
			changed = append(changed, "options."+name)
		}
	}
	return changed
}

// meaning returns the value of an option in a form that can be compared. For the lockout options, it makes no difference whether a default
// is written out, or how a duration or a boolean is spelled.
func meaning(option, text string) any {
	text = strings.TrimSpace(text)

	// The errors can be ignored, because both servers have checked their values, and an empty text stands for the default.
	duration, _ := field.ParseDuration(text)
	switch {
	case option == "lockout_disable":
		disabled, _ := field.ParseBool(text)
		return disabled
	case option == "lockout_threshold" && text == "":
		return strconv.Itoa(userpass.DefaultThreshold)
	case option == "lockout_duration":
		return cmp.Or(duration, userpass.DefaultDuration)
	case option == "lockout_counter_reset":
		return cmp.Or(duration, userpass.DefaultCounterReset)
	}
	return text
}

// warnOfFixedFlags warns of the fixedFlags in which a mount differs from here, its entry at the new server.
func warnOfFixedFlags(item *Item, here values) {
	for _, name := range fixedFlags {
		if here != nil && item.old.has(name) != here.has(name) {
			item.warn("%s differs, but has no effect here and cannot be changed", name)
		}
	}
}

// warnOfOtherTypeName warns if a mount here has the same engine as at the old server, but shows another of that engine's names as its type.
func warnOfOtherTypeName(m *mount, here values) {
	if old := typeOf(m.item.old); here != nil && old != typeOf(here) {
		m.item.warn("its type reads back as %s here, and as %s at the old server: change it in Terraform, which would replace the mount",
			typeOf(here), old)
	}
}
