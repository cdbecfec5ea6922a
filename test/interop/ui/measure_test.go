//go:build manual

package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// rounds is how often each page is measured.
const rounds = 7

// view holds the times of one navigation, in ms since its beginning.
type view struct {
	First float64 `json:"first"` // a frame shows the counts and the histogram, or the rows of the table
	Whole float64 `json:"whole"` // a frame shows the whole page
	Calls string  `json:"calls"` // start and end of each request for data
}

// TestMeasure prints the time from navigation until the data is on the screen, with a running cluster. LEASEHOLD_UI_MEASURE is
// the address of a node, VAULT_TOKEN must be allowed to read everything, and the leases must be where "loadgen fill"
// creates them. "New" is a browser without a cache, "again" one that has the page's files. With several addresses, separated by
// spaces, the nodes take turns; this is the way to compare two builds on a busy machine.
func TestMeasure(t *testing.T) {
	addresses, token := strings.Fields(os.Getenv(measureVar)), os.Getenv("VAULT_TOKEN")
	if len(addresses) == 0 {
		t.Fatalf("%s is not set: see docs/internals/benchmarks.md", measureVar)
	}

	for _, place := range []string{"overview", "leases/bench", "leases/bench/fill", "leases?display_name=root&sort=expire_time"} {
		fresh, again := make([][]view, len(addresses)), make([][]view, len(addresses))
		for range rounds {
			for i, address := range addresses {
				ctx, end := watching(t, token)
				for _, views := range []*[]view{&fresh[i], &again[i]} {
					*views = append(*views, measure(t, ctx, fmt.Sprintf("%s/ui/?%d#/%s", address, time.Now().UnixNano(), place)))
				}
				end()
			}
		}

		for i, address := range addresses {
			report(fmt.Sprintf("%s %s, new", address, place), fresh[i])
			report(fmt.Sprintf("%s %s, again", address, place), again[i])
		}
	}
}

// watching opens a tab with an empty cache, logs in, and records when the page shows something.
func watching(t *testing.T, token string) (context.Context, context.CancelFunc) {
	t.Helper()
	const watch = `if (location.protocol.startsWith("http")) {
		sessionStorage.setItem("leasehold.session", JSON.stringify({ token: %q, namespace: "", name: "measured" }));
		const seen = {};
		let tell;
		globalThis.measured = new Promise((resolve) => (tell = resolve));
		const note = (name) => (seen[name] = 0, requestAnimationFrame(() => setTimeout(() => {
			seen[name] = performance.now();
			if (name === "whole") tell(JSON.stringify({ ...seen, calls: performance.getEntriesByType("resource")
				.filter((r) => r.name.includes("/v1/"))
				.map((r) => new URL(r.name).pathname.slice(4) + " " + Math.round(r.startTime) + "-" + Math.round(r.responseEnd))
				.join(", ") }));
		})));
		addEventListener("DOMContentLoaded", () => new MutationObserver((_, me) => {
			const rows = document.querySelector(".expiry .bar, .leases tbody tr");
			if (rows && seen.first === undefined) note("first");
			if (rows && document.querySelector("main")?.getAttribute("aria-busy") === "false") (me.disconnect(), note("whole"));
		}).observe(document, { childList: true, subtree: true, attributes: true, attributeFilter: ["aria-busy"] }));
	}`

	ctx, end := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	err := chromedp.Do(ctx, chromedp.EmulateViewport(1280, 800), chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		_, err := cdp.Call(ctx, at, page.AddScriptToEvaluateOnNewDocument,
			page.AddScriptToEvaluateOnNewDocumentParams{Source: fmt.Sprintf(watch, token)})
		return err
	}), chromedp.Navigate("about:blank"))
	if err != nil {
		t.Fatal(err)
	}
	return ctx, end
}

// measure reloads a page and returns when its parts were drawn.
func measure(t *testing.T, ctx context.Context, address string) view {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, chromedp.Navigate(address)); err != nil {
		t.Fatal(err)
	}
	// The promise resolves when the page is drawn. Polling would take some of the time that is being measured.
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string](`measured`, chromedp.EvalAwaitPromise))
	if err != nil {
		t.Fatal(address, err)
	}
	var v view
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func report(what string, views []view) {
	slices.SortFunc(views, func(a, b view) int { return int(a.First*1000) - int(b.First*1000) })
	middle, last := views[len(views)/2], views[len(views)-1]
	slices.SortFunc(views, func(a, b view) int { return int(a.Whole*1000) - int(b.Whole*1000) })
	fmt.Printf("%-24s data: median %3.0f ms, worst of %d %3.0f ms; all of it: median %3.0f ms, worst %3.0f ms\n",
		what, middle.First, len(views), last.First, views[len(views)/2].Whole, views[len(views)-1].Whole)
	if testing.Verbose() {
		fmt.Printf("    %s\n", middle.Calls)
	}
}
