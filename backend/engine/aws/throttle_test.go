package aws_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

func TestHTTPFaults(t *testing.T) {
	backendtest.RunHTTP(t, func(t *testing.T, front *backendtest.Front) *backendtest.Harness {
		m := newMount(t)
		srv := front.Serve(m.server)

		m.dialer = front.Dialer
		m.engine = m.node()
		m.engine.Trust(srv.Certificate())
		m.write("config/root", map[string]any{"iam_endpoint": srv.URL, "sts_endpoint": srv.URL})
		return &backendtest.Harness{
			Backend: m.engine,
			Request: func() *backend.Request { return m.request(backend.Read, "creds/full", nil) },
			Living:  m.names,
		}
	})
}

// The leader decides when to call again, so the SDK does not.
func TestADeletionWhoseFirstCallIsThrottledEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		l.paced = true
		m.write("config/root", map[string]any{"max_retries": 5})
		m.server.Forget()
		m.server.Plant(awstest.Fault{Kind: awstest.Throttle})

		err := m.destroy(t.Context(), m.engine, l)
		if calls := m.server.Calls(); !backend.IsThrottled(err) || !slices.Equal(calls, []string{"DeleteAccessKey"}) {
			t.Errorf("got %v after the calls %v, want throttling after one call for the key", err, calls)
		}
	})
}

func TestADeletionThatHasBegunOutlastsThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		l.paced = true
		m.server.Limit(1, 1)
		m.end(l)
	})
}

// The deadline may pass in a pause or during a call. Either way the attempt must not count as one at a target that hangs.
func TestADeletionThatThrottlingLeavesNoTimeIsThrottled(t *testing.T) {
	for name, then := range map[string]awstest.Kind{"in a pause": awstest.Throttle, "during a call": awstest.HangBefore} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				l, _ := m.issue("creds/full", nil)
				l.paced = true
				m.server.Plant(awstest.Fault{Kind: awstest.Throttle, Skip: 1, Times: 3})
				m.server.Plant(awstest.Fault{Kind: then, Skip: 4})

				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if err := m.destroy(ctx, m.engine, l); !backend.IsThrottled(err) {
					t.Errorf("got %v, want throttling", err)
				}
			})
		})
	}
}
