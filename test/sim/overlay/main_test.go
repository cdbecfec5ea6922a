package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAnEditMustFitExactlyOnce(t *testing.T) {
	root := t.TempDir()
	path := filepath.Join(root, "a.go")
	if err := os.WriteFile(path, []byte("one two two"), 0o644); err != nil {
		t.Fatal(err)
	}
	files := overlay{}
	err := files.apply(root, []edit{before("a.go", "one", "<"), after("a.go", "one", ">")})
	if got, want := files[path], "<one> two two"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	for _, e := range []edit{{"a.go", "two", ""}, {"a.go", "three", ""}, {"b.go", "one", ""}} {
		if err := (overlay{}).apply(root, []edit{e}); err == nil {
			t.Errorf("%+v was applied, want an error", e)
		}
	}
}

// A change of the module that breaks an edit would otherwise end the replay of seeds without a failing test.
func TestTheEditsFitTheModule(t *testing.T) {
	if err := (overlay{}).apply("../../..", moduleEdits); err != nil {
		t.Error(err)
	}
}
