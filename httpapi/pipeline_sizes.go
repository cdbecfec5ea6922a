package httpapi

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/internal/lease"
)

// minBlamedSize is the size from which a field is named as the cause of a log entry that is too large, in bytes.
const minBlamedSize = 16 << 10

// decodeError returns the refusal of a JSON object that could not be decoded. If one field exceeds a limit on bodies, the details of the
// refusal name it.
func decodeError(err error) error {
	refusal := lease.Errorf(lease.Invalid, decodePrefix+"%s", err)
	over, isTooLarge := errors.AsType[*jsoncodec.LimitError](err)
	if !isTooLarge {
		refusal.Hint = hintOfBody
	}
	if isTooLarge && over.Member != "" {
		refusal.Details = []string{fmt.Sprintf("the field %.64q is too large: a body may have %s", field.CleanText(over.Member), over.Limit)}
	}
	return refusal
}

// withLargestField adds the name of the largest parameter to the refusal of a write that does not fit into the log, since the log knows
// nothing of parameters. It returns other errors unchanged.
func withLargestField(err error, params map[string]any) error {
	refusal, ok := errors.AsType[*lease.Error](err)
	if !ok || !errors.Is(err, lease.ErrEntrySize) {
		return err
	}

	largest, size := "", 0
	for _, name := range slices.Sorted(maps.Keys(params)) {
		// A parameter can always be encoded, because it was decoded from JSON or a form.
		text, _ := field.FormatJSON(params[name])
		if len(text) > size {
			largest, size = name, len(text)
		}
	}

	// A small request is refused because of what is stored already, and none of its fields is to blame.
	detail := "the limit is for all that is stored at this path"
	if size >= minBlamedSize {
		detail = fmt.Sprintf("the largest field of the request is %.64q, with %d bytes as JSON: %s", field.CleanText(largest), size, detail)
	}

	// The error may be shared, so a copy is changed.
	named := *refusal
	named.Details = append(slices.Clone(refusal.Details), detail)
	return &named
}
