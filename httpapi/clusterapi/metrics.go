package clusterapi

import (
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// metricsHandlers serve this node's metrics.
type metricsHandlers struct {
	registry *telemetry.Registry
	now      func() time.Time
	token    *scrapeToken
}

// readMetrics serves sys/metrics.
func (h *metricsHandlers) readMetrics(c route.Call) (route.Response, error) {
	in := c.Reader()
	format := in.String("format")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	// Without the parameter, the header Accept tells whether a Prometheus server is asking.
	accept := c.Request().Header.Get("Accept")
	if format == "" && (strings.HasPrefix(accept, "application/openmetrics-text") || strings.Contains(accept, "prometheus/telemetry")) {
		format = "prometheus"
	}

	switch format {
	case "prometheus":
		h.token.note(c)
		return route.Response{Stream: func(w http.ResponseWriter) error {
			h.registry.Prometheus().ServeHTTP(w, c.Request())
			return nil
		}}, nil
	case "":
		shown, err := h.registry.Display(h.now())
		return route.Response{Unenveloped: shown}, err
	}
	return route.Response{}, lease.Errorf(lease.Invalid,
		"metric response format %q unknown: use prometheus, or leave format out for JSON", format)
}
