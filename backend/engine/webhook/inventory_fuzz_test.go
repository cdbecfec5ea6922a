package webhook

// This test is inside the package because it reads responses without a call.

import (
	"strings"
	"testing"
)

// FuzzInventory checks that whatever a service returns, the next request begins with a later name, and no names of other
// clusters are reported.
func FuzzInventory(f *testing.F) {
	for _, s := range []string{
		``, `{}`, `{"items":[]}`, `{"items":[{"external_name":"lh-c1-a"},{"external_name":"lh-c1-b"}],"more":true}`,
		`{"items":[{"external_name":"lh-c10-a","created":"2027-01-15T09:00:00Z"}]}`, `{"items":[{}],"more":true}`,
		`{"items":[],"more":true}`, `{"items":[{"external_name":"b"},{"external_name":"a"}]}`, `{"items":null,"more":null}`,
		`{"items":[{"external_name":"\u2028"}]}`,
	} {
		f.Add([]byte(s), "")
		f.Add([]byte(s), "lh-c1-a")
	}

	f.Fuzz(func(t *testing.T, body []byte, after string) {
		a := &response{body: body}
		p, err := a.page(inventoryQuery{Mark: "lh-c1", After: after})
		if err != nil {
			if p != nil {
				t.Fatalf("%q: a page beside the error %v", body, err)
			}
			return
		}

		if p.last < after {
			t.Errorf("%q: the page ends at %q, before its start %q", body, p.last, after)
		}
		if p.more && p.last == after {
			t.Errorf("%q: the page has more, but does not get beyond %q", body, after)
		}
		for _, item := range p.items {
			if !strings.HasPrefix(item.ExternalName, "lh-c1-") {
				t.Errorf("%q: reports %q, which lacks the mark", body, item.ExternalName)
			}
			if item.ExternalName <= after || item.ExternalName > p.last {
				t.Errorf("%q: reports %q on a page from %q to %q", body, item.ExternalName, after, p.last)
			}
			after = item.ExternalName
		}
	})
}
