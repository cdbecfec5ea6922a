//go:build system

package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestCopy uses the copy buttons beside the commands by keyboard, because browsers allow access to the clipboard only after a
// user's action, and then pastes the text.
func TestCopy(t *testing.T) {
	mount(t, "copy", "lease", "{}")
	id := issue(t, "copy/one", "1h")
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("lease/" + id)
	p.until("the commands", `document.querySelectorAll(".copyable").length === 2`)
	for _, c := range []struct {
		label string
		want  []string
	}{
		{"Command line", []string{"export VAULT_ADDR=" + cluster.Nodes[0], "leasehold lease renew " + id}},
		{"curl", []string{"curl --request PUT", `"X-Vault-Token: $VAULT_TOKEN"`, fmt.Sprintf(`{"lease_id":%q}`, id),
			cluster.Nodes[0] + "/v1/sys/leases/renew"}},
	} {
		button := fmt.Sprintf(`document.querySelector('[aria-label="Copy for %s"]')`, c.label)
		p.until("the button", button)
		js[bool](p, button+".focus() ?? true")
		p.keys(kb.Enter)
		said := button + `.closest(".copyable").querySelector("[role=status]").textContent`
		p.until("that it is copied", said+` === "Copied"`)
		js[bool](p,
			`(document.body.append(Object.assign(document.createElement("textarea"), { id: "paste" })),
			document.getElementById("paste").focus(), true)`)
		p.run(chromedp.KeyEvent("v", chromedp.KeyModifiers(chromedp.ModifierCtrl), func(k *input.DispatchKeyEventParams) {
			k.Commands = []string{"paste"}
		}))
		p.until("something pasted", `document.getElementById("paste").value !== ""`)
		got := js[string](p, `document.getElementById("paste").value`)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("copied for %s: %q, want %q in it", c.label, got, want)
			}
		}
		if strings.Contains(got, cluster.Token) {
			t.Errorf("the token is copied for %s", c.label)
		}
		if shown := js[string](p, button+`.closest(".copyable").querySelector("code").textContent`); got != shown {
			t.Errorf("copied %q, shown is %q", got, shown)
		}
		js[bool](p, `document.getElementById("paste").remove() ?? true`)
		p.until("the word gone again", said+` === ""`)
	}
	// Without a clipboard, as over plain HTTP to another machine, the text is selected.
	js[bool](p, `(Object.defineProperty(navigator, "clipboard", { value: undefined }), true)`)
	p.press(".copyable", "Copy")
	p.sees("Selected: press Ctrl+C")
	if got := js[string](p, "getSelection().toString()"); !strings.Contains(got, "leasehold lease renew "+id) {
		t.Errorf("selected is %q", got)
	}
}
