package main

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
)

func TestCommandsThatNeedLinuxSaySo(t *testing.T) {
	defer func(real string) { system = real }(system)
	for _, test := range []struct {
		system, command string
		refused         bool
	}{
		{"darwin", "server -config=missing.hcl", true},
		{"windows", "server -config=missing.hcl", true},
		{"linux", "server -config=missing.hcl", false},
		{"darwin", "server -dev -config=missing.hcl", false},
		{"windows", "validate missing.hcl", false},
	} {
		system = test.system
		var out strings.Builder
		options := cliOptions()
		options.Stdout, options.Stderr = &out, &out

		code := cli.Run(t.Context(), strings.Fields(test.command), options)
		if code == 0 {
			t.Errorf("%s on %s: exit code = 0, want a failure: %q", test.command, test.system, &out)
		}
		if refused := strings.Contains(out.String(), "needs Linux"); refused != test.refused {
			t.Errorf("%s on %s: got %q, want it to ask for Linux: %t", test.command, test.system, &out, test.refused)
		}
	}
}
