package telemetry_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/leasehold/leasehold/internal/telemetry"
)

// TestTracingThatIsOffCostsNothing checks that without a tracer nothing is created, whatever a client's headers contain.
func TestTracingThatIsOffCostsNothing(t *testing.T) {
	var off *telemetry.Tracer
	h := http.Header{"Traceparent": {"00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}}
	out := http.Header{}
	ctx := context.Background()

	if n := testing.AllocsPerRun(100, func() {
		ctx, span := off.Serve(ctx, h)
		ctx, root := off.Root(ctx, "destroy")
		ctx, part := telemetry.Begin(ctx, "propose")
		_, call := telemetry.BeginCall(ctx, "forward", out)
		for _, s := range []telemetry.Span{span, root, part, call} {
			s.Set("k", "v")
			s.SetInt("n", 1)
			s.Name("other")
			if s.On() {
				t.Error("a span is on")
			}
			s.End(true)
		}
	}); n > 0 {
		t.Errorf("got %v allocations, want none", n)
	}

	if len(out) > 0 {
		t.Errorf("headers were set: %v", out)
	}
	if err := off.Close(ctx); err != nil {
		t.Error(err)
	}
}
