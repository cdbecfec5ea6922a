//go:build system

package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// element is what a screen reader gets to know about an element.
type element struct{ role, name string }

func (x element) String() string { return strings.TrimSpace(x.role + " " + x.name) }

// accessibilityTree returns Chromium's accessibility tree in reading order.
func (p *tab) accessibilityTree() []element {
	p.t.Helper()
	var all []element
	p.run(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		tree, err := cdp.Call(ctx, at, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
		if err != nil {
			return err
		}
		for _, n := range tree.Nodes {
			if !n.Ignored {
				all = append(all, element{plain(n.Role), plain(n.Name)})
			}
		}
		return nil
	}))
	return all
}

func plain(v *accessibility.Value) string {
	var text string
	if v == nil || json.Unmarshal(v.Value, &text) != nil {
		return ""
	}
	return text
}

// TestAccessibilityTree: each view has one main landmark and one first-level heading. Everything that can be pressed or filled in
// has a name, and so has everything whose meaning would only be visible.
func TestAccessibilityTree(t *testing.T) {
	mount(t, "access", "lease", "{}")
	id := issue(t, "access/creds/one", "1h")
	s := newTarget(t)
	s.hooks(t, "accesshooks", "ci")
	s.irrevocable(t, "accesshooks", "ci", 1, refusal{403, "no"})
	ask(t, 202, "PUT", "sys/leases/revoke-prefix/access/none", "")

	named := []string{"button", "link", "textbox", "searchbox", "image", "img", "table", "dialog", "navigation", "region", "group",
		"progressbar", "columnheader", "rowheader"}
	frame := []string{"link Skip to the content", "navigation Main", "link Overview", "link Leases", "link Cluster", "group Theme",
		"button Dark theme", "button Log out", "main"}

	p := newTab(t, cluster.Nodes[0])
	check := func(what string, want ...string) {
		t.Helper()
		p.until("the data of "+what, `document.querySelector("main").getAttribute("aria-busy") !== "true"`)
		all := p.accessibilityTree()
		counts := map[string]int{}
		var lines []string
		for _, x := range all {
			counts[x.role]++
			lines = append(lines, x.String())
			if x.name == "" && slices.Contains(named, x.role) {
				t.Errorf("%s: a %s has no name", what, x.role)
			}
		}

		for _, w := range want {
			if !slices.ContainsFunc(lines, func(line string) bool {
				return line == w || (strings.HasSuffix(w, "*") && strings.HasPrefix(line, strings.TrimSuffix(w, "*")))
			}) {
				t.Errorf("%s: no %q among\n%s",
					what, w, strings.Join(slices.DeleteFunc(slices.Clone(lines), func(l string) bool {
						return strings.Contains(l, "Text") || !strings.Contains(l, " ")
					}), "\n"))
			}
		}

		if counts["main"] != 1 {
			t.Errorf("%s has %d main parts, want one", what, counts["main"])
		}
		if n := js[int](p, `document.querySelectorAll("h1").length`); n != 1 {
			t.Errorf("%s has %d titles of the first order, want one", what, n)
		}
	}

	check("the log-in", "heading Log in", "textbox Token", "textbox Namespace if not the root", "button Show", "button Log in")

	p.logIn(cluster.Token)
	p.sees("What expires next")
	check("the overview",
		append(frame, "heading Overview", "region Irrevocable leases", "link Look at them", "region What expires next", "heading Rates",
			"image Active leases by time until they expire. *", "table Leases per second", "image Issued since this page was opened",
			"region Cluster", "region By prefix", "link access/")...)

	p.goTo("leases/access")
	p.sees("1 lease")
	check("a prefix", append(frame, "navigation Prefix", "heading access/", "searchbox Search leases", "button Export",
		"button Namespace root: switch", "table Below access/", "columnheader Name", "columnheader Ends", "link creds/", "button Revoke all …")...)

	p.press("main", "Revoke all …")
	p.sees("To continue, type the prefix:")
	p.until("the dialog alone", `document.querySelector("dialog").open`)
	told := fmt.Sprint(p.accessibilityTree())
	if !strings.Contains(told, "dialog Revoke a prefix") {
		t.Errorf("the dialog is told as %s, want its title", told)
	}
	if !strings.Contains(told, "textbox To continue, type the prefix:") {
		t.Errorf("the dialog is told as %s, want its field", told)
	}
	if strings.Contains(told, "navigation Main") {
		t.Errorf("the dialog is told as %s, want nothing of the navigation behind it", told)
	}
	p.press("dialog", "Cancel")

	p.goTo("lease/" + id)
	p.sees("Facts")
	check("a lease", append(frame, "region Life", "image Issued *", "region Facts", "region Change", "textbox Renew for (counted from now)",
		"button Renew", "group Common times", "button Revoke …", "heading root: one at access")...)

	p.goTo("irrevocable")
	p.sees("1 lease at accesshooks/")
	check("the irrevocable",
		append(frame, "heading Irrevocable", "button Try all again", "heading 1 lease at accesshooks/", "button Give up …")...)

	p.goTo("jobs")
	p.sees("Finished")
	check("the jobs",
		append(frame, "heading Jobs", "region In progress", "region Finished", "table Finished jobs", "columnheader Failed")...)

	p.goTo("cluster")
	p.sees("Members")
	check("the cluster", append(frame, "heading Cluster", "region Members", "table Members of the cluster", "columnheader Last contact",
		"rowheader n1 *")...)

	p.goTo("engines")
	p.sees("Last call: ")
	check("the engines", append(frame, "heading Engines", "region accesshooks/", "button Freeze …", "button Rate …")...)
}

