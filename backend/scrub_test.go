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
	secrets := []string{"old", "old-and-new", `a"b\c`, "x/y+z=", "ä🔑"}
	for text, want := range map[string]string{
		`bad old-and-new.`:            "bad [redacted].",
		`a"b\c, a\"b\\c, a\\\"b\\\\c`: "[redacted], [redacted], [redacted]",
		`x\/y\u002Bz\u003d`:           "[redacted]",
		`\u00e4\ud83d\udd11`:          "[redacted]",
		`old in C:\new\table`:         `[redacted] in C:\new\table`,
	} {
		if got := backend.Scrub(text, secrets); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
