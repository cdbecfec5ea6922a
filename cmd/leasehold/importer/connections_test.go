package importer

import (
	"net/url"
	"strings"
	"testing"
)

func TestAccountsInSettings(t *testing.T) {
	const account = "user={{username}} password={{password}}"
	for written, want := range map[string][3]string{
		"host=db " + account:                             {"host=db " + account},
		"host=db user=boss password=s3cret port=1":       {"host=db " + account + " port=1", "boss", "s3cret"},
		`host=db user = boss password='a \'b\' user=c'`:  {"host=db " + account, "boss", "a 'b' user=c"},
		"host=db user=boss password=a?b#c sslmode=allow": {"host=db " + account + " sslmode=allow", "boss", "a?b#c"},
		"host=::1 user=boss password=50%25":              {"host=::1 " + account, "boss", "50%25"},
		"host=/run/postgresql user=boss":                 {"host=/run/postgresql user=boss"},
		"{{username}}@tcp(db)/app":                       {"{{username}}@tcp(db)/app"},
		"postgres://db/app?user=boss&password=a%26b":     {"postgres://db/app?user={{username}}&password={{password}}", "boss", "a&b"},
	} {
		shown := written
		if u, err := url.Parse(written); err == nil {
			shown = u.Redacted()
		}

		v := values{"connection_details": map[string]any{"connection_url": shown}}
		decodeConnection(v)
		flattenConnection(v)
		if got := [3]string{v.text("connection_url"), v.text("username"), v.text("password")}; got != want {
			t.Errorf("%s: got %q, want %q", shown, got, want)
		}
	}
}

func TestMessagesLosePasswordsOfConnectionStrings(t *testing.T) {
	for _, message := range []string{"lookup db%20password=s3cret%20port=1: no such host", "sslpassword='a s3cret'", "password%3Ds3cret"} {
		if got := scrub(message, nil); strings.Contains(got, "s3cret") {
			t.Errorf("%s: got %q", message, got)
		}
	}
}

func TestAConnectionKeepsItsModeOfTLS(t *testing.T) {
	for _, c := range []struct {
		details values
		want    any
	}{
		{values{"connection_url": "postgresql://db/app"}, false},
		{values{"connection_url": "postgresql://db/app?sslmode=require"}, false},
		{values{"connection_url": "postgresql://db/app", "tls": true}, false},
		{values{"connection_url": "a@tcp(db)/"}, false},
		{values{"host": "cache"}, false},
		{values{"host": "cache", "tls": true}, true},
		{values{"connection_url": "postgresql://db/app?sslmode=verify-full"}, nil},
		{values{"connection_url": "a@tcp(db)/?tls=true"}, nil},
		{values{"connection_url": "a@tcp(db)/", "tls_ca": "certificate"}, nil},
		{values{"connection_url": "a@tcp(db)/", "tls_by_default": true}, nil},
	} {
		v := values{"connection_details": map[string]any(c.details)}
		decodeConnection(v)
		flattenConnection(v)
		if v["tls"] != c.want {
			t.Errorf("%v: got tls=%v, want %v", c.details, v["tls"], c.want)
		}
	}
}

func TestAnOverwriteDoesNotTurnTLSOff(t *testing.T) {
	for _, here := range []values{{"tls": true}, {"tls": false}, {}} {
		want := values{"tls": false}
		keepTLSOfNewServer(want, here)
		if want["tls"] != here["tls"] {
			t.Errorf("with %v here, got %v", here, want)
		}
	}
}
