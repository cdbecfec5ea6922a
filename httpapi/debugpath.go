package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/httpapi/route"
)

// debugPath is where Go programs usually serve their profiles.
const debugPath = "/debug/pprof"

// withDebug returns a handler that also serves the profiles at debugPath. It rewrites the path to that of the API, so the same permissions
// apply.
func withDebug(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, ok := strings.CutPrefix(r.URL.Path, debugPath)
		if !ok || (name != "" && name[0] != '/') {
			api.ServeHTTP(w, r)
			return
		}

		same := *r
		same.URL = &url.URL{Path: route.APIPrefix + route.PprofPath + strings.TrimSuffix(name, "/"), RawQuery: r.URL.RawQuery}
		api.ServeHTTP(w, &same)
	})
}
