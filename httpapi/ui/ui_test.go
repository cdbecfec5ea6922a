package ui_test

import (
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/httpapi/ui"
)

// fetch requests a file; header contains pairs of names and values.
func fetch(h http.Handler, method, path string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// eachFile calls each for every file of the page.
func eachFile(t *testing.T, each func(name, text string)) {
	t.Helper()
	n := 0
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasSuffix(path, ".go") {
			return err
		}
		text, err := os.ReadFile(path)
		n++
		each(filepath.ToSlash(path), string(text))
		return err
	})
	if err != nil {
		t.Fatalf("read the files of the page: %v", err)
	}
	if n < 10 {
		t.Fatalf("found %d files of the page, want 10 or more", n)
	}
}

func TestFiles(t *testing.T) {
	h := http.HandlerFunc(ui.Serve)
	eachFile(t, func(name, text string) {
		w := fetch(h, "GET", "/ui/"+name)
		if name == "index.html" || name == "js/main.js" { // bundled files differ: TestVersions and TestOneScript check them
			text = w.Body.String()
		}
		if w.Code != 200 {
			t.Errorf("%s: status = %d, want 200", name, w.Code)
		} else if w.Body.String() != text {
			t.Errorf("%s: got %d bytes, want the %d of the file", name, w.Body.Len(), len(text))
		}

		for header, want := range map[string]string{
			"Content-Security-Policy": "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
			"X-Content-Type-Options":  "nosniff", "Referrer-Policy": "no-referrer", "Cache-Control": "no-cache",
		} {
			if got := w.Header().Get(header); got != want {
				t.Errorf("%s: %s is %q, want %q", name, header, got, want)
			}
		}

		tag := w.Header().Get("Etag")
		again := fetch(h, "GET", "/ui/"+name, "If-None-Match", `"other", `+tag)
		switch {
		case tag == "":
			t.Errorf("%s has no Etag", name)
		case again.Code != 304:
			t.Errorf("%s asked again with %s: status = %d, want 304", name, tag, again.Code)
		case again.Body.Len() != 0:
			t.Errorf("%s asked again with %s: got %d bytes, want none", name, tag, again.Body.Len())
		}
		if other := fetch(h, "GET", "/ui/"+name, "If-None-Match", `"other"`); other.Code != 200 {
			t.Errorf("%s asked with another tag: %d, want 200", name, other.Code)
		}

		packed := fetch(h, "GET", "/ui/"+name, "Accept-Encoding", "br;q=1.0, gzip;q=0.8")
		r, err := gzip.NewReader(packed.Body)
		if err != nil {
			t.Fatalf("%s is not packed: %v", name, err)
		}
		if plain, err := io.ReadAll(r); err != nil || string(plain) != text {
			t.Errorf("%s unpacked: %d bytes, %v, want %d", name, len(plain), err, len(text))
		}
	})

	switch w := fetch(h, "GET", "/ui/"); {
	case w.Code != 200:
		t.Errorf("/ui/: status = %d, want 200", w.Code)
	case !strings.Contains(w.Body.String(), "<!doctype html>"):
		t.Errorf("/ui/: got %.80q, want an HTML document", w.Body.String())
	case w.Header().Get("Content-Type") != "text/html; charset=utf-8":
		t.Errorf("/ui/: content type = %q, want HTML in UTF-8", w.Header().Get("Content-Type"))
	}

	if w := fetch(h, "GET", "/ui/", "Accept-Encoding", "gzip;q=0"); w.Header().Get("Content-Encoding") != "" {
		t.Error("/ui/ is packed for a client that refuses it")
	}
	if w := fetch(h, "HEAD", "/ui/"); w.Code != 200 {
		t.Errorf("HEAD /ui/: status = %d, want 200", w.Code)
	} else if w.Body.Len() != 0 {
		t.Errorf("HEAD /ui/: got %d bytes, want none", w.Body.Len())
	}
}

