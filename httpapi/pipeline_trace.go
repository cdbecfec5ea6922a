package httpapi

import (
	"context"
	"net/http"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// beginSpan starts the span of a request. Health checks and reads of the metrics are not traced, because they would be the majority of all
// traces.
func (p *pipeline) beginSpan(r *http.Request) (context.Context, telemetry.Span) {
	if r.URL.Path == route.APIPrefix+"sys/health" || r.URL.Path == route.APIPrefix+route.MetricsPath {
		return r.Context(), telemetry.Span{}
	}
	return p.tracer.Serve(r.Context(), r.Header)
}

// describeSpan names a request's span, adds its attributes, and ends it. The span has the route, but not the path, which may contain a
// lease ID.
func (p *pipeline) describeSpan(c *call, span telemetry.Span) {
	if !span.On() {
		return
	}

	code := status(c.w)
	span.Name(c.verb() + " " + c.template())
	span.Set("http.request.method", c.verb())
	span.Set("http.route", c.template())
	span.SetInt("http.response.status_code", int64(code))
	span.Set("leasehold.node", p.node.ID())
	span.Set("leasehold.request_id", c.id)

	span.End(code >= 500)
}
