//go:build manual

package ui

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/client"
)

// screenshotsVar names the directory for the pictures.
const screenshotsVar = "LEASEHOLD_SCREENSHOTS"

// scene is a place of the page, with an expression that is true once it shows its data.
type scene struct{ place, ready string }

var (
	overviewScene = scene{"overview", `document.querySelector(".expiry") && document.querySelectorAll(".strip li").length === 3`}
	leasesScene   = scene{"leases/database/creds/app",
		`document.querySelectorAll(".leases tbody tr").length > 10`}
	locksScene     = scene{"locks", `document.querySelectorAll("[data-waiter]").length === 2`}
	rotationsScene = scene{"rotations", `document.querySelector("[data-account]")`}
)

// TestScreenshots takes the pictures that the documents show. Then it adds failures, and checks every view with that data.
func TestScreenshots(t *testing.T) {
	dir := os.Getenv(screenshotsVar)
	if dir == "" {
		t.Fatalf("%s is not set: run scripts/screenshots.sh", screenshotsVar)
	}
	lived := fillCluster(t)
	redis := rotating(t)
	locked(t)
	if _, errs, code := cluster.CLI("operator", "raft", "snapshot", "save", filepath.Join(t.TempDir(), "backup.snap")); code != 0 {
		t.Fatal(errs)
	}
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 400", "status of 429")
	p.until("the login form", `document.querySelector("#token")`)
	choose(p, "dark")
	p.logIn(cluster.Token)
	p.until("a minute of rates", `document.querySelector(".spark polyline")?.points.length >= 20`)
	shootHealthy(p, dir)
	shootNodeDown(p, dir)
	shootDeveloper(t, dir)
	shootPeople(t, p, dir)

	revoked(t)
	failing(t)
	redis.failingRole("worker")
	checkViews(p, lived)
	ask(t, 204, "DELETE", "redis/static-roles/worker", "")
}

func shootHealthy(p *tab, dir string) {
	p.show(overviewScene)
	p.until("a healthy cluster", `!document.querySelector(".notice, .banner, .bad-text")`)
	shoot(p, dir, "overview", "light")
	shoot(p, dir, "overview", "dark")
	p.show(locksScene)
	shoot(p, dir, "locks", "light")
	p.show(rotationsScene)
	shoot(p, dir, "rotations", "light")
}

