package clusterapi

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestASourceMemberWithoutHealthMayStillRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dialer := dialtest.InMemory()
		serve := func(h http.HandlerFunc) string {
			s := dialer.NewServer(t, h)
			s.Start()
			return s.URL
		}
		paused := dialer.Listen(t).Addr().String() // its connections are established, but never accepted

		for name, c := range map[string]struct {
			address string
			want    string
		}{
			"paused":          {"http://" + paused, "does not respond"},
			"paused with TLS": {"https://" + paused, "does not respond"},
			"overloaded": {serve(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusTooManyRequests)
				_, _ = io.WriteString(w, `{"errors":["too many requests"]}`)
			}), "with an error"},
			"a proxy that hangs up": {serve(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }), ""},
			"another program":       {serve(http.NotFound), ""},
		} {
			health, got := askHealth(t.Context(), dialer, c.address)
			if health != nil {
				t.Errorf("%s: got the health %v, want none", name, health)
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s: got %q, want %q in it", name, got, c.want)
			} else if (got == "") != (c.want == "") {
				t.Errorf("%s: got %q, want no reason", name, got)
			}
		}
	})
}
