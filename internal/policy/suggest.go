package policy

import (
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/spelling"
)

// didYouMean returns ` (did you mean "x"?)` for the known word nearest to got, "" if none is close.
func didYouMean(got string, known []string) string {
	maxDistance := 1 + len(got)/3
	nearest := spelling.Nearest(got, known, maxDistance)
	if nearest == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", nearest)
}

// capabilityError is the error for a capability that does not exist.
type capabilityError struct{ error }

// Hint returns what to do about an error of Parse, "" if its text says enough.
func Hint(err error) string {
	if _, ok := errors.AsType[capabilityError](err); !ok {
		return ""
	}
	return "use read for GET, create or update for POST and PUT, or another of " + strings.Join(capabilityNames[:], ", ")
}
