package backend

import (
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/spelling"
)

// RefuseIdleOptions returns an error for an option of a mount that has no effect, although it looks like a setting. Any other option is
// kept as it is, as in Vault: Terraform's modules use options for notes of their own.
func (s *Spec) RefuseIdleOptions(options map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if !field.HasValue(options[name]) || strings.HasPrefix(name, ConfigOption) {
			continue
		}

		if reason := s.whyIdle(name, options); reason != "" {
			return lease.Unsafef("the option %q has no effect: %s. Leave it out, or send it empty to remove it",
				field.ShownName(name), reason)
		}
	}
	return nil
}

// whyIdle says how one of a mount's options was probably meant; "" if it has an effect, or is not likely to be meant to have one.
func (s *Spec) whyIdle(name string, options map[string]string) string {
	locksOut := s.Auth != nil && s.Auth.LocksOut
	if strings.HasPrefix(name, "lockout_") && name != "lockout_disable" && !locksOut {
		return "the type " + s.Type + " locks nobody out"
	}

	for _, setting := range lease.MountDurations {
		if name == setting.Name {
			return "it belongs inside config, or to the mount's tune"
		}
	}
	if config, _ := s.For(options).Fields(Write, "config"); config.Find(name) != nil {
		return "write it to the path config below the mount"
	}

	if meant := spelling.Field(name, slices.Sorted(maps.Keys(s.Options))); meant != "" && options[meant] == "" {
		return "it is called " + meant
	}
	return ""
}
