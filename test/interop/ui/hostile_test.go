//go:build system

package ui

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

const evil = `<img src=x onerror=globalThis.owned=1>`

// TestHostileNames: everything that comes from outside is shown as text. A target's messages, labels and the address of the page
// contain markup, quotes, encoded slashes and letters of many scripts.
func TestHostileNames(t *testing.T) {
	labels := map[string]string{
		"<script>globalThis.owned=1</script>": "</code></dd>" + evil, `"><svg onload=globalThis.owned=1>`: `it's "quoted" & more`,
		"日本": "Ωμέγα 🙂 ½ é", "%2F..%2f": "a%2Fb&amp;&lt;",
	}
	text, err := json.Marshal(map[string]any{"ttl": "1h", "labels": labels})
	if err != nil {
		t.Fatal(err)
	}

	mount(t, "evil", "lease", "{}")
	path := "evil/a.b:c@d=e+f-g_h/script=1"
	id, _ := ask(t, 200, "POST", path, string(text))["lease_id"].(string)

	s := newTarget(t)
	s.hooks(t, "eviltarget", "ci")
	said := evil + ` "double" 'single' 100% ünïcödé %2F ${globalThis.owned=1}`
	broken := s.irrevocable(t, "eviltarget", "ci", 1, refusal{403, said})

	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 400", "status of 404")
	p.logIn(cluster.Token)
	p.goTo("lease/" + id)
	p.sees("Facts", "a.b:c@d=e+f-g_h/")
	for key, value := range labels {
		p.sees(key + "=" + value)
	}

	p.goTo("leases/" + path)
	p.until("the lease", `document.querySelectorAll(".leases tbody tr").length === 1`)
	p.press("main", "Revoke all …")
	p.sees("1 lease below "+path+"/", "To continue, type the prefix:")
	p.press("dialog", "Cancel")

	p.goTo("irrevocable")
	p.sees(said)
	p.goTo("lease/" + broken[0])
	p.sees("The target said: ", said)

	// Addresses from links that somebody else may send.
	for _, c := range []struct{ place, sees string }{
		{"leases/" + evil, evil},
		{"leases/%3Cscript%3Ex%3C/script%3E", "<script>x<"},
		{"leases?filter=%22%3E%3Cimg src=x onerror=globalThis.owned=1%3E", "No match"},
		{"leases?after=" + evil, "First page"},
		{"leases/a%2Fb", "No leases below this prefix"},
		{"leases/%E0%A4%A", "%E0%A4%A"},
		{"leases/日本/🙂", "🙂/"},
		{"lease/" + evil, "There is no such lease"},
		{"lease/evil/%252F%22'", "There is no such lease"},
		{evil, "What expires next"},
		{"leases?namespace=" + evil, evil + " cannot be opened"},
		{"leases?namespace=日本%0A", "日本 cannot be opened"},
		{"leases?display_name=x&q=" + evil, "Read as a person"},
		{"leases/..", "names no path that a lease can have"},
		{"leases/../../sys/policies/acl", "names no path that a lease can have"},
		{"leases/%2e%2e/mounts", "names no path that a lease can have"},
	} {
		p.goTo(c.place)
		p.until("an answer to "+c.place, `document.querySelector("main").getAttribute("aria-busy") === "false"`)
		p.sees(c.sees)
	}
	if js[bool](p,
		`globalThis.owned !== undefined || document.querySelector("#app script, #app [onerror], #app [onload]") !== null ||
		[...document.querySelectorAll("img")].some((i) => !i.src.endsWith("/icon.svg"))`) {
		t.Error("a name became an element")
	}

	known := []string{"sys/leases", "sys/health", "sys/ha-status", "sys/capabilities-self", "sys/internal/ui/mounts",
		"auth/token/lookup-self", "sys/leader", "sys/quotas/usage", "sys/rotations", "sys/internal/ui/namespaces"}
	for _, r := range p.requests() {
		ok := false
		for _, k := range known {
			ok = ok || strings.HasPrefix(r.URL, p.at+"/v1/"+k)
		}
		if !ok {
			t.Errorf("an address made the page ask %s %s", r.Method, r.URL)
		}
	}
}

// TestLongNames: the longest IDs, labels and messages that the server accepts fit into the page, on a desktop and on a phone.
func TestLongNames(t *testing.T) {
	mount(t, "long", "lease", "{}")
	path := "long/" + strings.Repeat("w", 300) + "/" + strings.Repeat("m.", 60) + "/short"
	path += "/" + strings.Repeat("x", 512-25-len(path)-1)
	labels := make(map[string]string)
	for i := range 32 {
		labels[fmt.Sprintf("%02d", i)+strings.Repeat("k", 126)] = strings.Repeat("v", 256)
	}
	text, err := json.Marshal(map[string]any{"ttl": "1h", "labels": labels})
	if err != nil {
		t.Fatal(err)
	}
	id, _ := ask(t, 200, "POST", path, string(text))["lease_id"].(string)
	if len(id) != 512 {
		t.Fatalf("the ID has %d bytes, want the most that there may be", len(id))
	}
	s := newTarget(t)
	s.hooks(t, "longtarget", "ci")
	broken := s.irrevocable(t, "longtarget", "ci", 1, refusal{500, strings.Repeat("loooong", 60)})
	long := token(t, strings.Repeat("n", 100), `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
path "sys/leases/lookup" { capabilities = ["update"] }`)

	p := newTab(t, cluster.Nodes[2])
	p.logIn(long)
	for _, size := range []int64{1280, 360} {
		p.run(chromedp.EmulateViewport(size, 800))
		for _, place := range []string{"overview", "leases/long", "leases/" + strings.Join(strings.Split(path, "/")[:2], "/"),
			"leases/" + path, "lease/" + id, "irrevocable", "lease/" + broken[0]} {
			p.goTo(place)
			p.until("an answer to "+place,
				`document.querySelector("main").getAttribute("aria-busy") === "false" && document.querySelector("main h1")`)
			inside(p, place, size)
		}
		p.goTo("leases/" + path)
		p.press("main", "Revoke all …")
		p.sees("To continue, type the prefix:")
		inside(p, "the dialog", size)
		p.press("dialog", "Cancel")
	}
}

// inside reports elements that extend beyond the window and are not in a box that scrolls.
func inside(p *tab, what string, wide int64) {
	p.t.Helper()
	out := js[string](p,
		fmt.Sprintf(
			`[...document.querySelectorAll("body *")]
			.filter((e) => e.checkVisibility() && !e.closest(".hidden, .skip, pre, .scroll, nav, svg")
				&& (e.getBoundingClientRect().right > %[1]d + 0.5 || e.getBoundingClientRect().left < -0.5))
			.slice(0, 3).map((e) => e.outerHTML.slice(0, 120)).join("\n")`, wide))
	if out != "" {
		p.t.Errorf("%s, %d wide: outside of the window are\n%s", what, wide, out)
	}
	if got := js[int64](p, "document.documentElement.scrollWidth"); got > wide {
		p.t.Errorf("%s is %d wide, the window %d", what, got, wide)
	}
}
