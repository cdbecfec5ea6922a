package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The server, package client and the page have the same error codes.
func TestErrorCodesAgree(t *testing.T) {
	codes := func(text string, pattern *regexp.Regexp) (all []string) {
		for _, found := range pattern.FindAllStringSubmatch(text, -1) {
			all = append(all, found[1])
		}
		return slices.Sorted(slices.Values(all))
	}
	declared := regexp.MustCompile(`ErrorCode = "(\w+)"`)
	server := codes(read(t, "internal/lease/errorcode.go"), declared)
	if len(server) == 0 {
		t.Fatal("no codes were found")
	}
	if got := codes(read(t, "client/errorcode.go"), declared); !slices.Equal(got, server) {
		t.Errorf("package client has %v, want %v", got, server)
	}
	_, section, _ := strings.Cut(read(t, errorsPage), "## Error codes\n")
	section, _, _ = strings.Cut(section, "\n## ")
	if got := codes(section, errorRow); !slices.Equal(got, server) {
		t.Errorf("%s lists %v, want %v", errorsPage, got, server)
	}
}
