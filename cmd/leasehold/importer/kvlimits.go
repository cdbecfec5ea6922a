package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/kv"
)

// defaultVersions is the number of versions that are kept if neither a secret nor its engine has max_versions.
const defaultVersions = 10

// unfinishedMark is the custom metadata of a secret while its max_versions is raised for the copy. It tells an interrupted copy from
// a setting of the operator.
const unfinishedMark = "leasehold_import_unfinished"

// versionNumbers returns the numbers of the versions that a secret's metadata lists, in ascending order.
func versionNumbers(metadata values) (numbers []int) {
	for name := range metadata.object("versions") {
		if n, err := strconv.Atoi(name); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// span counts the versions from the oldest one that is not destroyed to the latest.
func (s *secret) span() int {
	for _, n := range versionNumbers(s.old) {
		if !s.old.object("versions").object(strconv.Itoa(n)).has("destroyed") {
			return s.old.number("current_version") - n + 1
		}
	}
	return 0
}

// exceedsLimit reports whether writing the versions in order would drop some. The limit may have been lowered since the last write,
// and Vault applies the engine's limit if that is the larger one.
func (s *secret) exceedsLimit() bool { return s.span() > cmp.Or(s.old.number("max_versions"), s.keeps) }

func (s *secret) unfinished() bool { return s.here.object("custom_metadata").has(unfinishedMark) }

// withRaisedLimit copies the versions first and the settings last: a lower max_versions drops nothing before the next write.
func (s *secret) withRaisedLimit(ctx context.Context, settings values, versions func(context.Context) error) error {
	raised, limit := values{}, max(s.span(), s.old.number("max_versions"), s.keeps)
	raised.merge(settings)
	raised["max_versions"], raised["custom_metadata"] = limit, values{unfinishedMark: "true"}
	if !s.unfinished() || s.here.number("max_versions") < limit {
		if err := s.put(ctx, "metadata/"+s.key, raised); err != nil {
			return err
		}
	}
	if versions != nil {
		if err := versions(ctx); err != nil {
			return err
		}
	}
	custom := values{}
	custom.merge(s.old.object("custom_metadata"))
	settings["max_versions"], settings["custom_metadata"] = s.old.number("max_versions"), custom
	return s.put(ctx, "metadata/"+s.key, settings)
}

// checkLimits returns why the secret does not fit here. Nothing of it is copied then, or an earlier version would pass for the latest.
func (s *secret) checkLimits(ctx context.Context) error {
	if n := max(s.span(), s.old.number("max_versions")); n > kv.MaxVersions {
		return fmt.Errorf("it keeps %d versions, at most %d are allowed", n, kv.MaxVersions)
	}
	custom, _ := field.ParseStringMap(s.old["custom_metadata"]) // servers show only texts
	if err := kv.CheckMetadata(s.key, custom); err != nil {
		return err
	}
	for _, n := range versionNumbers(s.old) {
		value, err := s.version(ctx, s.from, s.old, n)
		if err != nil {
			return err
		}
		if err := s.check(s.key, value, versionBody(n, value)); err != nil {
			return fmt.Errorf("version %d: %w", n, err)
		}
	}
	return nil
}