// shootDeveloper shows the first page of somebody who may use two roles, and has taken a login.
func shootDeveloper(t *testing.T, dir string) {
	database := dbtest.StartPostgres(t)
	ask(t, 204, "POST", "sys/mounts/postgresql", `{"type":"database","description":"The shop's database","config":{"default_lease_ttl":"1h"}}`)
	ask(t, 204, "POST", "postgresql/config/main", fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","allowed_roles":"*",
		"connection_url":%q,"username":%q,"password":%q,"client_url":"postgresql://db.example.com/app?sslmode=verify-full"}`,
		database.URL(database.Addr), database.User, database.Password))
	for role, limit := range map[string]string{"readonly": "8h", "migrations": "30m"} {
		ask(t, 204, "POST", "postgresql/roles/"+role,
			fmt.Sprintf(`{"db_name":"main","max_ttl":%q,"creation_statements":"CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"}`, limit))
	}

	p := newTab(t, cluster.Nodes[0])
	p.logIn(token(t, "developer", `path "postgresql/creds/*" { capabilities = ["read"] }`))
	p.press(`[data-offer="postgresql/creds/readonly"]`, "Take a credential")
	p.sees("It is shown only once.")
	p.press("dialog", "Close")
	p.until("the lease", `document.querySelector("[data-lease]")`)
	shoot(p, dir, "mine", "light")
	ask(t, 204, "DELETE", "sys/mounts/postgresql", "")
}

// shootPeople shows the database users of two teams, who had them at a time, and the revocation of a person.
func shootPeople(t *testing.T, p *tab, dir string) {
	team(t, "shop")
	team(t, "billing")
	busiest := fillPeople(t)

	p.show(usersScene)
	shoot(p, dir, "leases", "light")
	p.show(pastScene(busiest))
	shoot(p, dir, "past", "light")
	p.showRevocation()
	shoot(p, dir, "revoke-person", "light")
	p.press("dialog", "Cancel")
}

// shootNodeDown kills a follower other than the first node, which serves the page, and starts it again afterwards.
func shootNodeDown(p *tab, dir string) {
	leader, err := cluster.Leader()
	if err != nil {
		p.t.Fatal(err)
	}
	follower := []string{"3", "3", "2"}[leader]
	if _, err := cluster.Script("kill", follower); err != nil {
		p.t.Fatal(err)
	}
	p.show(scene{"overview", `/\d\ds ago/.test(document.querySelector("[data-node-down]")?.innerText)`})
	shoot(p, dir, "node-down", "light")
	if _, err := cluster.Script("start", follower); err != nil {
		p.t.Fatal(err)
	}
	p.show(scene{"cluster", `document.querySelectorAll("[data-node] .badge.good").length === 3`})
}

// checkViews opens every view in both themes, and checks that it fits a phone.
func checkViews(p *tab, lease string) {
	for _, v := range []scene{
		overviewScene, leasesScene, locksScene,
		{"lease/" + lease, `document.querySelector(".life")`},
		{"irrevocable", `document.querySelector(".group")`},
		{"jobs", `document.querySelector(".jobs [data-job]")`},
		{"cluster", `document.querySelectorAll("[data-node]").length === 3`},
		{"engines", `document.querySelectorAll(".engine").length > 4`},
		{"quotas", `document.querySelector("[data-quota]") && document.querySelector("[data-rate]")`},
		{"rotations", `document.querySelector("[data-account] .said")`},
	} {
		p.run(chromedp.EmulateViewport(wide, high))
		choose(p, "dark")
		p.show(v)
		choose(p, "light")
		p.run(chromedp.EmulateViewport(narrow, 780, chromedp.EmulateMobile, chromedp.EmulateScale(2)))
		p.until("no sideways scrolling of "+v.place, fmt.Sprint("document.documentElement.scrollWidth <= ", narrow))
	}
}

func (p *tab) show(v scene) {
	p.t.Helper()
	p.goTo(v.place)
	p.until(v.place, v.ready)
}

const (
	wide, high = 1080, 800 // shown at the width of a text column, where a page of 1280 points is too small to read
	narrow     = 360
	tallest    = 1120 // longer pages are cut off
)

// shoot takes a picture of the page's full height.
func shoot(p *tab, dir, name, theme string) {
	p.t.Helper()
	choose(p, theme)
	p.run(chromedp.EmulateViewport(wide, high), chromedp.Sleep(250*time.Millisecond))

	const height = `Math.max(document.documentElement.scrollHeight, (document.querySelector("dialog")?.scrollHeight ?? 0) + 96)`
	if long := js[int64](p, height); long > high {
		p.run(chromedp.EmulateViewport(wide, min(long, tallest)), chromedp.Sleep(250*time.Millisecond))
	}
	write(p, filepath.Join(dir, name+"-"+theme+".png"))
}

// choose sets the theme with its button, or directly before the log-in, where there is no button. Afterwards it sets the focus to
// where it is after a navigation.
func choose(p *tab, theme string) {
	p.t.Helper()
	js[bool](p, fmt.Sprintf(`(() => {
		const button = document.querySelector('[data-theme-button=%q]');
		if (button) button.click();
		else document.documentElement.dataset.theme = %[1]q;
		document.querySelector("dialog input, h1")?.focus();
		return true;
	})()`, theme))
}

func write(p *tab, file string) {
	p.t.Helper()
	var picture []byte
	p.run(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		shot, err := cdp.Call(ctx, at, page.CaptureScreenshot, page.CaptureScreenshotParams{})
		picture = shot.Data
		return err
	}))
	picture, err := small(picture)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(file, picture, 0o644); err != nil {
		p.t.Fatal(err)
	}
}

// leasesBelow returns the leases with a prefix.
func leasesBelow(t testing.TB, prefix string) (ids []string) {
	t.Helper()
	data, _ := ask(t, 200, "LIST", "sys/leases/lookup/"+prefix, "")["data"].(map[string]any)
	keys, _ := data["keys"].([]any)
	for _, key := range keys {
		ids = append(ids, fmt.Sprint(prefix, "/", key))
	}
	if len(ids) == 0 {
		t.Fatalf("there are no leases below %s", prefix)
	}
	return ids
}

// fillCluster creates leases as a company might have them. It returns one that is some way through its TTL and was renewed.
func fillCluster(t testing.TB) (lived string) {
	t.Helper()
	for _, m := range []string{"database", "aws", "rabbitmq", "mysql", "webhook"} { // named after engines, but without targets, which fill much faster
		mount(t, m, "lease", "{}")
	}

	ttls := []string{"5m", "12m", "40m", "50m", "1h", "3h", "5h", "8h", "20h", "72h", "200h"}
	roles := []struct {
		path string
		n    int
	}{
		{"database/creds/app", 2840}, {"database/creds/readonly", 611}, {"database/creds/migrations", 7}, {"database/creds/reporting", 94},
		{"aws/creds/deploy", 128}, {"aws/creds/backup", 19}, {"aws/sts/build", 367}, {"mysql/creds/ingest", 1460},
		{"mysql/creds/billing", 233}, {"rabbitmq/creds/worker", 402}, {"webhook/creds/ops", 16},
	}

	lived = issue(t, "database/creds/app", "20m")
	for _, r := range roles {
		sendMany(t, r.n, func(i int) (string, string) {
			return r.path, fmt.Sprintf(`{"ttl":%q,"labels":{"team":"payments","env":"production"}}`, ttls[(i*7+len(r.path))%len(ttls)])
		})
	}
	sendMany(t, 180, func(i int) (string, string) {
		return "auth/token/create", fmt.Sprintf(`{"policies":["default"],"display_name":"ci-%d","ttl":"12h"}`, i)
	})
	limited(t)

	ask(t, 200, "PUT", "sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":"20m"}`, lived))
	renewed, spent := leasesBelow(t, "database/creds/readonly")[0], leasesBelow(t, "mysql/creds/ingest")
	go func() { // so that the pictures show rates above zero
		for i := range 4000 {
			_, _, _ = cluster.Do(0, "POST", "/v1/rabbitmq/creds/worker", fmt.Sprintf(`{"ttl":"%ds"}`, 20+i%40))
			for range i % 4 {
				_, _, _ = cluster.Do(0, "PUT", "/v1/sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":"90m"}`, renewed))
			}
			if i%3 == 0 && i/3 < len(spent) {
				_, _, _ = cluster.Do(0, "PUT", "/v1/sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, spent[i/3]))
			}
			time.Sleep(time.Duration(20+i%7*10) * time.Millisecond)
		}
	}()
	return lived
}

// revoked starts revocation jobs. Some finish, and one has a slow target.
func revoked(t testing.TB) {
	t.Helper()
	for i, path := range []string{"jenkins", "reports", "legacy/eu-west", "staging"} {
		mountPath, _, _ := strings.Cut(path, "/")
		mount(t, mountPath, "lease", "{}")
		sendMany(t, 40+350*i, func(int) (string, string) { return path + "/creds/etl", `{"ttl":"1h"}` })
		ask(t, 202, "PUT", "sys/leases/revoke-prefix/"+path, "")
	}
	slow := newTarget(t)
	slow.pause = func(revoked int) { // the target pauses half way, so that there is an unfinished job on any machine
		if revoked > 560 {
			<-t.Context().Done()
		}
	}
	slow.hooks(t, "vpn", "contractor")
	sendMany(t, 900, func(int) (string, string) { return "vpn/creds/contractor", `{"ttl":"8h"}` })
	ask(t, 202, "PUT", "sys/leases/revoke-prefix/vpn", "")
}

// limited writes quotas. One is nearly full.
func limited(t testing.TB) {
	t.Helper()
	for path, body := range map[string]string{
		"lease-count/database": `{"path":"database","max_leases":4000}`, "lease-count/mysql": `{"path":"mysql","max_leases":5000}`,
		"lease-count/deployments": `{"path":"aws/creds/deploy","max_leases":200}`, "lease-count/all": `{"max_leases":100000}`,
		"rate-limit/all":    `{"rate":20000,"group_by":"none","cluster":true}`,
		"rate-limit/tokens": `{"path":"auth/token","rate":60000,"interval":"1m","block_interval":"30s"}`,
	} {
		ask(t, 204, "POST", "sys/quotas/"+path, body)
	}
}

// failing makes leases irrevocable for different reasons.
func failing(t testing.TB) {
	t.Helper()
	for _, c := range []struct {
		mount, role string
		n           int
		no          refusal
	}{
		{"ldap", "staff", 6, refusal{503, "directory is read-only during maintenance"}},
		{"mail", "relay", 3, refusal{409, "user app-7f3a owns objects"}},
		{"dns", "zone-edit", 2, refusal{401, "the service account has been disabled"}},
	} {
		s := newTarget(t)
		s.hooks(t, c.mount, c.role)
		s.irrevocable(t, c.mount, c.role, c.n, c.no)
	}
}

// rotating creates static roles in different states.
func rotating(t testing.TB) accounts {
	t.Helper()
	a := newAccounts(t, "", "redis")
	a.role("billing", "billing", `"rotation_schedule":"0 3 * * SAT"`)
	a.role("legacy", "erp", `"rotation_period":"168h","paused":true`)
	a.role("shop", "shop", `"rotation_period":"24h","overlap":"15m"`)
	return a
}

// locked takes two locks until the test ends. Two clients wait for one of them.
func locked(t testing.TB) {
	t.Helper()
	mount(t, "locks", "lock", "{}")
	for i, name := range []string{"migrations", "nightly-report", "nightly-report", "nightly-report"} {
		host := fmt.Sprint("worker-", i+1)
		c, err := client.New(client.Config{Addresses: cluster.Nodes, Token: token(t, host, `path "*" { capabilities = ["update"] }`)})
		if err != nil {
			t.Fatal(err)
		}
		lock := c.Lock("locks/"+name, client.LockConfig{TTL: time.Minute, Data: map[string]any{"host": host}})
		go func() {
			_ = lock.Do(t.Context(), func(ctx context.Context, _ *client.HeldLock) error { <-ctx.Done(); return nil })
		}()
	}
}
