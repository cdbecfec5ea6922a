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

// After that, the leader decides when to call again.
func TestAThrottledFirstCallOfADeletionIsRepeatedMaxRetriesTimes(t *testing.T) {
	for maxRetries, want := range map[int]int{-1: 3, 0: 1, 5: 6} {
		synctest.Test(t, func(t *testing.T) {
			m := newMount(t)
			l, _ := m.issue("creds/full", nil)
			m.write("config/root", map[string]any{"max_retries": maxRetries})
			m.server.Forget()
			m.server.Plant(awstest.Fault{Kind: awstest.Throttle})

			err := m.destroy(t.Context(), m.engine, l)
			calls := m.server.Calls()
			if !backend.IsThrottled(err) {
				t.Errorf("max_retries %d: got %v, want throttling", maxRetries, err)
			}
			if !slices.Equal(calls, slices.Repeat([]string{"DeleteAccessKey"}, want)) {
				t.Errorf("max_retries %d: calls = %v, want DeleteAccessKey %d times", maxRetries, calls, want)
			}
		})
	}
}

func TestADeletionThatHasBegunOutlastsALongRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
		m.server.Plant(awstest.Fault{Kind: awstest.Throttle, Skip: 1, Times: 1, After: 60})
		m.end(l)
	})
}

func TestADeletionThatHasBegunOutlastsThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l, _ := m.issue("creds/full", nil)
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
				m.server.Plant(awstest.Fault{Kind: awstest.Throttle, Skip: 1, Times: 3})
				m.server.Plant(awstest.Fault{Kind: then, Skip: 4})

				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				if err := m.destroy(ctx, m.engine, l); !backend.IsThrottled(err) {
					t.Errorf("got %v, want throttling", err)
				}
			})
		})
	}
}
