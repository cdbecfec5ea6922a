package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/leasehold/leasehold/httpapi/cork"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/httpapi/ui"
)

// echo routes the top level of both ports. The paths below /v1 have their own table (router.go), and any other path gets the API's 404.
//
// All routes are added with RouteNotFound, which is the only kind that takes every method. The API has methods that echo does not know,
// such as LIST, and each handler refuses a wrong method in the API's format.

// debugPath is where Go programs usually serve their profiles.
const debugPath = "/debug/pprof"

// bufferedBody is the size below which net/http's HTTP/2 server sends no part of a response before the handler returns, in bytes.
const bufferedBody = 4 << 10

// clientRoutes returns the handler for the connections of clients.
func (s *Server) clientRoutes(cfg *Config) http.Handler {
	e := echo.New()
	add := func(path string, h http.Handler) {
		e.RouteNotFound(path, s.closeIfDue(joinWrites(echo.WrapHandler(h))))
	}

	api := cfg.ProxyCertificate.before(s.api(false))
	add("/*", api)

	if cfg.Pprof {
		add(debugPath, asProfileRoute(api))
		add(debugPath+"/*", asProfileRoute(api))
	}

	if cfg.UI {
		add("/", http.HandlerFunc(ui.Redirect))
		add("/ui", http.HandlerFunc(ui.Redirect))
		add("/ui/*", http.HandlerFunc(ui.Serve))
	}
	return e
}

// peerRoutes returns the handler for the connections of other nodes.
func (s *Server) peerRoutes() http.Handler {
	e := echo.New()
	e.RouteNotFound("/*", joinWrites(echo.WrapHandler(s.api(true))))
	e.POST(exchangePath, echo.WrapHandler(http.HandlerFunc(s.pipeline.limits.serveExchange)))
	return e
}

// api returns the handler that passes requests to the pipeline. peer means that they come from other nodes.
func (s *Server) api(peer bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 {
			growStack()
		}
		s.pipeline.serve(w, r, peer)
	})
}

// closeIfDue is the middleware that ends a client's connection after a response, if the node has too many or sheds them.
func (s *Server) closeIfDue(next echo.HandlerFunc) echo.HandlerFunc {
	return func(ec echo.Context) error {
		w, r := ec.Response(), ec.Request()

		// Whether a client should connect again depends on the status, so it is decided just before the header is written.
		w.Before(func() {
			if s.conns.answer(r, w.Status) || s.sheds(w.Status) {
				w.Header()["Connection"] = valueClose
			}
		})
		return next(ec)
	}
}

// joinWrites is the middleware that lets responses over HTTP/2 share writes: see package cork.
func joinWrites(next echo.HandlerFunc) echo.HandlerFunc {
	return func(ec echo.Context) error {
		w, r := ec.Response(), ec.Request()
		if r.ProtoMajor != 2 {
			return next(ec)
		}
		conn := cork.Of(r.Context())
		if conn == nil {
			return next(ec)
		}

		conn.Begin()
		defer conn.End()
		err := next(ec)

		// Nothing of such a response has been sent when its handler returns, so its header can wait for its body.
		isBuffered := w.Size > 0 && w.Size < bufferedBody
		if r.Method != http.MethodHead && isBuffered {
			conn.Next()
		}
		return err
	}
}

// asProfileRoute rewrites a path below debugPath to that of the API, so that the same permissions apply.
func asProfileRoute(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, debugPath), "/")

		same := *r
		same.URL = &url.URL{Path: route.APIPrefix + route.PprofPath + name, RawQuery: r.URL.RawQuery}
		api.ServeHTTP(w, &same)
	})
}
