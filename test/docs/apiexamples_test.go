package docs

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

// The routes come from the OpenAPI document, which is generated, so a new call on leases needs an example too.
func TestEveryCallOnLeasesHasARequestAndAResponse(t *testing.T) {
	var api struct{ Paths map[string]any }
	if err := json.Unmarshal([]byte(read(t, "docs/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}

	var requests strings.Builder
	for _, d := range documents(t) {
		for _, b := range d.allBlocks(t) {
			if strings.HasPrefix(d.name, "docs/reference/") && b.output != "" {
				requests.WriteString(b.text)
			}
		}
	}

	calls := 0
	for path := range api.Paths {
		if !strings.HasPrefix(path, "/sys/leases") {
			continue
		}
		calls++

		// A path with a parameter needs a value for it, and any other must end where the example's does.
		fixed, _, hasParameter := strings.Cut(path[1:], "{")
		end := `[ ?]`
		if hasParameter {
			end = `(\$|demo|hooks)`
		}
		if !regexp.MustCompile(regexp.QuoteMeta(fixed) + end).MatchString(requests.String()) {
			t.Errorf("the reference has no example of %s with its output", path)
		}
	}
	if calls < 20 {
		t.Errorf("got %d calls on leases, want at least 20", calls)
	}
}
