package runcmd

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/client"
)

func TestVariablesWithoutAPrefix(t *testing.T) {
	got, err := environmentOf(&client.Secret{Data: map[string]any{"note": "hello"}}, &runFlags{prefix: "none"})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(got, "NOTE=hello") {
		t.Error("got no NOTE=hello")
	}
}
