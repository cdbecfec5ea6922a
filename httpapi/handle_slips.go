package httpapi

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// The advice in this file is for writes that succeed, although they may not do what their author meant. It follows from the tables of
// fields, so that no engine has to think of it.

// shownIfRestricted returns the object that a call is about to change or has changed, as a read shows it. It returns nil if the object has
// no fields with restrictions, or does not exist.
func (h *engineHandlers) shownIfRestricted(c *call) field.Shown {
	if c.op != opWrite && c.op != opDelete {
		return nil
	}

	// A deletion can empty a field that has a path of its own. The table of the write says which that is.
	if fields, _ := h.engines.Fields(c.mount, backend.Write, c.pathInMount); !fields.HasRestrictions() {
		return nil
	}

	shown, err := h.engines.Handle(c.ctx, c.readOfObject())
	if shown == nil || err != nil {
		return nil
	}
	return shown.Data
}

// adviceOnSlips returns the advice for a call to a mount that has succeeded. before is the result of shownIfRestricted before that call.
func (h *engineHandlers) adviceOnSlips(c *call, before field.Shown) (advice []string) {
	if before == nil && c.op != opWrite {
		return nil
	}

	fields, _ := h.engines.Fields(c.mount, backend.Write, c.pathInMount)
	if before != nil {
		advice = c.reportLifted(h.log, fields, before, h.shownIfRestricted(c))
	}
	if c.op == opWrite {
		advice = slices.Concat(advice, fields.LostPEM(c.params), adviceOnSeconds(fields, c.params))
	}
	return advice
}

// reportLifted logs each restriction that an object has lost between two reads, and returns a warning for each. An object that did not
// exist at one of them has lost none.
func (c *call) reportLifted(log *slog.Logger, fields *field.Table, before, after field.Shown) (warnings []string) {
	if before == nil || after == nil {
		return nil
	}

	for _, f := range fields.Lifted(before, after) {
		c.logLifted(log, "a write has removed a restriction", f)
		warnings = append(warnings, f.Warning())
	}
	return warnings
}

// reportUncertain logs the restrictions that a write has sent empty, if its error leaves open whether it was applied. If it was, its
// repetition changes nothing and gets no advice, so nobody would ever be told.
func (c *call) reportUncertain(log *slog.Logger, fields *field.Table, before field.Shown, err error) {
	if before == nil || lease.CodeOf(err) != lease.Uncertain {
		return
	}

	ifApplied := maps.Clone(before)
	maps.Copy(ifApplied, c.params)
	for _, f := range fields.Lifted(before, ifApplied) {
		c.logLifted(log, "a write with an unknown result may have removed a restriction", f)
	}
}

func (c *call) logLifted(log *slog.Logger, message string, f field.Field) {
	log.Warn(message, "request_id", c.id, "namespace", c.ns.path, "path", c.path,
		"field", f.Name, "effect", f.Restriction.Without, "by", c.caller.token.DisplayName)
}

// maxBareSeconds is the highest number without a unit that may have been meant as minutes or hours.
const maxBareSeconds = 60

// adviceOnSeconds warns of the first TTL that was sent as a small number without a unit.
func adviceOnSeconds(fields *field.Table, params map[string]any) []string {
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

// withHintOfPEM adds a hint to the refusal of a write if parts of its PEM cannot be read. The handler has only seen that it got too few.
func withHintOfPEM(err error, fields *field.Table, params map[string]any) error {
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
