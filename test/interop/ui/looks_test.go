//go:build system

package ui

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestLeasesFitAPhone uses the widest cells, which are those of irrevocable leases and of their prefixes.
func TestLeasesFitAPhone(t *testing.T) {
	s := newTarget(t)
	s.hooks(t, "phone", "ci")
	ask(t, 200, "POST", "phone/creds/ci", `{"ttl":"23h50m"}`)
	s.irrevocable(t, "phone", "ci", 12, refusal{400, "no"})
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.run(chromedp.EmulateViewport(360, 800))
	for _, c := range []struct{ place, caption string }{
		{"leases/phone", "Below phone/"}, {"leases/phone/creds/ci", "Below phone/creds/ci/"},
		{"leases?mount=phone/", "Leases that were found"},
	} {
		p.goTo(c.place)
		p.until(c.place, fmt.Sprintf(`document.querySelector(".leases caption")?.textContent === %q`, c.caption))
		p.clipsNothing(c.place)
	}
	p.goTo("irrevocable")
	p.looksDestructive(".rows .actions button:last-child", "color")
}

// clipsNothing reports a table that is wider than its box.
func (p *tab) clipsNothing(what string) {
	p.t.Helper()
	if n := js[int](p, `Math.max(...[...document.querySelectorAll(".scroll")].map((e) => e.scrollWidth - e.clientWidth))`); n > 0 {
		p.t.Errorf("%s: %d pixels of the table are cut off", what, n)
	}
}

// looksDestructive waits until a colour of an element is red.
func (p *tab) looksDestructive(selector, property string) {
	p.t.Helper()
	p.until("red at "+selector, fmt.Sprintf(`(([r, g, b]) => r > 1.5 * g && r > 1.5 * b)(
		getComputedStyle(document.querySelector(%q)).%s.match(/\d+/g))`, selector, property))
}
