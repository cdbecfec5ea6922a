//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// TestTokenEnds: if the token ends while its page is open, the page returns to the log-in and shows the reason. After a log-in
// with another token it continues at the same place.
func TestTokenEnds(t *testing.T) {
	mount(t, "ends", "lease", "{}")
	issue(t, "ends/one", "1h")
	for _, c := range []struct {
		name string
		end  func(token string)
	}{
		{"its time is up", func(token string) {
			ask(t, 200, "POST", "auth/token/renew", fmt.Sprintf(`{"token":%q,"increment":"1s"}`, token))
		}},
		{"somebody revokes it", func(token string) { ask(t, 204, "POST", "auth/token/revoke", fmt.Sprintf(`{"token":%q}`, token)) }},
	} {

		t.Run(c.name, func(t *testing.T) {
			auth, _ := ask(t, 200, "POST", "auth/token/create",
				`{"policies":["root"],"display_name":"short","ttl":"1h"}`)["auth"].(map[string]any)
			short, _ := auth["client_token"].(string)

			p := newTab(t, cluster.Nodes[1])
			p.expect("status of 403")
			p.logIn(short)
			p.goTo("leases/ends")
			p.press("main", "Revoke all …")
			p.sees("Revoke a prefix")

			c.end(short)
			p.sees("Your token has ended: log in with another.")
			p.until("no dialog", `!document.querySelector("dialog")`)
			p.until("the focus in the field", `document.activeElement.id === "token"`)
			if left := js[string](p, `JSON.stringify(sessionStorage) + document.querySelector("#token").value`); left != "{}" {
				t.Errorf("left behind is %s", left)
			}
			if js[bool](p, `document.body.innerText.includes("ends/")`) {
				t.Error("what the token saw is still shown")
			}

			p.keys(cluster.Token)
			p.keys(kb.Enter)
			p.until("the place that was left", `document.querySelector(".trail h1")?.textContent === "ends/"`)
		})
	}
}

// TestNamespace: the namespace that was chosen at the log-in is sent with every request except those about the cluster, and the
// page shows only that namespace.
func TestNamespace(t *testing.T) {
	ask(t, 200, "POST", "sys/namespaces/tenant", "{}")
	ask(t, 204, "POST", "tenant/sys/mounts/inner", `{"type":"lease"}`)
	mount(t, "outer", "lease", "{}")
	outside := issue(t, "outer/one", "1h")
	inside, _ := ask(t, 200, "POST", "tenant/inner/one", `{"ttl":"1h"}`)["lease_id"].(string)

	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404", "status of 400")
	p.typeInto("#token", cluster.Token)
	p.typeInto("#namespace", "nowhere")
	p.keys(kb.Enter)
	p.sees("There is no such namespace.")

	js[bool](p, `(document.querySelector("#namespace").value = "", true)`)
	p.typeInto("#namespace", "/tenant/")
	p.keys(kb.Enter)
	p.sees("What expires next", "logged in at tenant")

	p.goTo("leases")
	p.until("the mount of the namespace", `[...document.querySelectorAll(".leases .name")].some((n) => n.textContent === "inner/")`)
	if js[bool](p, `document.body.innerText.includes("outer/")`) {
		t.Error("a mount of the root namespace is shown")
	}

	p.goTo("lease/" + inside)
	p.sees("Facts", "tenant/")
	p.typeInto("#increment", "2h")
	p.keys(kb.Enter)
	p.sees("Renewed: it lives 2h from now.")

	p.goTo("lease/" + outside)
	p.sees("There is no such lease")

	for _, place := range []string{"irrevocable", "jobs", "cluster"} {
		p.goTo(place)
		p.until("the data of "+place, `document.querySelector("main").getAttribute("aria-busy") === "false"`)
		p.isIn("tenant")
	}
	p.sees("Members")

	ofCluster := []string{"/v1/sys/health", "/v1/sys/ha-status", "/v1/sys/leader", "/v1/sys/storage/raft/autopilot/state",
		"/v1/sys/quotas/usage"}
	n := 0
	for _, r := range p.requests() {
		want := "tenant"
		for _, path := range ofCluster {
			if strings.HasPrefix(r.URL, p.at+path) {
				want = ""
			}
		}
		got, _ := r.Headers["X-Vault-Namespace"].(string)
		if got == "nowhere" || strings.HasPrefix(r.URL, p.at+"/v1/sys/internal/ui/mounts") { // before the log-in
			continue
		}
		if got == "" && strings.HasSuffix(r.URL, "/sys/capabilities-self") { // whether the views of the cluster are offered
			continue
		}
		if got != want {
			t.Errorf("%s %s goes to namespace %q, want %q", r.Method, r.URL, got, want)
		}
		n++
	}
	if n < 10 {
		t.Errorf("%d requests were looked at", n)
	}
}
