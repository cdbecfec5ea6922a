package core_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/builtin"
)

// The core learns everything about a kind of database from its dialect, so that a new kind changes nothing here.
func TestTheCoreNamesNoKindOfServer(t *testing.T) {
	// Released versions read the options of all dialects under this key.
	const storedKey = `json:"redis,omitempty"`

	var words []string
	for _, kind := range builtin.Kinds {
		words = append(words, strings.ToLower(kind.Product))
		words = append(words, kind.Schemes...)
		for _, plugin := range kind.Plugins {
			words = append(words, strings.TrimSuffix(plugin, "-database-plugin"))
		}
	}

	files, err := filepath.Glob("*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("got the files %q and the error %v", files, err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}

		text := strings.ToLower(strings.ReplaceAll(string(source), storedKey, ""))
		for _, word := range words {
			if strings.Contains(text, word) {
				t.Errorf("%s names %s: ask the dialect, with a new method of the contract if need be", name, word)
			}
		}
	}
}
