package httpapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/dial/dialtest"
)

func TestASourceMemberWithoutHealthMayStillRun(t *testing.T) {
	t.Parallel()
	serve := func(h http.HandlerFunc) string {
		s := httptest.NewServer(h)
		t.Cleanup(s.Close)
		return s.URL
	}
	paused := httptest.NewUnstartedServer(nil) // the kernel accepts connections for it
	defer paused.Close()
	for name, c := range map[string]struct {
		address string
		timeout time.Duration
		want    string
	}{
		"paused":          {"http://" + paused.Listener.Addr().String(), time.Second, "does not answer"},
		"paused with TLS": {"https://" + paused.Listener.Addr().String(), time.Second, "does not answer"},
		"overloaded": {serve(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusTooManyRequests)
			_, _ = io.WriteString(w, `{"errors":["too many requests"]}`)
		}), time.Minute, "with an error"},
		"a proxy that hangs up": {serve(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }), time.Minute, ""},
		"another program":       {serve(http.NotFound), time.Minute, ""},
	} {
		health, got := askHealth(t.Context(), dialtest.New(t), c.address, c.timeout)
		if health != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %v and %q, want no health and %q", name, health, got, c.want)
		}
	}
}
