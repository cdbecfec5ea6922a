// Package ui is the web interface: HTML, stylesheets and JavaScript modules, served from the binary. It gets all its data from the API,
// with the user's token.
package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/internal/lazy"
)

// prefix is the path of the web interface.
const prefix = "/ui/"

// hintOfAPIPath is the hint for a client of the API that was given the address of the web interface.
const hintOfAPIPath = "leave /ui out of the address: it is for browsers, and /v1/ comes directly after the host and port"

// sources are the page's files. They are served unchanged, except for indexFile and mainModule.
//
//go:embed *.html *.svg *.css *.js js
var sources embed.FS

// contentPolicy allows the page to load only files of this binary, to run no other scripts, and forbids framing.
const contentPolicy = "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'"

// contentTypes has the Content-Type of all files, by extension, so that the host's own table has no effect.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// indexFile is the first file that a browser requests. It refers to the others in a folder that is named after a hash of
// their content. So these never change, and a browser can cache them without asking again.
const indexFile = "index.html"

// mainModule is the module that index.html loads. It is served together with everything that it imports.
const mainModule = "js/main.js"

// site contains the files in the form in which they are sent.
type site struct {
	version string           // the name of the folder in which indexFile refers to the other files
	files   map[string]*file // the files, by their path in sources
}

// file is a file that is ready to be sent, with and without compression.
type file struct {
	contentType, etag string
	plain, gzipped    []byte
}

// loadOnce prepares the files on first use. Embedded files cannot be missing, so an error is a bug in the build.
var loadOnce = sync.OnceValue(func() site {
	s, err := load()
	if err != nil {
		panic("the page's files: " + err.Error())
	}
	return s
})

// load prepares all files: it bundles the modules, derives the version from the content, and puts the version into indexFile's references.
func load() (site, error) {
	// WalkDir visits the files in the order of their names, so all nodes of one build compute the same hash.
	texts, sum := make(map[string][]byte), sha256.New()
	err := fs.WalkDir(sources, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := sources.ReadFile(name)
		texts[name] = text
		fmt.Fprintf(sum, "%s %d\n%s", name, len(text), text)
		return err
	})
	if err != nil {
		return site{}, err
	}

	if texts[mainModule], err = bundle(texts, mainModule); err != nil {
		return site{}, err
	}

	// The bundle is hashed too, because the way of bundling may change while the sources stay the same.
	sum.Write(texts[mainModule])

	s := site{version: hex.EncodeToString(sum.Sum(nil)[:8]), files: make(map[string]*file)}
	texts[indexFile] = reference().ReplaceAll(texts[indexFile], []byte(`$1="`+s.version+`/$2"`))

	for name, text := range texts {
		if s.files[name], err = newFile(name, text); err != nil {
			return site{}, err
		}
	}
	return s, nil
}

var (
	reference     = lazy.Regexp(`\b(href|src)="([^"]+)"`) // matches a reference to a file in HTML
	versionFolder = lazy.Regexp(`^[0-9a-f]{16}$`)         // matches the version of any build
)

// find returns the file of a path below /ui/, nil if there is none, and its Cache-Control header.
func find(name string) (f *file, cacheControl string) {
	s := loadOnce()
	if name == "" {
		name = indexFile
	}

	folder, rest, _ := strings.Cut(name, "/")
	switch {
	// Outside of a version's folder the content can change. The browser may cache it, but must check it at each use.
	case !versionFolder().MatchString(folder):
		return s.files[name], "no-cache"

	// The references in indexFile are relative, and would not work from inside the folder.
	case rest == indexFile:
		return nil, ""

	// A file of this version never changes, so the browser may keep it for a year.
	case folder == s.version:
		return s.files[rest], "public, max-age=31536000, immutable"

	// During an upgrade a load balancer may send requests of another version's page to this node. It returns its own file, which must not
	// be cached under the other version's name.
	default:
		return s.files[rest], "no-store"
	}
}

// newFile returns a file with its type, its ETag and its compressed form.
func newFile(name string, plain []byte) (*file, error) {
	f := &file{contentType: contentTypes[path.Ext(name)], plain: plain}
	if f.contentType == "" {
		return nil, fmt.Errorf("%s is of no known type", name)
	}

	sum := sha256.Sum256(plain)
	f.etag = `"` + hex.EncodeToString(sum[:12]) + `"`

	var gzipped bytes.Buffer
	w := gzip.NewWriter(&gzipped)
	if _, err := w.Write(plain); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	f.gzipped = gzipped.Bytes()
	return f, nil
}

