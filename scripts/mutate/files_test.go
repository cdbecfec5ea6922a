package main

import (
	"slices"
	"testing"
)

func TestATargetWithDotsCoversThePackagesBelow(t *testing.T) {
	const (
		ofPipeline = "../../httpapi/pipeline_authorize.go"
		ofHandlers = "../../httpapi/leaseapi/viewer.go"
	)

	for target, want := range map[string][]string{
		"../../httpapi/...": {ofHandlers, ofPipeline},
		"../../httpapi":     {ofPipeline},
		ofHandlers:          {ofHandlers},
		"../../nowhere/...": nil,
	} {
		got := slices.DeleteFunc(filesOf(target), func(path string) bool { return path != ofPipeline && path != ofHandlers })
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", target, got, want)
		}
	}
}
