//go:build manual

package ui

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// TestPicturesOfManyTeams takes pictures of a cluster with 100 teams and 100,000 leases: wide and on a phone, in both themes.
func TestPicturesOfManyTeams(t *testing.T) {
	dir := os.Getenv(screenshotsVar)
	if dir == "" {
		t.Fatalf("%s is not set: run scripts/screenshots.sh", screenshotsVar)
	}
	fillTeams(t)

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	for name, view := range map[string]scene{
		"teams":  {"overview", `document.querySelector(".teams")?.innerText.includes("full") && document.querySelector(".strip li")`},
		"search": {"leases?q=sam&display_name=sam", `document.querySelector(".holdings")`},
	} {
		p.show(view)
		for _, theme := range []string{"light", "dark"} {
			shoot(p, dir, name, theme)

			p.run(chromedp.EmulateViewport(narrow, tallest), chromedp.Sleep(250*time.Millisecond))
			p.until("no sideways scrolling of "+name, fmt.Sprint("document.documentElement.scrollWidth <= ", narrow))
			write(p, filepath.Join(dir, name+"-phone-"+theme+".png"))
		}
	}
}

// fillTeams creates teams of different sizes. One has a full quota, one has irrevocable leases, and a person holds leases in two.
func fillTeams(t *testing.T) {
	const item = `{"operation":"issue","path":"orders/creds/app","ttl":"%dm"}`
	names := []string{"shop", "billing", "search", "data", "mobile", "logistics", "support", "accounts", "growth", "risk"}
	regions := []string{"", "-eu", "-us", "-asia", "-staging", "-dev", "-batch", "-edge", "-labs", "-legacy"}

	for i := range len(names) * len(regions) {
		name := names[i%len(names)] + regions[i/len(names)]
		team(t, name, "orders")

		// The sizes fall from 1,990 to 10, which makes 100,000 in all.
		items := strings.Repeat(fmt.Sprintf(item, 20+i*i)+",", 1990-20*i)
		ask(t, 200, "POST", name+"/sys/leases/batch", `{"items":[`+strings.TrimSuffix(items, ",")+`]}`)
	}

	ask(t, 204, "POST", "sys/auth/userpass", `{"type":"userpass"}`)
	sam := logInByPassword(t, "", "sam", `path "+/orders/creds/readonly" { capabilities = ["create", "update"] }`)
	issueAs(t, sam, "shop/orders/creds/readonly", "30m")
	issueAs(t, sam, "billing/orders/creds/readonly", "45m")

	ask(t, 204, "POST", "sys/quotas/lease-count/shop", `{"path":"shop/","max_leases":5000}`)
	ask(t, 200, "POST", "sys/quotas/lease-count/data-eu", `{"path":"data-eu/","max_leases":1730}`)

	s := newTarget(t)
	s.hooksIn(t, "risk-us/", "vpn", "contractor")
	s.irrevocableIn(t, "risk-us/", "vpn", "contractor", 3, refusal{409, "the account is in use"})
}
