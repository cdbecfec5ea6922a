//go:build system

package ui

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// TestPreview: the dialog shows what a revocation would end, and no more than that ends: if there are more leases by then, it shows the
// new number. The revocation can be paused in the dialog and resumed among the jobs.
func TestPreview(t *testing.T) {
	s, open := newTarget(t), make(chan struct{})
	release := sync.OnceFunc(func() { close(open) })
	t.Cleanup(release)
	s.pause = func(int) { <-open }
	s.hooks(t, "ahead", "ci")
	lease := func() string {
		id, _ := ask(t, 200, "POST", "ahead/creds/ci", `{"ttl":"30m"}`)["lease_id"].(string)
		return id
	}
	id := lease()
	lease()

	p := newTab(t, cluster.Nodes[1])
	p.expect("status of 409", "status of 404")
	p.logIn(cluster.Token)
	p.goTo("leases/ahead")
	p.press("main", "Revoke all …")
	p.until("the count", `document.querySelector("dialog [data-count]")?.textContent === "2 leases"`)
	for name, want := range map[string]string{"Who": "root 2", "What": "ci at ahead/ 2", "Examples": id} {
		got := js[string](p, fmt.Sprintf(`document.querySelector('dialog [data-preview=%q] dd').innerText`, name))
		if !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}

	late := lease()
	p.keys("ahead")
	p.press("dialog", "Revoke 2 leases")
	p.until("the new count", `document.querySelector("dialog [data-count]")?.textContent === "3 leases"`)
	p.sees("There are now more leases than were shown, so nothing was revoked.")
	if ttlOf(t, id) == 0 {
		t.Fatal("leases were revoked although there were more than was shown")
	}

	p.keys(kb.Enter) // what was typed is still there
	p.press("dialog", "Pause")
	p.sees("Paused: nothing more is destroyed")
	if ttlOf(t, late) > 0 {
		t.Error("a lease lives although its revocation has begun")
	}

	p.press("dialog", "See all jobs")
	p.until("the job, paused", `document.querySelector(".jobs [data-job] .badge")?.textContent === "paused"`)
	p.press(".jobs", "Rate …")
	p.typeInto("dialog input", "500")
	p.press("dialog", "Set")
	p.sees("at most 500 per second")

	release()
	p.press(".jobs", "Resume")
	p.until("its end", `[...document.querySelectorAll("tr[data-job]")].some((r) => r.textContent.includes("ahead"))`)
}

// TestPreviewOfToken: who revokes the lease of a token sees first what the token has leased, since that ends too.
func TestPreviewOfToken(t *testing.T) {
	mount(t, "family", "lease", "{}")
	parent := token(t, "parent", `path "family/*" { capabilities = ["create", "update"] }`)
	child := issueAs(t, parent, "family/child", "1h")
	p := newTab(t, cluster.Nodes[2])
	p.expect("status of 400")
	p.logIn(cluster.Token)
	p.goTo("leases/auth/token?display_name=token-parent")
	p.until("the lease of the token", `document.querySelectorAll(".found [data-lease] a").length > 0`)
	js[bool](p, `document.querySelector(".found [data-lease] a").click() ?? true`)
	p.press("main", "Revoke …")
	p.sees("With it ends 1 other lease", child)
	p.press("dialog", "Revoke 2 leases")
	p.sees("This lease has ended")
	if ttlOf(t, child) != 0 {
		t.Error("what the token has leased lives on")
	}
}
