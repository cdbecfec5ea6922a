package config

import (
	"net/url"

	"github.com/leasehold/leasehold/internal/lazy"
)

// metricsPrefix matches a valid prefix of a Prometheus name.
var metricsPrefix = lazy.Regexp(`^[a-zA-Z][a-zA-Z0-9_]*$`)

func (c *checker) telemetry() {
	if p := c.Telemetry.MetricsPrefix; !metricsPrefix().MatchString(p) {
		c.fault("telemetry.metrics_prefix", "%q is not a valid metric prefix: use letters, digits and underscores, a letter first", p)
	}
	if e := c.Telemetry.OTLPEndpoint; e != "" && !collectorURL(e) {
		c.fault("telemetry.otlp_endpoint", "%q is not a collector URL: expected something like \"http://127.0.0.1:4318\"; "+
			"put an API key, if it needs one, in the variable OTEL_EXPORTER_OTLP_HEADERS", quotable(e))
	}
}

// collectorURL reports whether text is an http or https URL without a user name, a password or a query.
func collectorURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil && u.RawQuery == ""
}
