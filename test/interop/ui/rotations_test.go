//go:build system

package ui

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

func accountRow(path string) string { return fmt.Sprintf(`[data-account=%q]`, path) }

// seesAccount waits until the row of an account contains all the texts.
func (p *tab) seesAccount(path string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.until(path+": "+text, fmt.Sprintf(`document.querySelector(%q)?.innerText.includes(%q)`, accountRow(path), text))
	}
}

func (p *tab) canRotate(path string) {
	p.t.Helper()
	p.until(path+": an enabled button", fmt.Sprintf(`document.querySelector(%q)`, accountRow(path)+" button:not([aria-disabled])"))
}

func (p *tab) cannotRotate(path, reason string) {
	p.t.Helper()
	p.until(path+": a disabled button",
		fmt.Sprintf(`document.querySelector(%q)?.dataset.tip.includes(%q)`, accountRow(path)+" button[aria-disabled]", reason))
}

func (p *tab) rotate(path, consequence string) {
	p.t.Helper()
	p.press(accountRow(path), "Rotate now …")
	p.sees(consequence)
	p.looksDestructive("dialog [type=submit]", "backgroundColor")
	p.press("dialog", "Rotate now")
}

func (a accounts) password(role string) string {
	data, _ := ask(a.t, 200, "GET", a.path+"/static-creds/"+role, "")["data"].(map[string]any)
	return fmt.Sprint(data["password"])
}

// TestRotations uses a token of a namespace that may list rotations and start some, and nothing else.
func TestRotations(t *testing.T) {
	newAccounts(t, "", "foreign")
	ask(t, 200, "POST", "sys/namespaces/shop", "{}")
	a := newAccounts(t, "shop/", "cache")
	long := strings.Repeat("long", 25)
	a.role("web", "web", `"rotation_period":"24h","overlap":"1h","skip_import_rotation":true,"password":"first-password"`)
	a.role(long, "<b>bold</b>", `"rotation_schedule":"0 3 * * SAT","paused":true`)
	ask(t, 204, "PUT", "shop/sys/policies/acl/rotator", fmt.Sprintf(`{"policy":%q}`, `
		path "sys/rotations" { capabilities = ["read", "sudo"] }
		path "cache/rotate-role/web" { capabilities = ["update"] }
		path "cache/rotate-root/main" { capabilities = ["update"] }`))
	auth, _ := ask(t, 200, "POST", "shop/auth/token/create", `{"policies":["rotator"],"ttl":"1h"}`)["auth"].(map[string]any)

	p := newTab(t, cluster.Nodes[1])
	p.expect("status of 403", "status of 409")
	p.typeInto("#namespace", "shop")
	p.logIn(fmt.Sprint(auth["client_token"]))
	p.press(".nav", "Rotations")
	p.sees("3 in all")
	const web, own = "cache/static-roles/web", "cache/config/main"
	p.seesAccount(web, "in 23h", "Every 1d", "on schedule")
	p.seesAccount(own, "The engine's own account leasehold", "in 29d")
	p.seesAccount("cache/static-roles/"+long, "<b>bold</b>", "0 3 * * SAT", "paused", "none planned")
	p.until("the missing right", `document.querySelector('[aria-disabled][data-tip*="lacks update on cache/rotate-role/long"]')`)
	for _, size := range []int64{360, 1280} {
		p.run(chromedp.EmulateViewport(size, 800))
		inside(p, "the rotations", size)
		p.clipsNothing("the rotations")
	}

	ask(t, 204, "PUT", "shop/sys/mounts/cache/freeze", `{"reason":"a test"}`)
	p.seesAccount(web, "on hold", "the mount is frozen")
	p.cannotRotate(web, "the mount is frozen")
	ask(t, 204, "PUT", "shop/sys/mounts/cache/thaw", "")
	p.canRotate(web)
	p.press(accountRow(web), "Rotate now …")
	p.sees("The old one works for another 1h")
	ask(t, 204, "PUT", "shop/sys/mounts/cache/freeze", `{"reason":"while the dialog is open"}`)
	p.press("dialog", "Rotate now")
	p.sees("no password is rotated until it is thawed")
	ask(t, 204, "PUT", "shop/sys/mounts/cache/thaw", "")
	p.press("dialog", "Rotate now")
	p.sees("make them read now")
	p.press("dialog", "Close")
	p.seesAccount(web, "in overlap", "The old password stops working in", "Last rotated")
	p.rotate(own, "Only Leasehold will know it")
	p.press("dialog", "Close") // the warning about snapshots
	if a.password("web") == "first-password" {
		t.Error("the password of web is unchanged")
	}
	if a.Accepts(dbtest.RedisUser, dbtest.RedisPassword) {
		t.Errorf("the password of %s is unchanged", dbtest.RedisUser)
	}

	list := fmt.Sprint(ask(t, 200, "GET", "shop/sys/rotations", ""))
	if strings.Contains(list, a.password("web")) {
		t.Errorf("the list has the current password: %s", list)
	}
	if strings.Contains(list, "first-password") {
		t.Errorf("the list has the previous password: %s", list)
	}
	harmless := regexp.MustCompile(`/v1/(sys/|auth/token/lookup-self|cache/rotate-)`)
	for _, r := range p.requests() {
		if !harmless.MatchString(r.URL) {
			t.Errorf("the page has requested %s", r.URL)
		}
	}
}

// TestAnUnreadableAccountHasNoKnownDate replaces the response, since no request can damage a stored account.
func TestAnUnreadableAccountHasNoKnownDate(t *testing.T) {
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	js[bool](p, `(globalThis.fetch = ((send) => async (to, how) => String(to).includes("sys/rotations")
		? Response.json({ data: { total: 1, failing: 1, accounts: [{ path: "db/config/main", last_error: "it is damaged" }] } })
		: send(to, how))(fetch), true)`)
	p.goTo("rotations")
	p.seesAccount("db/config/main", "it is damaged", "unknown")
}

// TestOneOfAThousandRotationsFails: the overview leads to it, although it is on the last page, and only the leader knows of it.
func TestOneOfAThousandRotationsFails(t *testing.T) {
	a := newAccounts(t, "", "fleet")
	for i := range 999 {
		name := fmt.Sprintf("app%03d", i)
		a.role(name, name, `"rotation_period":"24h","skip_import_rotation":true`)
	}
	a.failingRole("worker")
	leader, err := cluster.Leader()
	if err != nil {
		t.Fatal(err)
	}
	p := newTab(t, cluster.Nodes[(leader+1)%3])
	rows := func(n int, first string) {
		t.Helper()
		p.until(fmt.Sprint(n, " rows from ", first), fmt.Sprintf(
			`((rows) => rows.length === %d && rows[0].dataset.account === %q)(document.querySelectorAll("[data-account]"))`, n, first))
	}
	p.logIn(cluster.Token)
	p.sees("1 rotation is failing or overdue.")
	p.press("main", "See which")
	rows(1, "fleet/static-roles/worker")
	p.seesAccount("fleet/static-roles/worker", "due ", `it has no user "worker"`)
	a.Do("ACL", "SETUSER", "worker", "on")
	p.sees("No rotation is failing")

	p.press("main", "Show all")
	p.until("the whole list", `document.querySelector(".pager")`)
	p.typeInto("#filter", "app7")
	rows(50, "fleet/static-roles/app700")
	p.press("main", "Next page")
	rows(50, "fleet/static-roles/app750")
	p.sees("Last page")
}
