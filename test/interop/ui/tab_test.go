//go:build system || manual

package ui

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// patience is the limit of a wait for something to appear. No test measures how long that takes.
const patience = time.Minute

// tab is a tab of the browser. It records faults, such as errors on the console.
type tab struct {
	t   testing.TB
	ctx context.Context
	at  string // the node's address

	mu       sync.Mutex // guards the fields below
	faults   []string
	expected []string // parts of faults that the test causes on purpose
	sent     []*network.Request
}

// newTab opens the page of the node at address without a session.
func newTab(t testing.TB, address string) *tab {
	t.Helper()
	ctx, end := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	// Chromium logs every 404, also that of a lease without a history, and aborts requests when the machine's network changes, as it
	// does when other tests start containers. The page then repeats them.
	p := &tab{t: t, ctx: ctx, at: address, expected: []string{"/v1/sys/leases/history/", "net::ERR_NETWORK_CHANGED"}}
	t.Cleanup(end)
	if err := errors.Join(chromedp.Do(ctx), chromedp.Listen(ctx, p.watch)); err != nil {
		t.Fatal(err)
	}

	p.run(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		_, watching := cdp.Call(ctx, at, network.Enable, network.EnableParams{})
		_, logging := cdp.Call(ctx, at, log.Enable, cdp.Empty{})
		return errors.Join(watching, logging)
	}), chromedp.EmulateViewport(1280, 800), chromedp.Navigate(address+"/ui/"))

	t.Cleanup(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, f := range p.faults {
			t.Errorf("the page: %s", f)
		}
	})
	return p
}

// watch records faults.
func (p *tab) watch(event any) {
	switch e := event.(type) {
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning ||
			e.Type == runtime.ConsoleAPICalledTypeAssert {
			var words []string
			for _, a := range e.Args {
				words = append(words, string(a.Value)+a.Description)
			}
			p.fault("console: %s", strings.Join(words, " "))
		}
	case *runtime.EventExceptionThrown:
		p.fault("exception: %s", thrown(e.ExceptionDetails))
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
			p.fault("log: %s (%s)", e.Entry.Text, e.Entry.URL)
		}
	case *network.EventRequestWillBeSent:
		p.mu.Lock()
		p.sent = append(p.sent, e.Request)
		p.mu.Unlock()

		to, err := url.Parse(e.Request.URL)
		if err != nil || (to.Scheme != "data" && to.Scheme != "blob" && "http://"+to.Host != p.at) {
			p.fault("a request to another host: %s", e.Request.URL)
		}
		if strings.Contains(e.Request.URL, cluster.Token) {
			p.fault("the token is in an address: %s", e.Request.URL)
		}
	}
}

func (p *tab) fault(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.expected {
		if strings.Contains(text, c) {
			return
		}
	}
	p.faults = append(p.faults, text)
}

// expect allows faults that contain one of the texts. For example, Chromium logs each response that is not a success.
func (p *tab) expect(parts ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expected = append(p.expected, parts...)
}

func (p *tab) run(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		p.t.Fatalf("%v; the page shows:\n%s", err, p.shown())
	}
}

// shown returns the text of the page, for the report of a failed test.
func (p *tab) shown() string {
	ctx, cancel := context.WithTimeout(p.ctx, 5*time.Second)
	defer cancel()
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string]("location.href + '\\n' + document.body.innerText"))
	if err != nil {
		return err.Error()
	}
	return text
}

// js evaluates a JavaScript expression in the page.
func js[T any](p *tab, expression string) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.t.Fatalf("%s: %v; the page shows:\n%s", expression, err, p.shown())
	}
	return v
}

// until waits until an expression is true.
func (p *tab) until(what, expression string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	for ; ; time.Sleep(30 * time.Millisecond) {
		seen, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("Boolean("+expression+")"))
		if seen && err == nil {
			return
		}
		if ctx.Err() != nil { // an earlier error may come from the page that was just left
			p.t.Fatalf("never seen: %s (%v); the page shows:\n%s", what, err, p.shown())
		}
	}
}

// sees waits until the page contains all the texts.
func (p *tab) sees(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.until(fmt.Sprintf("%q", text), fmt.Sprintf("document.body?.innerText.includes(%q)", text))
	}
}

