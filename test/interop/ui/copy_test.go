//go:build system

package ui

import (
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestCopy uses the copy button beside a command by keyboard, because browsers allow access to the clipboard only after a user's action,
// and then pastes the text.
func TestCopy(t *testing.T) {
	const (
		command = "leasehold lock -namespace=copy locks/nightly -- sleep 60"
		button  = `document.querySelector('[aria-label="Copy for Command line"]')`
		said    = button + `.closest(".copyable").querySelector("[role=status]").textContent`
	)
	team(t, "copy")
	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("locks?namespace=copy")
	p.sees(command)

	js[bool](p, button+".focus() ?? true")
	p.keys(kb.Enter)
	p.until("that it is copied", said+` === "Copied"`)

	js[bool](p,
		`(document.body.append(Object.assign(document.createElement("textarea"), { id: "paste" })),
		document.getElementById("paste").focus(), true)`)
	p.run(chromedp.KeyEvent("v", chromedp.KeyModifiers(chromedp.ModifierCtrl), func(k *input.DispatchKeyEventParams) {
		k.Commands = []string{"paste"}
	}))
	p.until("something pasted", `document.getElementById("paste").value !== ""`)
	if got := js[string](p, `document.getElementById("paste").value`); got != command {
		t.Errorf("copied %q, shown is %q", got, command)
	}
	js[bool](p, `document.getElementById("paste").remove() ?? true`)
	p.until("the word gone again", said+` === ""`)

	// Without a clipboard, as over plain HTTP to another machine, the text is selected.
	js[bool](p, `(Object.defineProperty(navigator, "clipboard", { value: undefined }), true)`)
	p.press(".copyable", "Copy")
	p.sees("Selected: press Ctrl+C")
	if got := js[string](p, "getSelection().toString()"); got != command {
		t.Errorf("selected is %q", got)
	}
}
