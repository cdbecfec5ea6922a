package replica

import (
	"bytes"
	"crypto/rand"
	"strings"
	"testing"
)

func TestRandomTextIsFair(t *testing.T) {
	const n = 62 * 2000
	text, err := (&Replica{Rand: rand.Reader}).RandomText(n)
	if err != nil || len(text) != n {
		t.Fatalf("got %d characters, %v; want %d", len(text), err, n)
	}
	for _, c := range base62 {
		if got := strings.Count(text, string(c)); got < 1700 || got > 2300 { // more than six sigma
			t.Errorf("%q occurs %d times in %d, want about 2000", c, got, n)
		}
	}
	if _, err := (&Replica{Rand: bytes.NewReader(nil)}).RandomText(10); err == nil {
		t.Error("got text without randomness")
	}
}
