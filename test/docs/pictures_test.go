package docs

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// shownPicture matches a picture in Markdown or HTML, unless its address has a scheme.
	shownPicture = regexp.MustCompile(`(?:!\[[^\]]*\]\(|\bsrc(?:set)?=")([^\s:")]+)[")]`)
	pictureFile  = regexp.MustCompile(`\.(png|jpe?g|gif|svg|webp)$`)
)

// TestPictures: a page shows each picture of the manual, and each picture that a page shows exists.
func TestPictures(t *testing.T) {
	shownBy := make(map[string]string)
	for _, d := range documents(t) {
		for _, m := range shownPicture.FindAllStringSubmatch(d.text, -1) {
			shownBy[filepath.Join(filepath.Dir(d.name), m[1])] = d.name
		}
	}
	for _, file := range sourceFiles(t) {
		if strings.HasPrefix(file, "docs/") && pictureFile.MatchString(file) && shownBy[file] == "" {
			t.Errorf("no page shows %s", file)
		}
		delete(shownBy, file)
	}
	for file, page := range shownBy {
		t.Errorf("%s shows %s, which is not there", page, file)
	}
}
