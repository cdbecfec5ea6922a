package telemetry_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"

	"github.com/leasehold/leasehold/internal/telemetry"
)

// TestUsualVariables checks that OpenTelemetry's standard variables take effect, or that the log warns that they do not.
func TestUsualVariables(t *testing.T) {
	const at = "OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4318"
	for _, test := range []struct {
		set, endpoint string
		on            bool
		warns         string // a part of each expected warning, separated by |
	}{
		{"", "", false, ""},
		{"", "http://c:4318", true, ""},
		{at, "", true, ""},
		{"OTEL_TRACES_EXPORTER=none " + at, "", false, ""},
		{"OTEL_TRACES_EXPORTER=none", "http://c:4318", false, ""},
		{"OTEL_TRACES_EXPORTER=otlp", "", true, ""},
		{"OTEL_TRACES_EXPORTER=zipkin " + at, "", false, `OTEL_TRACES_EXPORTER is "zipkin"`},
		{"OTEL_TRACES_EXPORTER=console,otlp " + at, "", true, ""},
		{"OTEL_SDK_DISABLED=True " + at, "", false, ""},
		{"OTEL_EXPORTER_OTLP_PROTOCOL=grpc " + at, "", true, ""},
		{"OTEL_EXPORTER_OTLP_PROTOCOL=thrift " + at, "", true, `OTEL_EXPORTER_OTLP_PROTOCOL is "thrift"`},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=c:4317", "", true, "interpreted as http://c:4317"},
		{"OTEL_PROPAGATORS=b3 " + at, "", true, "traceparent alone"},
		{"OTEL_PROPAGATORS=tracecontext,baggage " + at, "", true, ""},
		{"OTEL_PROPAGATORS=b3", "", false, ""},
		{"OTEL_METRICS_EXPORTER=otlp OTEL_LOGS_EXPORTER=otlp", "", false, "/v1/sys/metrics|standard error"},
		{"OTEL_METRICS_EXPORTER=none OTEL_LOGS_EXPORTER=none", "", false, ""},
	} {
		set := map[string]string{}
		for _, pair := range strings.Fields(test.set) {
			name, value, _ := strings.Cut(pair, "=")
			set[name] = value
		}
		w := telemetry.ReadExportSettings(test.endpoint, func(name string) string { return set[name] })

		warns := strings.Split(test.warns, "|")
		if test.warns == "" {
			warns = nil
		}
		fits := len(w.Warnings) == len(warns)
		for i := range warns {
			fits = fits && strings.Contains(w.Warnings[i], warns[i])
		}
		if w.On != test.on {
			t.Errorf("%s, %q: on = %v, want %v", test.set, test.endpoint, w.On, test.on)
		}
		if !fits {
			t.Errorf("%s, %q: got the warnings %q, want %q", test.set, test.endpoint, w.Warnings, warns)
		}
	}
}

// traces is a collector that accepts traces over gRPC.
type traces struct {
	collector.UnimplementedTraceServiceServer
	got chan string
}

func (c traces) Export(_ context.Context, r *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	c.got <- r.ResourceSpans[0].ScopeSpans[0].Spans[0].Name
	return &collector.ExportTraceServiceResponse{}, nil
}

func TestTracesGoByGRPC(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, c := grpc.NewServer(), traces{got: make(chan string, 1)}
	collector.RegisterTraceServiceServer(server, c)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")

	for _, by := range []string{"settings", "variable", "bare variable"} {
		get, endpoint := map[string]string{"OTEL_EXPORTER_OTLP_PROTOCOL": "grpc"}, ""
		switch by {
		case "settings":
			endpoint = "http://" + listener.Addr().String()
		case "variable":
			get["OTEL_EXPORTER_OTLP_ENDPOINT"] = "http://" + listener.Addr().String()
		default:
			get["OTEL_EXPORTER_OTLP_ENDPOINT"] = listener.Addr().String()
		}
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", get["OTEL_EXPORTER_OTLP_ENDPOINT"])

		tracer, err := telemetry.OpenTracer(t.Context(), telemetry.TracerConfig{
			Export: telemetry.ReadExportSettings(endpoint, func(name string) string { return get[name] }), Node: "n1",
			Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}

		_, span := tracer.Root(t.Context(), by)
		span.End(false)
		if err := tracer.Close(t.Context()); err != nil {
			t.Fatalf("%s: %v", by, err)
		}
		if got := <-c.got; got != by {
			t.Errorf("got the span %q, want %q", got, by)
		}
	}
}
