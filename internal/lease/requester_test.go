package lease

import "testing"

func TestParseNetwork(t *testing.T) {
	for text, want := range map[string]string{
		"10.1.2.3": "10.1.2.3/32", "10.1.2.3/16": "10.1.0.0/16", "::ffff:10.1.2.3": "10.1.2.3/32", "::ffff:10.1.0.0/112": "10.1.0.0/16",
		"fe80::1%eth0": "fe80::1/128", "2001:db8::/32": "2001:db8::/32",
	} {
		if got, err := ParseNetwork(text); err != nil || got.String() != want {
			t.Errorf("%s: got %s %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "ten", "10.1.2.3/33"} {
		if got, err := ParseNetwork(text); err == nil {
			t.Errorf("%q: got %s, want an error", text, got)
		}
	}
}
