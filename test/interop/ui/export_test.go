//go:build system

package ui

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// keepFiles makes the page remember the files that it hands to the browser.
func (p *tab) keepFiles() {
	js[bool](p, `(() => {
		const create = URL.createObjectURL;
		globalThis.files = [];
		URL.createObjectURL = (file) => (files.push(file), create(file));
		return true;
	})()`)
}

// savedFile returns the last of those files.
func (p *tab) savedFile() string {
	p.t.Helper()
	const read = `files.at(-1).arrayBuffer().then((bytes) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes))`
	saved, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](read, chromedp.EvalAwaitPromise))
	if err != nil {
		p.t.Fatal(err)
	}
	return saved
}

// changeTables answers each request for a table with a function of the first page's response, and the number of the request.
func (p *tab) changeTables(change string) {
	js[bool](p, `(() => {
		const send = globalThis.plainFetch ??= fetch, change = `+change+`;
		let n = 0;
		globalThis.fetch = async (url, how) => String(url).includes("format=csv")
			? change(await send(String(url).replace(/&after=.*/, ""), how), ++n) : send(url, how);
		return true;
	})()`)
}

func TestExportSavesTheFileOfTheCommandLine(t *testing.T) {
	team(t, "audited", "db")
	team(t, "audited/007", "db")
	for _, name := range []string{"007", "oct-2026", "1e5", "true", "12", "Doe"} {
		ask(t, 204, "POST", "audited/auth/token/roles/"+name, `{"token_explicit_max_ttl":"1h"}`)
		ask(t, 200, "POST", "audited/auth/token/create/"+name, `{"policies":["default"],"display_name":"a, \"b\"; =c"}`)
	}
	issue(t, "audited/007/db/app", "1h")

	// With so many, the file has two pages.
	item := `{"operation":"issue","path":"db/app","ttl":"1h"}`
	for range 2 {
		ask(t, 200, "POST", "audited/sys/leases/batch", `{"items":[`+strings.Repeat(item+",", 4999)+item+`]}`)
	}
	t.Cleanup(func() { ask(t, 204, "DELETE", "audited/sys/mounts/db", "") })

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.keepFiles()
	p.goTo("leases?namespace=audited")
	p.isIn("audited")
	p.press("main", "Export")
	p.sees("Saved 10,007 leases as leases-audited-")

	saved := p.savedFile()
	written, stderr, code := cluster.CLI("lease", "search", "-namespace=audited", "-all-namespaces", "-format=csv")
	if code != 0 {
		t.Fatalf("the command has ended with %d, %s and %.1000s, want 0", code, stderr, written)
	}
	if !strings.Contains(written, ",'oct-2026,") {
		t.Fatalf("the command has written %.1000s and said %s, want a field 'oct-2026", written, stderr)
	}
	if saved != written {
		t.Errorf("the page has saved\n%.2000s\nand the command has written\n%.2000s", saved, written)
	}
}

func TestAnExportThatIsNotWholeSavesNothing(t *testing.T) {
	team(t, "unsaved", "db")
	issue(t, "unsaved/db/app", "1h")
	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.keepFiles()
	p.goTo("leases/db?namespace=unsaved&display_name=root")
	p.isIn("unsaved")

	// Each page claims to have a successor, and has its row 10,000 times.
	const endless = `async (r) => {
		const [titles, row] = (await r.text()).split("\n");
		return new Response(titles + "\n" + (row + "\n").repeat(10000),
			{ headers: { "X-Leasehold-Child-Namespaces": "true", "X-Leasehold-Next": "more" } });
	}`

	for _, c := range []struct{ change, sees string }{
		{`(r, n) => n === 1 ? (` + endless + `)(r) : new Response('{"errors":["no leader"]}', { status: 503 })`, "No leader."},
		{`async (r) => new Response((await r.text()).slice(0, -9), { headers: r.headers })`, "was cut short"},
		{endless, "leasehold lease search -namespace=unsaved -all-namespaces -format=csv -display-name=root db/ > leases.csv"},
	} {
		p.changeTables(c.change)
		p.press("main", "Export")
		p.sees("Nothing was saved", c.sees)
		p.press("dialog", "Close")
	}

	if n := js[int](p, "files.length"); n > 0 {
		t.Errorf("%d files were saved", n)
	}
}

func TestExportHasEndedLeasesInAnyOrderAndSavesNoEmptyFile(t *testing.T) {
	team(t, "sorted")
	s := newTarget(t)
	s.hooksIn(t, "sorted/", "vpn", "staff")
	s.irrevocableIn(t, "sorted/", "vpn", "staff", 2, refusal{403, "not now"})
	ask(t, 200, "POST", "sorted/vpn/creds/staff", "{}")
	p := newTab(t, cluster.Nodes[2])
	p.logIn(cluster.Token)

	p.goTo("leases?namespace=sorted&role=staff&sort=expire_time")
	p.sees("staff at vpn")
	p.press("main", "Export")
	p.sees("Saved 3 leases")
	p.press("dialog", "Close")

	p.goTo("leases?namespace=sorted&role=nobody")
	p.sees("No match")
	p.press("main", "Export")
	p.sees("Nothing was saved: no lease meets these filters")
}