// focus describes the focused element: what it is, where it is, and whether the focus is visible.
type focus struct {
	Text    string `json:"text"`
	Top     int    `json:"top"`
	Left    int    `json:"left"`
	Visible bool   `json:"visible"`
	Within  bool   `json:"within"` // inside the dialog, if there is one
}

func (p *tab) focus() focus {
	p.t.Helper()
	var f focus
	text := js[string](p, `(() => {
		const e = document.activeElement, box = e.getBoundingClientRect(), style = getComputedStyle(e);
		const dialog = document.querySelector("dialog");
		return JSON.stringify({
			text: e === document.body ? "" : (e.getAttribute("aria-label") ?? e.textContent.trim() ?? "") || e.id,
			top: Math.round(box.top + scrollY), left: Math.round(box.left),
			visible: style.outlineStyle === "solid" && parseFloat(style.outlineWidth) >= 2 &&
				style.outlineColor !== getComputedStyle(document.body).backgroundColor && box.width > 0,
			within: Boolean(dialog && (dialog.contains(e) || e === document.body)),
		});
	})()`)
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		p.t.Fatal(err)
	}
	return f
}

// TestKeysAlone revokes a prefix with the keyboard alone, beginning at the log-in. The focus is always visible and moves in
// reading order without leaving anything out. A dialog keeps the focus and returns it when it closes.
func TestKeysAlone(t *testing.T) {
	mount(t, "alone", "lease", "{}")
	for range 3 {
		issue(t, "alone/creds/app", "1h")
	}

	p := newTab(t, cluster.Nodes[1])
	p.expect("status of 404") // the list is empty in the end
	p.until("the focus in the field", `document.activeElement.id === "token"`)
	p.keys(cluster.Token)
	p.keys(kb.Enter)
	p.sees("What expires next")
	p.goTo("leases/alone/creds/app")
	p.until("the table", `document.querySelectorAll(".leases tbody tr").length === 3`)

	p.run(chromedp.Reload()) // so that the focus starts at the beginning
	p.until("the table", `document.querySelectorAll(".leases tbody tr").length === 3 && document.querySelector(".summary")`)
	want := js[int](p,
		`[...document.querySelectorAll("a[href], button, input, select, summary, [tabindex='0']")]
			.filter((e) => e.checkVisibility({ visibilityProperty: true })).length`)

	p.keys(kb.Tab)
	var stops []focus
	for range want + 5 {
		f := p.focus()
		if f.Text == "" || (len(stops) > 0 && f.Text == "Skip to the content") {
			break
		}
		stops = append(stops, f)
		if !f.Visible {
			t.Errorf("the focus on %q cannot be seen", f.Text)
		}
		p.keys(kb.Tab)
	}

	var names []string
	for _, f := range stops {
		names = append(names, f.Text)
	}
	if len(stops) != want {
		t.Errorf("%d stops of the focus, want the %d things that can be used: %q", len(stops), want, names)
	}

	order := []string{"Skip to the content", "Leasehold", "Namespace root: switch", "Overview", "Cluster", "Light theme", "Log out",
		"Leases", "alone/", "creds/", "Export", "Search leases", "More filters", "Revoke all …"}
	at := -1
	for _, name := range order {
		next := slices.Index(names[at+1:], name)
		if next < 0 {
			t.Errorf("after %q comes no %q: %q", names[max(0, at)], name, names)
			break
		}
		at += next + 1
	}

	// Move the focus to the button, into the dialog, once around in it, and out again.
	back := func() {
		t.Helper()
		p.until("the focus on the button again", `document.activeElement.textContent === "Revoke all …"`)
	}
	js[bool](p, `(document.querySelector("#search").focus(), true)`)
	for range 8 {
		p.keys(kb.Tab)
		if p.focus().Text == "Revoke all …" {
			break
		}
	}
	back()

	p.keys(kb.Enter)
	p.until("the focus in the dialog's field", `document.activeElement.matches("dialog input")`)
	seen := map[string]bool{}
	for range 8 {
		p.keys(kb.Tab)
		f := p.focus()
		if !f.Within {
			t.Fatalf("the focus left the dialog for %q", f.Text)
		}
		seen[f.Text] = true
	}
	if !seen["Cancel"] {
		t.Errorf("in the dialog the focus went to %v, want Cancel among them", seen)
	}
	if !seen["Revoke 3 leases"] {
		t.Errorf("in the dialog the focus went to %v, want Revoke 3 leases among them", seen)
	}

	p.keys(kb.Escape)
	p.until("no dialog", `!document.querySelector("dialog")`)
	back()

	p.keys(kb.Enter)
	p.until("the focus in the dialog's field", `document.activeElement.matches("dialog input")`)
	p.keys("alone/creds/app/")
	p.keys(kb.Enter)
	p.until("the result", `document.querySelector("dialog [data-done]")`)
	if f := p.focus(); !f.Within {
		t.Errorf("after the work the focus is on %q, outside of the dialog", f.Text)
	}

	p.keys(kb.Tab)
	p.until("the focus on Close", `document.activeElement.textContent === "Close"`)
	p.keys(kb.Enter)
	p.sees("No leases below this prefix")
	p.until("the focus where something is", `document.activeElement !== document.body`)
}

// TestReducedMotion: the page respects the setting for reduced motion.
func TestReducedMotion(t *testing.T) {
	p := newTab(t, cluster.Nodes[0])
	moves := func() string {
		return js[string](p, `(() => {
			const made = ["pulse", "meter-fill"]
				.map((name) => document.body.appendChild(Object.assign(document.createElement("div"), { className: name })));
			const found = made.map((e) => getComputedStyle(e)).map((s) => s.animationName + " " + s.transitionDuration);
			made.forEach((e) => e.remove());
			return found.join(", ");
		})()`)
	}

	if got := moves(); got != "pulse 0s, none 0.3s" {
		t.Errorf("without reduced motion: %s, want a pulse and a transition", got)
	}

	p.run(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		_, err := cdp.Call(ctx, at, emulation.SetEmulatedMedia,
			emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-reduced-motion", Value: "reduce"}}})
		return err
	}))
	if got := moves(); got != "none 0s, none 0s" {
		t.Errorf("with reduced motion: %s, want nothing that moves", got)
	}

	p.logIn(cluster.Token)
	p.sees("What expires next")
	if n := js[int](p, "document.getAnimations().length"); n != 0 {
		t.Errorf("%d things move", n)
	}
}
