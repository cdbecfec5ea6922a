package hints

import (
	"log/slog"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
)

// ReportLifted logs each restriction that an object has lost between two reads, and returns the warnings for the caller. An object
// that did not exist at one of them has lost none.
func ReportLifted(c route.Call, log *slog.Logger, fields *field.Table, before, after field.Shown) (warnings []string) {
	if before == nil || after == nil {
		return nil
	}

	for _, f := range fields.Lifted(before, after) {
		log.Warn("a write has removed a restriction", "request_id", c.ID(), "namespace", c.Namespace().Path, "path", c.Path(),
			"field", f.Name, "effect", f.Restriction.Without, "by", c.Token().DisplayName)

		// An empty text may be a slip, but Terraform clears texts in that way. Other fields can only have been emptied on purpose.
		if f.Empty() == "" {
			warnings = append(warnings, f.Warning())
		}
	}
	return warnings
}
