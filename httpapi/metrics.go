package httpapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// requestBuckets are the histogram bounds for request durations, in seconds. A request may wait for targets.
var requestBuckets = []float64{0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60}

// These are the values of the label "result" for calls whose leader was lost: the call was continued, or its outcome is unknown.
const (
	resultContinued = "continued"
	resultUnknown   = "unknown"
)

// metrics are a Server's metrics about its requests.
type metrics struct {
	registry    *telemetry.Registry
	durations   *prometheus.HistogramVec // how long the requests of this node's clients take, by route, method and status
	forwarded   prometheus.Counter       // requests that the leader has served for this node
	interrupted *prometheus.CounterVec   // calls whose leader was lost, by result
	handled     *telemetry.Sample        // durations of the requests that this node has served itself

	requestsUnrecorded, responsesUnrecorded *telemetry.Counter // requests and responses that no audit device accepted
}

func newMetrics(reg *telemetry.Registry) *metrics {
	m := &metrics{
		registry: reg,
		durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "leasehold_http_request_duration_seconds",
			Help: "Client requests to this node, by route, method and status, including forwarded ones.", Buckets: requestBuckets,
		}, []string{"route", "method", "code"}),
		forwarded: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "leasehold_forwarded_total", Help: "Requests that this node forwarded to the leader.",
		}),
		interrupted: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "leasehold_interrupted_calls_total",
			Help: "Calls of this node's clients whose leader was lost while it served them, by whether they were continued.",
		}, []string{"result"}),
		handled: reg.NewSample("Requests that this node served itself, including those that others forwarded.", "core", "handle_request"),
	}

	m.requestsUnrecorded = reg.NewCounter("Requests that no audit device recorded, and that were not carried out.",
		"audit", "log_request_failure")
	m.responsesUnrecorded = reg.NewCounter("Responses that no audit device recorded, "+
		"and that were not sent.", "audit", "log_response_failure")

	// These series are created now, so that they exist from the start.
	m.durations.WithLabelValues(route.MetricsPath, http.MethodGet, "200")
	m.interrupted.WithLabelValues(resultContinued)
	m.interrupted.WithLabelValues(resultUnknown)

	reg.MustRegister(m.durations, m.forwarded, m.interrupted)
	return m
}

// registerAuditMetrics registers metrics for audit events that wait to be recorded.
func registerAuditMetrics(reg *telemetry.Registry, log *audit.Log) {
	reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "leasehold_audit_events_pending",
			Help: "Audit events of expiries and revocations that this node has not recorded yet."}, func() float64 {
			return float64(log.Stats().EventsPending)
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "leasehold_audit_events_lost_total",
			Help: "Audit events that this node dropped because no device accepted them and the queue was full."},
			func() float64 { return float64(log.Stats().EventsLost) }))
}

// registerStreamMetrics registers the number of streams of events.
func registerStreamMetrics(reg *telemetry.Registry, open func() int) {
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "leasehold_event_streams",
		Help: "Lease event streams that this node serves, at most 1000."}, func() float64 { return float64(open()) }))
}

// observe records a finished request.
func (m *metrics) observe(c *call, took time.Duration) {
	if !c.forward.relayed {
		m.handled.Observe(took)
	} else {
		m.forwarded.Inc()
	}

	// A forwarded request is measured at the node that its client reached, and so only once.
	if !c.fromPeer {
		m.durations.WithLabelValues(c.template(), c.verb(), strconv.Itoa(status(c.w))).Observe(took.Seconds())
	}
}

// template returns the route as a label: the path of the table's row, or the type of the mount. It never contains a name from the request,
// so the number of labels is bounded.
func (s *resource) template() string {
	switch {
	case s.mount != nil:
		return s.mount.Type + "/*"
	case s.route != nil:
		return s.route.label()
	}
	return "none"
}

// label returns the path with "*" in place of the name in braces.
func (r *tableRow) label() string {
	if prefix, suffix, ok := cutName(r.Path); ok {
		return prefix + "*" + suffix
	}
	return r.Path
}

// verb returns the request's method as a label. Clients can send any method, so all but the usual ones are "other".
func (q *request) verb() string {
	switch m := q.r.Method; m {
	case http.MethodGet, http.MethodPut, http.MethodPost:
		// A list can also be requested with a parameter in the query.
		if q.op == route.OpList {
			return "LIST"
		}
		return m
	case "LIST", http.MethodDelete, http.MethodHead, http.MethodPatch:
		return m
	}
	return "other"
}

// status returns the status that was written to w, and 200 if that is unknown.
func status(w http.ResponseWriter) int {
	if r, ok := w.(*echo.Response); ok && r.Status != 0 {
		return r.Status
	}
	return http.StatusOK
}
