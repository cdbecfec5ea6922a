package runcmd

import (
	"strings"
	"testing"
)

func TestOnlyARunIsSparedFromSIGKILL(t *testing.T) {
	for line, want := range map[string]bool{
		"leasehold run -path=a -- ./server":                       true,
		"/usr/bin/leasehold -address=https://a run -path=a -- sh": true,
		"leasehold lock locks/a -- leasehold run -path=a -- sh":   false,
		"leasehold run -path=a -file=b=@c":                        true,
		"leasehold server -dev":                                   false,
		"npm run start -- --port=80":                              false,
		"timeout 60 leasehold run -path=a -- ./server":            false,
		"": false,
	} {
		if got := isRun(strings.Fields(line)); got != want {
			t.Errorf("%q: got %t, want %t", line, got, want)
		}
	}
}
