package clusterapi

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	runtimepprof "runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxProfile is the maximum duration of a profile, in seconds: the response must be complete within the server's time limit for writing.
const maxProfile = 50

// These profiles record over a period of time. The runtime does not list them.
const (
	profileCPU   = "profile"
	profileTrace = "trace"
)

// profileBlock is the profile of waits. Sampling them reads the clock at every wait of every goroutine, so it is on only while such a
// profile is taken. One sample is then taken for each blockRate of waiting.
const (
	profileBlock = "block"
	blockRate    = time.Millisecond
)

var errPprofOff = &lease.Error{Code: lease.NotFound,
	Message: "profiles are off on this node: set enable_pprof = true in its configuration and restart it"}

// profileNames returns the available profiles. The command line of the process is not included, because it may contain secrets.
func profileNames() []string {
	names := []string{profileCPU, profileTrace}
	for _, p := range runtimepprof.Profiles() {
		names = append(names, p.Name())
	}
	slices.Sort(names)
	return names
}

// profileHandlers serve profiles of this node's process.
type profileHandlers struct {
	enabled bool       // see Config.Pprof
	taking  sync.Mutex // held while a profile is taken that slows the process
}

var profileFields = field.NewTable(param.InPath("name", "The name of the profile."),
	param.Number("seconds", "The duration of the profile."),
	param.Number("debug", "1 or 2 for a text format."))

// listProfiles serves sys/pprof.
func (h *profileHandlers) listProfiles(c route.Call) (route.Response, error) {
	if !h.enabled {
		return route.Response{}, errPprofOff
	}

	data := c.Reader().Page(profileNames())
	if err := c.Reader().Err(); err != nil {
		return route.Response{}, err
	}
	return route.Response{Data: data}, nil
}

// profile serves sys/pprof/:name. A CPU profile, a trace and the sampling of waits slow the process, so only one of them can run at a time.
func (h *profileHandlers) profile(c route.Call) (route.Response, error) {
	if !h.enabled {
		return route.Response{}, errPprofOff
	}
	if !slices.Contains(profileNames(), c.Captured()) {
		return route.Response{}, lease.Errorf(lease.NotFound, "there is no profile %q: the profiles are %s",
			c.Captured(), strings.Join(profileNames(), ", "))
	}

	// The handlers of net/http/pprof read these parameters from the query themselves. They are only checked here.
	in := c.Reader()
	seconds, debug := in.Int("seconds", 0), in.Int("debug", 0)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if seconds < 0 || seconds > maxProfile {
		return route.Response{}, lease.Errorf(lease.Invalid,
			"seconds: %d is out of range: use 1 to %d, and take several profiles of a longer time", seconds, maxProfile)
	}

	take := pprof.Handler(c.Captured()).ServeHTTP
	switch c.Captured() {
	case profileCPU:
		take = pprof.Profile
	case profileTrace:
		take = pprof.Trace
	default:
		if seconds > 0 && debug > 0 {
			return route.Response{}, lease.Errorf(lease.Invalid,
				"seconds and debug: a delta profile has no text format: leave one of them out")
		}
	}

	samplesWaits := c.Captured() == profileBlock && seconds > 0
	if c.Captured() == profileCPU || c.Captured() == profileTrace || samplesWaits {
		if !h.taking.TryLock() {
			return route.Response{}, lease.Errorf(lease.Limited, "another profile of this node is being taken: try again when it is done")
		}
		// The lock is released at the end of the call and not of the stream, because a response that cannot be audited never starts one.
		c.AtEnd(h.taking.Unlock)
	}

	return route.Response{Stream: func(w http.ResponseWriter) error {
		if samplesWaits {
			runtime.SetBlockProfileRate(int(blockRate))
			defer runtime.SetBlockProfileRate(0)
		}

		take(w, c.Request())
		return nil
	}}, nil
}