// Serve serves the paths below /ui/. The files contain no data, so they need no authentication; the page gets its data from the API with a
// token.
func Serve(w http.ResponseWriter, r *http.Request) {
	at := r.URL.Path
	if strings.HasPrefix(at, returnPrefix) && strings.HasSuffix(at, returnSuffix) {
		returnToPage(w, r)
		return
	}
	serveFile(w, r, strings.TrimPrefix(at, prefix))
}

// Redirect sends a browser to the web interface.
func Redirect(w http.ResponseWriter, r *http.Request) {
	if !allowMethod(w, r) {
		return
	}

	setHeaders(w.Header())
	w.Header().Set("Cache-Control", "no-store")
	http.Redirect(w, r, prefix, http.StatusTemporaryRedirect)
}

// allowMethod reports whether the method is GET or HEAD. If not, it responds with 405.
func allowMethod(w http.ResponseWriter, r *http.Request) bool {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return true
	}

	h := w.Header()
	setHeaders(h)
	h["Allow"] = []string{"GET, HEAD"}
	h.Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusMethodNotAllowed)
	writeError(w, "the web UI is read-only: the API is below /v1/")
	return false
}

// writeError writes the body of an error, with the hint that the headers have.
func writeError(w http.ResponseWriter, message string) {
	_, _ = w.Write(jsoncodec.AppendErrorsWithHint(nil, []string{message}, w.Header().Get(client.HintHeader)))
}

// setHeaders sets the security headers that all responses of the web interface have. Strict-Transport-Security is the same as for the API.
func setHeaders(h http.Header) {
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Strict-Transport-Security", "max-age=31536000; includeSubDomains")
}

// serveFile sends the file of a path below /ui/, or 304 if the client has it already.
func serveFile(w http.ResponseWriter, r *http.Request, name string) {
	// No file has such a path, so one of the errors below follows.
	if strings.Contains(r.URL.Path, "/v1/") {
		w.Header().Set(client.HintHeader, hintOfAPIPath)
	}

	if !allowMethod(w, r) {
		return
	}

	h := w.Header()
	setHeaders(h)

	f, cacheControl := find(name)
	if f == nil {
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusNotFound)
		writeError(w, "no such file: the web UI is at "+prefix)
		return
	}

	h.Set("Content-Type", f.contentType)
	h.Set("Cache-Control", cacheControl)
	h.Set("Vary", "Accept-Encoding")

	body := f.plain
	if acceptsGzip(r) {
		body = f.gzipped
		h.Set("Content-Encoding", "gzip")
	}

	// The ETag is weak because it identifies the content regardless of the compression.
	etag := "W/" + f.etag
	h.Set("ETag", etag)
	if matchesETag(r.Header.Get("If-None-Match"), etag) {
		h.Del("Content-Encoding")
		w.WriteHeader(http.StatusNotModified)
		return
	}

	// An error of the write means that the client has disconnected, so there is nobody to tell.
	h.Set("Content-Length", fmt.Sprint(len(body)))
	if r.Method == http.MethodGet {
		_, _ = w.Write(body)
	}
}

// acceptsGzip reports whether the client accepts gzip.
func acceptsGzip(r *http.Request) bool {
	return slices.ContainsFunc(strings.Split(r.Header.Get("Accept-Encoding"), ","), func(part string) bool {
		// An encoding has parameters like a media type, so with a dummy prefix the parser for those can read it. q=0 refuses it.
		name, params, err := mime.ParseMediaType("x/" + strings.TrimSpace(part))
		return err == nil && name == "x/gzip" && params["q"] != "0"
	})
}

// matchesETag reports whether the value of If-None-Match names etag, or is "*". It does not tell weak tags from strong ones.
func matchesETag(header, etag string) bool {
	return slices.ContainsFunc(strings.Split(header, ","), func(part string) bool {
		part = strings.TrimSpace(part)
		return part == "*" || strings.TrimPrefix(part, "W/") == strings.TrimPrefix(etag, "W/")
	})
}
