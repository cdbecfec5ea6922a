package clusterapi

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/lessor/quotas"
)

var rateQuotaFields = field.NewTable(append(quotaScope[:len(quotaScope):len(quotaScope)],
	field.Field{Name: "rate", Kind: field.Any, Help: "How many requests are allowed in each interval."},
	param.Duration("interval", "The length of an interval; default: 1s."),
	param.Duration("block_interval", "How long a client is blocked after a refusal."),
	param.Text("group_by", "What requests are counted by: ip, token, role or none."),
	field.Field{Name: "secondary_rate", Kind: field.Any, Help: "The rate for requests without a token or role, if group_by requires one."},
	param.Flag("cluster", "Whether the rate applies to all nodes together."),
	param.Flag("additive", "Whether the rule applies in addition to the most specific one."),
)...).Harmless("type")

// readRateQuota serves sys/quotas/rate-limit/:name.
func (h *quotaHandlers) readRateQuota(c route.Call) (route.Response, error) {
	var found *client.RateQuota
	h.state.Read(func(v *fsm.View) {
		if q := v.Quota(fsm.RateLimit, c.Captured()); q != nil {
			found = &client.RateQuota{Type: "rate-limit", Name: q.Name, Path: quotas.Path(v, q), Role: q.Role,
				Inheritable: new(q.Inheritable),
				Rate:        q.Rate, Interval: int64(q.Interval / time.Second), BlockInterval: int64(q.BlockInterval / time.Second),
				GroupBy: q.GroupBy, SecondaryRate: q.SecondaryRate, Cluster: q.Cluster, Additive: q.Additive}
		}
	})
	if found == nil {
		return route.Response{}, route.ErrNoData
	}
	return route.Response{Data: found, MountType: route.SystemType}, nil
}

// groupings are the values of group_by. The first is the default. The last two are Vault's: there are no entities here, so they group by
// token.
var groupings = []string{"ip", "none", "token", "role", "entity_then_ip", "entity_then_none"}

// writeRateQuota serves sys/quotas/rate-limit/:name with POST. It requires the rate; other fields that are left out stay as they are.
func (h *quotaHandlers) writeRateQuota(c route.Call) (route.Response, error) {
	in := c.Reader()
	err := h.rules.Write(c.Context(), fsm.RateLimit, c.Captured(), func(q *fsm.Quota, scope *quotas.Scope) error {
		readQuotaScope(in, q, scope)
		readRates(in, q)
		q.Interval, q.GroupBy = cmp.Or(q.Interval, time.Second), cmp.Or(q.GroupBy, groupings[0])

		switch {
		case q.Rate <= 0:
			in.Failf("'rate' is invalid")
		case q.Interval < time.Second || q.BlockInterval < 0:
			in.Failf("'interval' is invalid: use at least one second, and no negative 'block_interval'")
		case !slices.Contains(groupings, q.GroupBy):
			in.Failf("'group_by' is invalid: use one of %q", groupings)
		}
		return in.Err()
	})
	if err != nil {
		return route.Response{}, err
	}
	return route.NoContent, nil
}

// readRates applies the fields that say how a rate limit counts, if they were sent. The rate is always replaced, by 0 if it is absent.
func readRates(in *field.Reader, q *fsm.Quota) {
	if in.Raw("interval") != nil {
		q.Interval = in.Duration("interval")
	}
	if in.Raw("block_interval") != nil {
		q.BlockInterval = in.Duration("block_interval")
	}
	if in.Raw("group_by") != nil {
		q.GroupBy = in.String("group_by")
	}
	if in.Raw("cluster") != nil {
		q.Cluster = in.Bool("cluster", false)
	}
	if in.Raw("additive") != nil {
		q.Additive = in.Bool("additive", false)
	}
	if in.Raw("secondary_rate") != nil {
		q.SecondaryRate = readNumber(in, "secondary_rate")
	}
	q.Rate = readNumber(in, "rate")
}

// readNumber reads a parameter that need not be a whole number; 0 if it is absent. It records an error in the reader unless the number is
// between 0 and 1e15.
func readNumber(in *field.Reader, name string) float64 {
	var text string
	switch v := in.Raw(name).(type) {
	case nil:
		return 0
	case json.Number:
		text = v.String()
	case string:
		text = v
	}

	// Any other type leaves text empty, which does not parse. The comparison with 0 is negated so that it also refuses NaN.
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n >= 0) || n > 1e15 {
		in.Failf("'%s' is invalid", name)
	}
	return n
}
