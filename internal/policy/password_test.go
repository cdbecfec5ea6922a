package policy_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/leasehold/leasehold/internal/policy"
)

func charsetRule(chars string, least int) string {
	return fmt.Sprintf("rule \"charset\" {\n  charset = %q\n  min-chars = %d\n}\n", chars, least)
}

var passwordSpellings = []string{
	"length = 4\n" + charsetRule("ä", 3) + charsetRule("'", 1),
	"\ufefflength = \"4\"\r\nrule charset { charset = \"ää\" min-chars = \"3\" } # twice\r\nrule { charset { charset = \"'\", " +
		"min-chars = 1 } }",
	`{"length": 4, "rule": {"charset": [{"charset": "\u00e4", "min-chars": 3}, {"charset": "'", "min-chars": 1}]}}`,
	`{"rule": [{"charset": [{"charset": "ä", "min-chars": 3}]}, {"charset": {"charset": "'", "min-chars": 1}}], "length": 4}`,
}

func TestPasswordPolicyInEachSpelling(t *testing.T) {
	for _, text := range passwordSpellings {
		p, err := policy.ParsePassword(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		switch got, err := p.Draw(rand.NewChaCha8([32]byte{})); {
		case strings.Replace(got, "'", "", 1) != "äää":
			t.Errorf("%s: got %q, %v, want three ä and a '", text, got, err)
		case len(got) != 7:
			t.Errorf("%s: the password %q has %d bytes, want 7", text, got, len(got))
		case p.Alphabet() != "'ä":
			t.Errorf("%s: the alphabet = %q, want 'ä", text, p.Alphabet())
		}
		if _, err := p.Draw(iotest.ErrReader(iotest.ErrTimeout)); err == nil {
			t.Errorf("%s: got a password without randomness", text)
		}
	}
}

func TestPasswordPoliciesThatAreRefused(t *testing.T) {
	abc, tangled := charsetRule("abc", 0), "length = 100\n"
	for i := range 8 {
		tangled += charsetRule("abcdefghijklmnop"[i:i+8], 20)
	}

	for text, want := range map[string]string{
		abc:                          "between 4 and 100 characters",
		"length = 3\n" + abc:         "between 4 and 100 characters",
		"length = 101\n" + abc:       "between 4 and 100 characters",
		"length = 4.5\n" + abc:       "length: expected a number of characters",
		"length = 8":                 "no charset specified",
		"lenght = 8":                 `did you mean "length"`,
		"length = 8 length = 9":      "given twice",
		`length = 8 rule "words" {}`: `unknown rule "words"`,
		`length = 8 rule = 1`:        "not the number 1",
		`length = 8 rule "charset" { min_chars = 1 }`: `did you mean "min-chars"`,
		"length = 8\n" + charsetRule("", 0):           "line 2 has no characters",
		"length = 8\n" + charsetRule("a", -1):         "min-chars: expected a number",
		"length = 8\n" + charsetRule("a\n", 0):        "U+000A on line 3 is not printable",
		"length = 8\n" + charsetRule("a\ufffd", 0):    "save the policy as UTF-8",
		"length = 8\n" + charsetRule("a", 256):        "no password of 8 characters",
		"length = 8\n" + strings.Repeat(abc, 33):      "more than 32 rules",
		"length = 8\n" + strings.Repeat(abc, 400):     "at most 16384",
		tangled: "characters in common",
	} {
		if _, err := policy.ParsePassword(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: got %v, want %q", text, err, want)
		}
	}
}

// Drawing until a password fits would never meet these rules.
func TestTheNarrowestRulesAreMet(t *testing.T) {
	text := "length = 100\n" + charsetRule("abcdefghijklmnopqrstuvwxyz", 0)
	for c := 'A'; c < 'A'+31; c++ {
		text += charsetRule(string(c), 3)
	}
	p, err := policy.ParsePassword(text)
	if err != nil {
		t.Fatal(err)
	}

	got, err := p.Draw(rand.NewChaCha8([32]byte{}))
	if err != nil {
		t.Fatalf("draw: %v", err)
	}
	if len(got) != 100 {
		t.Fatalf("the password %q has %d characters, want 100", got, len(got))
	}
	for c := 'A'; c < 'A'+31; c++ {
		if strings.Count(got, string(c)) < 3 {
			t.Fatalf("got %q, want at least three of %c", got, c)
		}
	}
}

// For random rules whose sets overlap, all passwords are listed. The policy is refused exactly if there are none, and otherwise gives those
// and no others, equally often.
func TestPasswordsHaveTheSameChance(t *testing.T) {
	const length, each = 4, 25
	chars := []rune("a€😀b")
	refused := 0

	for seed := range byte(40) {
		source := rand.NewChaCha8([32]byte{seed})
		r := rand.New(source)
		text, alphabet, rules := fmt.Sprintf("length = %d\n", length), "", map[string]int{}
		for range 1 + r.IntN(4) {
			from := r.IntN(len(chars))
			set, least := string(chars[from:from+1+r.IntN(len(chars)-from)]), r.IntN(4)
			text, alphabet, rules[set] = text+charsetRule(set, least), alphabet+set, max(rules[set], least)
		}
		rules[alphabet] = length

		seen := passwordsThatMeet(rules, chars, length)
		p, err := policy.ParsePassword(text)
		if (err != nil) != (len(seen) == 0) {
			t.Fatalf("seed %d: got %v, and %d passwords meet\n%s", seed, err, len(seen), text)
		} else if err != nil {
			refused++
		}

		for range each * len(seen) {
			got, err := p.Draw(source)
			switch _, meets := seen[got]; {
			case !meets:
				t.Fatalf("seed %d: got %q, %v, which does not meet\n%s", seed, got, err, text)
			case err != nil:
				t.Fatalf("seed %d: got the error %v from\n%s", seed, err, text)
			}
			seen[got]++
		}

		var chiSquare float64
		for _, n := range seen {
			chiSquare += float64((n-each)*(n-each)) / each
		}
		if n := float64(len(seen)); chiSquare > n+5*math.Sqrt(2*n) {
			t.Errorf("seed %d: chi-square is %.0f for %.0f passwords of\n%s", seed, chiSquare, n, text)
		}
	}

	if refused == 0 || refused > 20 {
		t.Errorf("%d of the policies are impossible, want 1 to 20", refused)
	}
}

func passwordsThatMeet(rules map[string]int, chars []rune, length int) map[string]int {
	all := map[string]int{"": 0}
	for range length {
		longer := map[string]int{}
		for start := range all {
			for _, c := range chars {
				longer[start+string(c)] = 0
			}
		}
		all = longer
	}

	for password := range all {
		for set, least := range rules {
			for _, c := range password {
				if strings.ContainsRune(set, c) {
					least--
				}
			}
			if least > 0 {
				delete(all, password)
			}
		}
	}
	return all
}

// Whatever is accepted gives passwords of an allowed length from its alphabet.
func FuzzParsePassword(f *testing.F) {
	for _, text := range passwordSpellings {
		f.Add(text)
	}
	f.Add("length = 20\n" + charsetRule("abc${}", 7) + charsetRule(`c"\`, 15) + charsetRule("0 1", 0))

	f.Fuzz(func(t *testing.T, text string) {
		p, err := policy.ParsePassword(text)
		if err != nil {
			return
		}

		got, err := p.Draw(rand.NewChaCha8([32]byte{}))
		n := utf8.RuneCountInString(got)
		if err != nil {
			t.Fatalf("%q: draw: %v", text, err)
		}
		if n < policy.MinPasswordLength || n > policy.MaxPasswordLength {
			t.Fatalf("%q: got %q with %d characters, want %d to %d", text, got, n, policy.MinPasswordLength, policy.MaxPasswordLength)
		}
		if strings.Trim(got, p.Alphabet()) != "" {
			t.Fatalf("%q: got %q, want only characters of %q", text, got, p.Alphabet())
		}
	})
}
