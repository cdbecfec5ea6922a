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

	"github.com/leasehold/leasehold/client"
)

// screenshotsVar names the directory for the pictures.
const screenshotsVar = "LEASEHOLD_SCREENSHOTS"

// TestScreenshots takes pictures of every page in both themes, with realistic leases.
func TestScreenshots(t *testing.T) {
	dir := os.Getenv(screenshotsVar)
	if dir == "" {
		t.Fatalf("%s is not set: run scripts/screenshots.sh", screenshotsVar)
	}
	lived := fillCluster(t)
	cache := rotating(t)
	locked(t)
	if _, errs, code := cluster.CLI("operator", "raft", "snapshot", "save", filepath.Join(t.TempDir(), "backup.snap")); code != 0 {
		t.Fatal(errs)
	}
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 400", "status of 429")
	shoot(p, dir, "login", `document.querySelector("#token")`)
	p.logIn(cluster.Token)
	p.until("a minute of rates", `document.querySelector(".spark polyline")?.points.length >= 20`)
	places := []struct{ name, place, ready string }{
		{"overview", "overview", `document.querySelector(".expiry") && document.querySelectorAll(".strip li").length === 3`},
		{"leases", "leases/database/creds/app",
			`document.querySelectorAll(".leases tbody tr").length > 10 && document.querySelector(".tree .here")`},
		{"lease", "lease/" + lived, `document.querySelector(".life")`},
		{"irrevocable", "irrevocable", `document.querySelector(".group")`},
		{"jobs", "jobs", `document.querySelector(".jobs [data-job]")`},
		{"cluster", "cluster", `document.querySelectorAll("[data-node]").length === 3`},
		{"engines", "engines", `document.querySelectorAll(".engine").length > 4`},
		{"quotas", "quotas", `document.querySelector("[data-quota]") && document.querySelector("[data-rate]")`},
		{"locks", "locks", `document.querySelectorAll("[data-waiter]").length === 2`},
		{"rotations", "rotations", `document.querySelector("[data-account]")`},
	}
	for _, c := range places {
		if c.name == "rotations" { // only now, since the failure would show on other views too
			cache.failingRole("worker")
			c.ready = `document.querySelector("[data-account] .said")`
		}
		p.goTo(c.place)
		shoot(p, dir, c.name, c.ready)
	}
	ask(t, 204, "DELETE", "cache/static-roles/worker", "")
	p.goTo("leases/database")
	p.press("main", "Revoke all …")
	shoot(p, dir, "revoke-prefix", `document.querySelector("dialog .typed")`)
	p.press("dialog", "Cancel")

	p.run(chromedp.EmulateViewport(narrow, 780, chromedp.EmulateMobile, chromedp.EmulateScale(2)))
	choose(p, "light")
	for _, c := range places {
		p.goTo(c.place)
		p.until(c.name, c.ready)
		p.until("no sideways scrolling of "+c.name, `document.documentElement.scrollWidth <= 360`)
		p.run(chromedp.Sleep(250 * time.Millisecond))
		write(p, filepath.Join(dir, c.name+"-360.png"))
	}
	shootNodeDown(p, dir)
}

// shootNodeDown kills a follower other than the first node, which serves the page.
func shootNodeDown(p *tab, dir string) {
	leader, err := cluster.Leader()
	if err == nil {
		_, err = cluster.Script("kill", []string{"3", "3", "2"}[leader])
	}
	if err != nil {
		p.t.Fatal(err)
	}
	p.goTo("overview")
	shoot(p, dir, "node-down", `/\d\ds ago/.test(document.querySelector("[data-node-down]")?.innerText)`)
}

const (
	wide, high = 1080, 800 // shown at the width of a text column, where a page of 1280 points is too small to read
	narrow     = 360
	tallest    = 1120 // longer pages are cut off
)

// shoot waits until the page is ready, and takes pictures of its full height in both themes.
func shoot(p *tab, dir, name, ready string) {
	p.t.Helper()
	p.until(name, ready)
	for _, theme := range []string{"light", "dark"} {
		choose(p, theme)
		p.run(chromedp.EmulateViewport(wide, high), chromedp.Sleep(250*time.Millisecond))
		if long := js[int64](p, "document.documentElement.scrollHeight"); long > high {
			p.run(chromedp.EmulateViewport(wide, min(long, tallest)), chromedp.Sleep(250*time.Millisecond))
		}
		write(p, filepath.Join(dir, name+"-"+theme+".png"))
	}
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
	for _, m := range []string{"database", "aws", "rabbitmq", "ssh", "kafka"} {
		mount(t, m, "lease", "{}")
	}
	ttls := []string{"5m", "12m", "40m", "50m", "1h", "3h", "5h", "8h", "20h", "72h", "200h"}
	roles := []struct {
		path string
		n    int
	}{
		{"database/creds/app", 2840}, {"database/creds/readonly", 611}, {"database/creds/migrations", 7}, {"database/creds/reporting", 94},
		{"aws/creds/deploy", 128}, {"aws/creds/backup", 19}, {"aws/sts/build", 367}, {"kafka/creds/ingest", 1460},
		{"kafka/creds/billing", 233}, {"rabbitmq/creds/worker", 402}, {"ssh/creds/ops", 16},
	}
	lived = issue(t, "database/creds/app", "6m")
	for _, r := range roles {
		sendMany(t, r.n, func(i int) (string, string) {
			return r.path, fmt.Sprintf(`{"ttl":%q,"labels":{"team":"payments","env":"production"}}`, ttls[(i*7+len(r.path))%len(ttls)])
		})
	}
	sendMany(t, 180, func(i int) (string, string) {
		return "auth/token/create", fmt.Sprintf(`{"policies":["default"],"display_name":"ci-%d","ttl":"12h"}`, i)
	})
	revoked(t)
	failing(t)
	limited(t)
	ask(t, 200, "PUT", "sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":"6m"}`, lived))
	renewed, spent := leasesBelow(t, "database/creds/readonly")[0], leasesBelow(t, "kafka/creds/ingest")
	go func() { // so that the pictures show rates above zero
		for i := range 4000 {
			_, _, _ = cluster.Do(1, "POST", "/v1/rabbitmq/creds/worker", fmt.Sprintf(`{"ttl":"%ds"}`, 20+i%40))
			for range i % 4 {
				_, _, _ = cluster.Do(1, "PUT", "/v1/sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":"90m"}`, renewed))
			}
			if i%3 == 0 && i/3 < len(spent) {
				_, _, _ = cluster.Do(1, "PUT", "/v1/sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, spent[i/3]))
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
	slow.pause = func(revoked int) { // the target pauses half way, so that the picture shows an unfinished job on any machine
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
		"lease-count/database": `{"path":"database","max_leases":4000}`, "lease-count/kafka": `{"path":"kafka","max_leases":5000}`,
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
	a := newAccounts(t, "", "cache")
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