// TestVersions checks that all files are in a folder named after their content and that browsers cache them without asking.
// A node of another version returns its own files, which must not be cached.
func TestVersions(t *testing.T) {
	h := http.HandlerFunc(ui.Serve)
	index := fetch(h, "GET", "/ui/")
	if got := index.Header().Get("Cache-Control"); got != "no-cache" {
		t.Errorf("the index has Cache-Control %q, want no-cache", got)
	}

	found := regexp.MustCompile(`(?:href|src)="([0-9a-f]{16})/([^"]+)"`).FindAllStringSubmatch(index.Body.String(), -1)
	if len(found) < 4 {
		t.Fatalf("the index names %d files of a version:\n%s", len(found), index.Body)
	}
	version := found[0][1]

	for _, m := range found {
		w := fetch(h, "GET", "/ui/"+m[1]+"/"+m[2])
		switch got := w.Header().Get("Cache-Control"); {
		case w.Code != 200:
			t.Errorf("%s: status = %d, want 200", m[2], w.Code)
		case m[1] != version:
			t.Errorf("%s: version = %s, want %s", m[2], m[1], version)
		case got != "public, max-age=31536000, immutable":
			t.Errorf("%s: Cache-Control = %q, want it public and immutable for a year", m[2], got)
		}

		other := fetch(h, "GET", "/ui/0123456789abcdef/"+m[2])
		switch got := other.Header().Get("Cache-Control"); {
		case other.Code != 200:
			t.Errorf("%s of another version: status = %d, want 200", m[2], other.Code)
		case got != "no-store":
			t.Errorf("%s of another version: Cache-Control = %q, want no-store", m[2], got)
		case other.Body.String() != w.Body.String():
			t.Errorf("%s of another version: got %d bytes, want the same %d", m[2], other.Body.Len(), w.Body.Len())
		}
	}

	for _, path := range []string{
		version + "/index.html", version + "/", version, version + "/none.js", version + "/" + version + "/style.css",
	} {
		if w := fetch(h, "GET", "/ui/"+path); w.Code != 404 {
			t.Errorf("/ui/%s: %d, want 404", path, w.Code)
		}
	}
}

// TestOneScript checks that a first visit loads only one script, which contains every module and imports none.
func TestOneScript(t *testing.T) {
	script := "\n" + fetch(http.HandlerFunc(ui.Serve), "GET", "/ui/js/main.js").Body.String()
	eachFile(t, func(name, _ string) {
		if n := strings.Count(script, "\n// "+name+"\n"); strings.HasPrefix(name, "js/") && n != 1 {
			t.Errorf("%s is %d times in the script, want once", name, n)
		}
	})
	if found := regexp.MustCompile(`(?m)^(import|export)\b.*`).FindString(script); found != "" {
		t.Errorf("the script has %q", found)
	}
}

// TestNeedsNobody checks that the page only uses this node, and contains nothing that its content policy forbids.
func TestNeedsNobody(t *testing.T) {
	forbidden := regexp.MustCompile(
		`(?i)https?://|//cdn|<style|\sstyle="|\son[a-z]+="|<script>|innerHTML|outerHTML|insertAdjacentHTML|document\.write|eval\(|new Function|@import|localStorage\.setItem\([^)]*token`)
	own := strings.NewReplacer("http://www.w3.org/2000/svg", "") // a name that is never requested
	eachFile(t, func(name, text string) {
		for i, line := range strings.Split(own.Replace(text), "\n") {
			if found := forbidden.FindString(line); found != "" {
				t.Errorf("%s:%d has %q: %s", name, i+1, found, strings.TrimSpace(line))
			}
		}
	})
	text, err := os.ReadFile("index.html")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?:href|src)="([^"]+)"`).FindAllStringSubmatch(string(text), -1) {
		if _, err := os.Stat(filepath.FromSlash(m[1])); err != nil {
			t.Errorf("index.html names %s, which is not there", m[1])
		}
	}
}
