package backend_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
)

func TestScrubRemovesQueries(t *testing.T) {
	for text, want := range map[string]string{
		`Get "http://127.0.0.1/creds?token=s3cret&a=b": EOF`: `Get "http://127.0.0.1/creds": EOF`,
		`404: <p>no handler for /hook?key=s3cret</p>`:        `404: <p>no handler for /hook</p>`,
		`call https://hooks.test?key=s3cret failed`:          `call https://hooks.test failed`,
		`syntax error near "a=? AND ?=b"; is /tmp full?`:     `syntax error near "a=? AND ?=b"; is /tmp full?`,
	} {
		if got := backend.Scrub(text, nil); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestScrubFindsAnEscapedSecret(t *testing.T) {
	for _, quoted := range []string{`a"b\c<d`, `a\"b\\c<d`, `a\"b\\c\u003cd`} {
		if got := backend.Scrub("bad "+quoted+".", []string{`a"b\c<d`}); got != "bad [redacted]." {
			t.Errorf("got %q", got)
		}
	}
}