// goTo opens a place of the page, such as "leases/aws".
func (p *tab) goTo(place string) {
	p.t.Helper()
	js[string](p, fmt.Sprintf("location.hash = %q", "#/"+place))
}

// requests returns the requests that the page sent to the API.
func (p *tab) requests() []*network.Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.sent), func(r *network.Request) bool { return !strings.HasPrefix(r.URL, p.at+"/v1/") })
}

// press clicks the button or link with a text inside the element that a selector names.
func (p *tab) press(within, text string) {
	p.t.Helper()
	find := fmt.Sprintf(
		`[...(document.querySelector(%q)?.querySelectorAll("button, a") ?? [])]
			.find((e) => e.textContent.trim() === %q && e.getAttribute("aria-disabled") !== "true")`, within, text)
	p.until("the button "+text, find)
	js[bool](p, find+".click() ?? true")
}

// openLease clicks the link of a lease in a table.
func (p *tab) openLease(id string) {
	p.t.Helper()
	link := fmt.Sprintf(`document.querySelector('[data-lease=%q] a')`, id)
	p.until("the lease "+id, link)
	js[bool](p, link+".click() ?? true")
}

// previews waits until a row of the dialog's preview has exactly this text.
func (p *tab) previews(name, text string) {
	p.t.Helper()
	p.until(fmt.Sprintf("%s: %q", name, text), fmt.Sprintf(`document.querySelector('[data-preview=%q] dd')?.innerText === %q`, name, text))
}

// includeOrphans ticks that choice of the dialog, and waits for the number of leases that would end then.
func (p *tab) includeOrphans(total string) {
	p.t.Helper()
	p.until("an unticked choice", `document.querySelector(".orphans input:not(:checked)")`)
	js[bool](p, `document.querySelector(".orphans input").click() ?? true`)
	p.until(total, fmt.Sprintf(`document.querySelector(".orphans :checked") &&
		document.querySelector("[data-count]").textContent === %q`, total))
}

// confirm answers the last question of the revocation of a search with its button, and waits for the result.
func (p *tab) confirm(button string) {
	p.t.Helper()
	p.typeInto("dialog .typed input", "revoke")
	p.press("dialog", button)
	p.until("the result", `document.querySelector("dialog [data-done]")`)
}

// unfoldFilters shows the fields that narrow the leases besides the search box.
func (p *tab) unfoldFilters() {
	p.t.Helper()
	p.until("the filters", `document.querySelector(".filters > summary")`)
	js[bool](p, `document.querySelector(".filters > summary").click() ?? true`)
}

// typeInto types a text into a field, key by key.
func (p *tab) typeInto(selector, text string) {
	p.t.Helper()
	p.until(selector, fmt.Sprintf("document.querySelector(%q)?.checkVisibility()", selector))
	js[bool](p, fmt.Sprintf("document.querySelector(%q).focus() ?? true", selector))
	p.keys(text)
}

// keys types a text where the focus is.
func (p *tab) keys(text string) {
	p.t.Helper()
	p.run(chromedp.KeyEvent(text))
}

// pressSlash presses the shortcut of the filter like a real keyboard. If the page handles the key, no slash may appear in the
// field.
func (p *tab) pressSlash() {
	p.t.Helper()
	p.run(chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		_, down := cdp.Call(ctx, at, input.DispatchKeyEvent, input.DispatchKeyEventParams{
			Type: input.DispatchKeyEventTypeKeyDown, Key: "/", Code: "Slash", Text: "/", WindowsVirtualKeyCode: 191,
		})
		_, up := cdp.Call(ctx, at, input.DispatchKeyEvent,
			input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyUp, Key: "/", Code: "Slash", WindowsVirtualKeyCode: 191})
		return errors.Join(down, up)
	}))
}

// logInWithFewRights is logIn for a token that may not open all views. If the page does not learn that in time, it tries them.
func (p *tab) logInWithFewRights(token string) {
	p.t.Helper()
	p.expect("status of 403", "status of 404")
	p.logIn(token)
}

// logIn logs in with a token.
func (p *tab) logIn(token string) {
	p.t.Helper()
	p.typeInto("#token", token)
	p.keys(kb.Enter)
	p.until("the frame of the page", `document.querySelector(".nav")`)
}

func thrown(d *runtime.ExceptionDetails) string {
	if d.Exception != nil {
		return d.Text + " " + d.Exception.Description
	}
	return d.Text
}
