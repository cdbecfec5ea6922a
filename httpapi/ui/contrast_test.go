package ui_test

import (
	"maps"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	rule  = regexp.MustCompile(`(?s)(:root[^{]*)\{([^}]*)\}`)
	token = regexp.MustCompile(`--([a-z-]+):\s*(#[0-9a-f]{6})`)
)

// TestContrast computes the WCAG 2 contrast of every pair of colours that the stylesheet combines, in both themes: at least
// 4.5 for text, and 3 for the edges of fields, marks and focus.
func TestContrast(t *testing.T) {
	css, err := os.ReadFile("style.css")
	if err != nil {
		t.Fatal(err)
	}

	themes := map[string]map[string]string{}
	for _, m := range rule.FindAllStringSubmatch(string(css), -1) {
		colours := map[string]string{}
		for _, c := range token.FindAllStringSubmatch(m[2], -1) {
			colours[c[1]] = c[2]
		}
		if len(colours) > 0 {
			themes[strings.TrimSpace(m[1])] = colours
		}
	}

	light, dark, chosen := themes[":root"], themes[`:root:not([data-theme="light"])`], themes[`:root[data-theme="dark"]`]
	if len(light) < 12 {
		t.Fatalf("the light theme has %d colours, want 12 or more", len(light))
	}
	if len(dark) != len(light) {
		t.Fatalf("the dark theme has %d colours, want the %d of the light one", len(dark), len(light))
	}
	if !maps.Equal(dark, chosen) {
		t.Errorf("the dark theme of the system and the chosen one differ: %v and %v", dark, chosen)
	}

	type pair struct {
		front string
		backs []string
		least float64
	}
	pairs := []pair{
		{"ink", []string{"ground", "surface", "sunken", "accent-soft"}, 4.5},
		{"quiet", []string{"ground", "surface", "sunken", "accent-soft"}, 4.5},
		{"accent", []string{"ground", "surface", "sunken"}, 4.5},
		{"warn", []string{"ground", "surface", "warn-soft"}, 4.5},
		{"bad", []string{"ground", "surface", "bad-soft"}, 4.5},
		{"on-accent", []string{"accent"}, 4.5}, {"on-bad", []string{"bad"}, 4.5}, {"ground", []string{"ink"}, 4.5},
		{"edge", []string{"ground", "surface"}, 3},
		{"accent", []string{"accent-soft"}, 3},
	}

	for name, colours := range map[string]map[string]string{"light": light, "dark": dark} {
		for _, p := range pairs {
			for _, back := range p.backs {
				if got := contrast(t, colours[p.front], colours[back]); got < p.least {
					t.Errorf("%s: %s %s on %s %s has a contrast of %.2f, want %.1f",
						name, p.front, colours[p.front], back, colours[back], got, p.least)
				}
			}
		}
	}

	if got := contrast(t, "#ffffff", "#000000"); math.Abs(got-21) > 0.01 {
		t.Errorf("white on black has %.2f, want 21: the formula is wrong", got)
	}
}

func contrast(t *testing.T, a, b string) float64 {
	t.Helper()
	x, y := luminance(t, a), luminance(t, b)
	return (max(x, y) + 0.05) / (min(x, y) + 0.05)
}

func luminance(t *testing.T, colour string) float64 {
	t.Helper()
	sum := 0.0
	for i, weight := range []float64{0.2126, 0.7152, 0.0722} {
		n, err := strconv.ParseUint(strings.TrimPrefix(colour, "#")[2*i:2*i+2], 16, 8)
		if err != nil {
			t.Fatalf("%q is no colour: %v", colour, err)
		}
		c := float64(n) / 255
		if c <= 0.04045 {
			sum += weight * c / 12.92
		} else {
			sum += weight * math.Pow((c+0.055)/1.055, 2.4)
		}
	}
	return sum
}
