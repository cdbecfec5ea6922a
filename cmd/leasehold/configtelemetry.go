package main

import (
	"context"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"time"

	"github.com/leasehold/leasehold/internal/telemetry"
)

// metricsPrefix matches a valid prefix of a Prometheus name.
var metricsPrefix = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_]*$`)

func (c *checker) telemetry() {
	if p := c.Telemetry.MetricsPrefix; !metricsPrefix.MatchString(p) {
		c.fault("telemetry.metrics_prefix", "%q is not a valid metric prefix: use letters, digits and underscores, a letter first", p)
	}
	if e := c.Telemetry.OTLPEndpoint; e != "" && !collectorURL(e) {
		c.fault("telemetry.otlp_endpoint", "%q is not a collector URL: expected something like \"http://127.0.0.1:4318\"; "+
			"put an API key, if it needs one, in the variable OTEL_EXPORTER_OTLP_HEADERS", e)
	}
}

func collectorURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil && u.RawQuery == ""
}

// traceCloseTimeout limits how long a stopping node waits for its trace collector.
const traceCloseTimeout = 2 * time.Second

// openTracer connects to a trace collector if the settings or OpenTelemetry's standard variables name one; otherwise
// it returns nil.
func openTracer(ctx context.Context, c Config, log *slog.Logger) (*telemetry.Tracer, error) {
	log = log.With("component", "tracing")
	export := telemetry.ReadExportSettings(c.Telemetry.OTLPEndpoint, os.Getenv)
	for _, warning := range export.Warnings {
		log.Warn(warning)
	}
	if !export.On {
		return nil, nil
	}
	return telemetry.OpenTracer(ctx, telemetry.TracerConfig{Export: export, Node: c.NodeID, Version: version, Log: log})
}

// closeTracer sends the remaining traces. An unreachable collector does not prevent the stop.
func (n *node) closeTracer(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, traceCloseTimeout)
	defer cancel()
	if err := n.tracer.Close(ctx); err != nil {
		n.log.Warn("the last traces were not sent", "component", "tracing", "err", err)
	}
}
