//go:build manual

package ui

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// TestPicturesOfManyTeams takes pictures of a cluster with 100 teams and 100,000 leases: wide and on a phone, in both themes.
func TestPicturesOfManyTeams(t *testing.T) {
	dir := os.Getenv(screenshotsVar)
	if dir == "" {
		t.Fatalf("%s is not set: run scripts/screenshots.sh", screenshotsVar)
	}
	fillTeams(t)
	busiest := fillPeople(t)

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	for name, view := range map[string]scene{
		"teams":   {"overview", `document.querySelector(".teams")?.innerText.includes("full") && document.querySelector(".strip li")`},
		"leases":  {"leases", `document.querySelector(".leases [data-team]")`},
		"users":   usersScene,
		"engines": {"engines", `document.querySelector(".engine")`},
		"stuck":   {"irrevocable?namespace=risk-us", `document.querySelector(".group")`},
		"past":    pastScene(busiest),
		"search":  personScene,
	} {
		p.show(view)
		shootAll(p, dir, name)
	}

	p.showRevocation()
	shootAll(p, dir, "revoke-person")
}

var (
	personScene = scene{"leases?q=sam&display_name=sam", `document.querySelector(".holdings")`}
	usersScene  = scene{"leases/postgresql/creds/readonly?namespace=shop", `document.querySelector(".trail .mono") &&
		document.querySelector("[data-username]")`}
)

func pastScene(at string) scene {
	return scene{"leases?mount=postgresql&existed_at=" + url.QueryEscape(at), `document.querySelector("[data-existed-at]")`}
}

// showRevocation opens the dialog that would revoke the person of personScene.
func (p *tab) showRevocation() {
	p.show(personScene)
	p.press(".holdings", "Revoke in root …")
	p.until("the confirmation", `document.querySelector("dialog .typed")`)
}

// shootAll takes the pictures of what the page shows: wide and on a phone, in both themes.
func shootAll(p *tab, dir, name string) {
	for _, theme := range []string{"light", "dark"} {
		shoot(p, dir, name, theme)

		p.run(chromedp.EmulateViewport(narrow, tallest), chromedp.Sleep(250*time.Millisecond))
		p.until("no sideways scrolling of "+name, fmt.Sprint("document.documentElement.scrollWidth <= ", narrow))
		write(p, filepath.Join(dir, name+"-phone-"+theme+".png"))
	}
}

// fillPeople has people take database users in two teams, one of them also with a child token and an orphan. It returns a time at which
// all those users existed. One is gone by now.
func fillPeople(t *testing.T) (busiest string) {
	database := dbtest.StartPostgres(t)
	for _, namespace := range []string{"shop", "billing"} {
		mountPostgres(t, database, namespace+"/", "postgresql")
	}

	const rules = `path "+/postgresql/creds/readonly" { capabilities = ["read"] }
path "auth/token/create*" { capabilities = ["update", "sudo"] }`
	const inShop, inBilling = "shop/postgresql/creds/readonly", "billing/postgresql/creds/readonly"
	ask(t, 204, "POST", "sys/auth/userpass", `{"type":"userpass"}`)

	sam := logInByPassword(t, "", "sam", rules)
	takeUser(t, sam, inShop)
	takeUser(t, createToken(t, sam, "root", "-display-name=terraform"), inBilling)
	takeUser(t, createToken(t, sam, "root", "-orphan", "-ttl=72h", "-display-name=nightly-report"), inBilling)
	for _, name := range []string{"ann", "carol", "dave"} {
		takeUser(t, logInByPassword(t, "", name, rules), inShop)
	}

	// People ask for whole seconds.
	time.Sleep(time.Second)
	busiest = time.Now().Format(time.RFC3339)
	ask(t, 204, "PUT", "sys/leases/revoke-prefix/auth/userpass/login/dave", `{"sync":true}`)
	return busiest
}

// fillTeams creates teams of different sizes. One has a full quota, and one has irrevocable leases.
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

	ask(t, 204, "POST", "sys/quotas/lease-count/shop", `{"path":"shop/","max_leases":5000}`)
	ask(t, 200, "POST", "sys/quotas/lease-count/data-eu", `{"path":"data-eu/","max_leases":1730}`)

	s := newTarget(t)
	s.hooksIn(t, "risk-us/", "vpn", "contractor")
	s.irrevocableIn(t, "risk-us/", "vpn", "contractor", 3, refusal{409, "the account is in use"})
}
