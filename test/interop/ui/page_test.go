//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/leasehold/leasehold/test/harness"
)

func TestLogIn(t *testing.T) {
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 403")

	p.typeInto("#token", "wrong")
	p.keys(kb.Enter)
	p.sees("Permission denied")
	if kept := js[int](p, "sessionStorage.length"); kept != 0 {
		t.Errorf("%d things are kept of a log-in that failed", kept)
	}

	js[bool](p, `(document.querySelector("#token").value = "", true)`)
	p.logIn(cluster.Token)
	p.sees("What expires next", "Rates", "Cluster")
	if js[bool](p,
		fmt.Sprintf("document.documentElement.outerHTML.includes(%q) || JSON.stringify(localStorage).includes(%[1]q) || "+
			"document.cookie !== ''", cluster.Token)) {
		t.Error("the token is somewhere beside the tab's session storage")
	}

	p.run(chromedp.Reload())
	p.until("the page after a reload, without a log-in", `document.querySelector(".figures")`)

	p.press(".foot", "Log out")
	p.sees("You are logged out.")
	if kept := js[int](p, "sessionStorage.length"); kept != 0 {
		t.Errorf("%d things are kept after logging out", kept)
	}
}

// TestBrowse goes from the overview to a lease and back, and uses filters and paging.
func TestBrowse(t *testing.T) {
	mount(t, "browse", "lease", "{}")
	for i := range 60 {
		issue(t, fmt.Sprintf("browse/deep/p%02d", i), "1h")
	}
	id := issue(t, "browse/deep/p07", "2h")
	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("leases/browse")
	p.until("the prefix with its count",
		`[...document.querySelectorAll(".leases tr")].some((r) => r.textContent.includes("deep/") && r.textContent.includes("61 leases"))`)
	p.press(".leases", "deep/")
	p.until("a page of fifty", `document.querySelectorAll(".leases tbody tr").length === 50`)
	p.until("the way to it", `document.querySelector(".trail").textContent === "Leasesbrowse/deep/"`)
	p.press(".pager", "Next page")
	p.until("the other ten", `document.querySelectorAll(".leases tbody tr").length === 10`)
	js[bool](p, "history.back() ?? true")
	p.until("the first page again", `document.querySelectorAll(".leases tbody tr").length === 50`)

	p.unfoldFilters()
	p.typeInto("#filter", "p0")
	p.until("the names that begin with it",
		`document.querySelectorAll(".leases tbody tr").length === 10 && document.activeElement.id === "filter"`)
	p.keys("zz")
	p.sees("No match")
	js[bool](p, `(document.activeElement.blur(), true)`)
	p.goTo("leases/browse/deep/p07")
	p.until("its two leases", `document.querySelectorAll(".leases .badge.active").length === 2`)
	p.openLease(id)
	p.sees("Facts", id, "env=production", "root: browse/deep/p07")
	if js[bool](p, fmt.Sprintf("document.body.innerText.includes(%q)", cluster.Token)) {
		t.Error("the token is shown")
	}
	p.expect("status of 400")
	p.goTo("lease/browse/none/such")
	p.sees("There is no such lease")
}

func TestRenewAndRevoke(t *testing.T) {
	mount(t, "change", "lease", "{}")
	id := issue(t, "change/one", "10m")
	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)
	p.goTo("lease/" + id)

	p.typeInto("#increment", "5 parsecs")
	p.sees("Write a duration")

	js[bool](p, `(document.querySelector("#increment").value = "", true)`)
	p.typeInto("#increment", "3h")
	p.keys(kb.Enter)
	p.sees("Renewed: it lives 3h from now.", "in 2h 59m")
	if left := ttlOf(t, id); left < 10000 || left > 10800 {
		t.Errorf("%d s are left, want three hours", left)
	}

	p.press("main", "Revoke …")
	p.sees("Revoke this lease?")
	p.keys(kb.Escape)
	p.until("no dialog", `!document.querySelector("dialog")`)
	if ttlOf(t, id) == 0 {
		t.Fatal("Escape revoked the lease")
	}

	p.expect("status of 400")
	p.press("main", "Revoke …")
	p.press("dialog", "Revoke")
	p.sees("This lease has ended")
	if ttlOf(t, id) != 0 {
		t.Error("the lease lives")
	}
}

