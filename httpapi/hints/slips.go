package hints

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// ReportLifted logs each restriction that an object has lost between two reads, and returns a warning for each. An object that did not
// exist at one of them has lost none.
func ReportLifted(c route.Call, log *slog.Logger, fields *field.Table, before, after field.Shown) (warnings []string) {
	if before == nil || after == nil {
		return nil
	}

	for _, f := range fields.Lifted(before, after) {
		logLifted(c, log, "a write has removed a restriction", f)
		warnings = append(warnings, f.Warning())
	}
	return warnings
}

// ReportUncertain logs the restrictions that a write has sent empty, if its error leaves open whether it was applied. If it was, its
// repetition changes nothing and gets no advice, so nobody would ever be told.
func ReportUncertain(c route.Call, log *slog.Logger, fields *field.Table, before field.Shown, err error) {
	if before == nil || lease.CodeOf(err) != lease.Uncertain {
		return
	}

	ifApplied := maps.Clone(before)
	maps.Copy(ifApplied, c.Params())
	for _, f := range fields.Lifted(before, ifApplied) {
		logLifted(c, log, "a write with an unknown result may have removed a restriction", f)
	}
}

func logLifted(c route.Call, log *slog.Logger, message string, f field.Field) {
	log.Warn(message, "request_id", c.ID(), "namespace", c.Namespace().Path, "path", c.Path(),
		"field", f.Name, "effect", f.Restriction.Without, "by", c.Token().DisplayName)
}

// maxBareSeconds is the highest number without a unit that may have been meant as minutes or hours.
const maxBareSeconds = 60

// OnSeconds warns of the first TTL that was sent as a small number without a unit.
func OnSeconds(fields *field.Table, params map[string]any) []string {
	for _, f := range fields.Fields() {
		isTTL := strings.HasSuffix(f.Name, "ttl") || strings.HasSuffix(f.Name, "_period") || strings.HasPrefix(f.Name, "lease")
		if f.Kind != field.Duration || !isTTL {
			continue
		}

		// The errors are ignored: a value that is no number gives 0.
		name, _ := fields.Read(params).SentAs(f.Name)
		text, _ := field.ParseString(params[name])
		if n, _ := strconv.Atoi(text); n > 0 && n <= maxBareSeconds {
			return []string{fmt.Sprintf("%[1]s=%[2]d means %[2]d seconds: write %[2]ds to say so, or %[2]dm for minutes", name, n)}
		}
	}
	return nil
}

// WithPEM adds a hint to the refusal of a write if parts of its PEM cannot be read. The handler has only seen that it got too few.
func WithPEM(err error, fields *field.Table, params map[string]any) error {
	refusal, ok := errors.AsType[*lease.Error](err)
	if !ok || refusal.Code != lease.Invalid {
		return err
	}

	lost := fields.LostPEM(params)
	if len(lost) == 0 {
		return err
	}

	// The refusal may have another cause, so its own hint stays.
	hinted := *refusal
	hinted.Hint = strings.TrimSuffix(lost[0]+"; "+refusal.Hint, "; ")
	return &hinted
}
