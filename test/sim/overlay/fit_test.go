//go:build !go1.28

package main

import (
	"path/filepath"
	"testing"
)

// With a later Go, an overlay that does not fit yet is no reason for "make test" to fail. TestTheOverlayMakesAProgramRepeat does.
func TestTheEditsFitTheSupportedVersionsOfGo(t *testing.T) {
	env, err := readGoEnv()
	if err != nil {
		t.Fatal(err)
	}
	if err := (overlay{}).apply(filepath.Join(env.GOROOT, "src"), standardEdits(env.GOVERSION)); err != nil {
		t.Error(err)
	}
}