// ttlOf returns the remaining TTL of a lease in seconds, or 0 if the lease is gone.
func ttlOf(t *testing.T, id string) int {
	t.Helper()
	status, text, err := cluster.Do(0, "PUT", "/v1/sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id))
	if err != nil {
		t.Fatalf("the lookup of %s: %v", id, err)
	}
	if status != 200 && status != 400 {
		t.Fatalf("the lookup of %s: %d %s, want 200 or 400", id, status, text)
	}
	if status == 400 {
		return 0
	}
	data, _ := ask(t, 200, "PUT", "sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id))["data"].(map[string]any)
	ttl, _ := data["ttl"].(float64)
	return int(ttl)
}

// TestRevokePrefix: the dialog shows the number of leases, then asks for the prefix, and then shows the result.
func TestRevokePrefix(t *testing.T) {
	mount(t, "many", "lease", "{}")
	for range 23 {
		issue(t, "many/of/them", "1h")
	}
	other := issue(t, "many/other", "1h")

	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404")
	p.logIn(cluster.Token)
	p.goTo("leases/many/of")

	p.press("main", "Revoke all …")
	p.until("the count", `document.querySelector("dialog [data-count]")?.textContent === "23 leases"`)
	refused := `document.querySelector("dialog .button.danger").getAttribute("aria-disabled") === "true"`
	if !js[bool](p, refused) {
		t.Error("the button works before anything is typed")
	}

	p.until("the focus in the field", `document.activeElement?.matches("dialog input")`)
	p.keys("many/o")
	if !js[bool](p, refused) {
		t.Error("the button works with half the prefix")
	}

	p.keys("f") // the slash at the end may be left out
	p.press("dialog", "Revoke 23 leases")
	p.until("the result", `document.querySelector("dialog [data-done]")`)
	p.sees("23 of 23 done", "0 failed")
	p.press("dialog", "Close")
	p.sees("No leases below this prefix")
	if ttlOf(t, other) == 0 {
		t.Error("a lease beside the prefix is gone")
	}

	p.goTo("jobs")
	p.until("the job among the finished",
		`[...document.querySelectorAll("tr[data-job]")].some((r) => r.textContent.includes("many/of") && r.textContent.includes("23"))`)
}

// TestIrrevocable: irrevocable leases are grouped by the target's error, and can be retried or dropped.
func TestIrrevocable(t *testing.T) {
	s := newTarget(t)
	s.hooks(t, "hooks", "ci")
	ids := s.irrevocable(t, "hooks", "ci", 3, refusal{403, `role "NAME" is owned by somebody`})

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.sees("3 leases could not be revoked.")
	p.press("main", "Look at them")
	p.sees("3 leases at hooks/", `role "…" is owned by somebody`) // one group, although each error has another name in it
	lookup, _ := ask(t, 200, "PUT", "sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, ids[0]))["data"].(map[string]any)
	p.sees(fmt.Sprint("root: ci at hooks\n", lookup["username"]))

	p.press(".group .rows", "Give up …")
	p.sees("stays alive at the target")
	p.typeInto("dialog input", "forc")
	if !js[bool](p, `document.querySelector("dialog .button.danger").getAttribute("aria-disabled") === "true"`) {
		t.Error("the button works before the word is whole")
	}

	p.keys("e")
	p.press("dialog", "Give up on 1 lease")
	p.sees("Gave up on 1 lease.")
	p.press("dialog", "Close")
	p.sees("2 leases at hooks/")

	s.refuses.Store(nil)
	p.press(".group-head", "Try again")
	p.sees("2 leases are tried again now.", "Nothing is irrevocable")

	two, three := newTarget(t), newTarget(t)
	two.hooks(t, "hooks2", "ci")
	three.hooks(t, "hooks3", "ci")
	two.irrevocable(t, "hooks2", "ci", 2, refusal{500, "it broke"})
	three.irrevocable(t, "hooks3", "ci", 3, refusal{409, "it is in use"})
	p.sees("2 leases at hooks2/", "3 leases at hooks3/", "5 leases, by the target's error")

	two.refuses.Store(nil)
	three.refuses.Store(nil)
	p.press(".head", "Try all again")
	p.sees("5 leases are tried again now.", "Nothing is irrevocable")
	harness.Eventually(t, "none is irrevocable", func() bool { return irrevocables(t) == 0 })
}

// TestNoPermission: with a token of few rights, the page shows what the token may see and says what is missing.
func TestNoPermission(t *testing.T) {
	mount(t, "poor", "lease", "{}")
	id := issue(t, "poor/one", "1h")
	reader := token(t, "reader", `path "sys/leases/lookup" { capabilities = ["update"] }
path "sys/leases/lookup/*" { capabilities = ["list", "sudo"] }
path "sys/leases/revoke" { capabilities = ["deny"] }
path "sys/leases/stats" { capabilities = ["read", "sudo"] }`)

	p := newTab(t, cluster.Nodes[2])
	p.expect("status of 403")
	p.logIn(reader)
	p.sees("What expires next", "Its members are shown to tokens with read on sys/ha-status.")

	p.goTo("leases/poor")
	p.sees("This token lacks update and sudo on sys/leases/revoke-prefix/poor.")

	p.goTo("lease/" + id)
	p.sees("Facts", "This token lacks update on sys/leases/revoke.")
	js[bool](p, `[...document.querySelectorAll("main button")].find((b) => b.textContent === "Revoke …").click() ?? true`)
	if js[bool](p, `document.querySelector("dialog") !== null`) {
		t.Error("a button that is disabled does something")
	}

	for _, place := range []string{"irrevocable", "jobs"} {
		p.goTo(place)
		p.sees("No permission")
	}

	poor := newTab(t, cluster.Nodes[2])
	poor.expect("status of 403")
	poor.logIn(token(t, "poor", ""))
	poor.sees("My access", "None for you here")
	if offered := js[string](poor, `document.querySelector(".nav").innerText`); offered != "My access" {
		t.Errorf("the navigation offers %q", offered)
	}

	poor.goTo("overview")
	poor.sees("No permission", "read and sudo on sys/leases/stats")
	for _, place := range []string{"leases", "irrevocable", "jobs", "cluster", "engines", "quotas", "locks", "rotations"} {
		poor.goTo(place)
		poor.sees("No permission")
		poor.until("nothing that is still loading", `!document.querySelector("main").innerText.includes("Loading")`)
	}

	poor.expect("status of 400")
	poor.goTo("lease/" + id) // the same response as for a lease that does not exist, so that nobody learns of the leases of others
	poor.sees("There is no such lease", "or this token may not see it")
}

// TestKeyboard uses the page with the keyboard alone, and checks that the focus is always visible.
func TestKeyboard(t *testing.T) {
	mount(t, "keys", "lease", "{}")
	issue(t, "keys/a", "1h")
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.sees("What expires next")

	js[bool](p, "document.activeElement.blur() ?? true")
	p.keys(kb.Tab)
	p.until("the skip link", `document.activeElement.textContent === "Skip to the content"`)
	p.keys(kb.Enter)
	p.until("the content", `document.activeElement.id === "main"`)

	var order []string
	js[bool](p, `(document.querySelector(".brand").focus(), true)`)
	p.keys(kb.Tab)
	p.until("the switcher", `document.activeElement.matches(".switcher")`)
	for range 6 {
		p.keys(kb.Tab)
		order = append(order, js[string](p, `document.activeElement.querySelector("span")?.textContent ?? ""`))
		if js[string](p, "getComputedStyle(document.activeElement).outlineStyle") != "solid" {
			t.Errorf("the focus on %s cannot be seen", order[len(order)-1])
		}
	}
	if got := strings.Join(order, " "); got != "Overview Leases Irrevocable Jobs Cluster Engines" {
		t.Errorf("the focus went through %s", got)
	}

	p.keys(kb.Enter)
	p.until("the engines", `location.hash === "#/engines?namespace=root" && document.querySelector(".engine")`)
	p.until("the focus on the new title", `document.activeElement.id === "title"`)

	p.keys("2")
	p.until("the leases", `location.hash === "#/leases?namespace=root" && document.querySelector(".leases")`)
	p.pressSlash()
	p.until("the empty search box", `document.activeElement.id === "search" && document.activeElement.value === ""`)
	p.keys(kb.Tab + kb.Tab + kb.Enter + kb.Tab)
	p.until("the first of the other filters", `document.activeElement.id === "filter"`)
	p.keys("keys")
	p.until("one row", `document.querySelectorAll(".leases tbody tr").length === 1`)

	p.keys(kb.Tab)
	p.until("the focus on something", `document.activeElement !== document.body`)
	for range 12 { // on the way are the other filters, the time of the next end, the buttons, and the titles that sort
		if js[bool](p, `Boolean(document.activeElement.closest(".leases tbody"))`) {
			break
		}
		p.keys(kb.Tab)
	}

	asked := js[int](p, `performance.getEntriesByType("resource").filter((r) => r.name.includes("leases/stats")).length`)
	p.until("the page has asked anew",
		fmt.Sprintf(`performance.getEntriesByType("resource").filter((r) => r.name.includes("leases/stats")).length > %d`, asked+1))
	p.until("the focus still in the row", `document.activeElement.closest(".leases tbody")`)

	p.keys(kb.Enter)
	p.until("the prefix", `location.hash === "#/leases/keys?namespace=root"`)
}

// TestThemeAndWidth switches the theme, and checks that everything fits into a width of 360 points.
func TestThemeAndWidth(t *testing.T) {
	p := newTab(t, cluster.Nodes[0])
	p.run(chromedp.EmulateViewport(360, 740))
	p.logIn(cluster.Token)

	ground := `getComputedStyle(document.body).backgroundColor`
	grounds := map[string]string{}
	for _, theme := range []string{"system", "light", "dark"} {
		js[bool](p, fmt.Sprintf(`document.querySelector('[data-theme-button=%q]').click() ?? true`, theme))
		grounds[theme] = js[string](p, ground)
		got := js[string](p, `[...document.querySelectorAll('.themes [aria-pressed="true"]')].map((b) => b.dataset.themeButton).join()`)
		if got != theme {
			t.Errorf("the button that is pressed says %q, the theme is %s", got, theme)
		}
	}
	if grounds["dark"] == grounds["light"] {
		t.Errorf("the dark and the light theme are both drawn on %s, want two grounds", grounds["dark"])
	}
	if grounds["system"] != grounds["light"] {
		t.Errorf("the system's theme is drawn on %s, want the light theme's %s", grounds["system"], grounds["light"])
	}

	p.run(chromedp.Reload())
	p.until("the page after a reload", `document.querySelector(".themes")`)
	if got := js[string](p, ground); got != grounds["dark"] {
		t.Errorf("after a reload the ground is %s, want the dark theme's %s", got, grounds["dark"])
	}

	js[bool](p, `document.querySelector('[data-theme-button="system"]').click() ?? true`)
	if kept := js[int](p, "localStorage.length"); kept != 0 {
		t.Errorf("%d things are kept of a theme that is the system's", kept)
	}

	for _, place := range []string{"overview", "leases", "leases/auth", "irrevocable", "jobs", "cluster", "engines"} {
		p.goTo(place)
		p.until("the data of "+place, `document.querySelector("main").getAttribute("aria-busy") === "false"`)
		if wide := js[int](p, "document.documentElement.scrollWidth"); wide > 360 {
			t.Errorf("%s is %d wide", place, wide)
		}
	}
}

// TestReadsAreRepeated: browsers abort requests when the machine's network changes. The page repeats what only reads, and no more
// than once.
func TestReadsAreRepeated(t *testing.T) {
	p := newTab(t, cluster.Nodes[0])
	js[bool](p, `(() => {
		const send = window.fetch, seen = new Set();
		window.lost = 0;
		window.fetch = (url, options) => {
			if (options?.method !== "GET" || seen.has(String(url))) return send(url, options);
			seen.add(String(url));
			window.lost++;
			return Promise.reject(new TypeError("Failed to fetch"));
		};
		return true;
	})()`)

	p.logIn(cluster.Token)
	p.goTo("cluster")
	p.until("three members", `document.querySelectorAll("[data-node] .badge.good").length === 3`)

	if lost := js[int](p, "window.lost"); lost == 0 {
		t.Error("no request was lost")
	}
	if text := js[string](p, "document.body.innerText"); strings.Contains(text, "does not answer") {
		t.Errorf("a repeated read is shown as a failure:\n%s", text)
	}
}

// TestUnavailableView: a view whose request gets 503 does not claim that there was no response.
func TestUnavailableView(t *testing.T) {
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	js[bool](p, `(() => {
		const send = window.fetch;
		window.fetch = async (url, options) => String(url).includes("/v1/sys/locks") ? new Response("", { status: 503 }) : send(url, options);
		return true;
	})()`)
	p.goTo("locks")
	p.sees("The server responded with 503.", "Temporarily unavailable")
}
