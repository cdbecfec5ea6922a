//go:build system

package ui

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/leasehold/leasehold/client"
)

// TestLocks: the page shows holders, waiters and blocked places as text, also on a narrow screen, and breaks a lock.
func TestLocks(t *testing.T) {
	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	p.goTo("locks")
	p.sees("No lock is in use")

	mount(t, "turns", "lock", "{}")
	name := "turns/" + strings.Repeat("nightly", 12)
	lockOf := func(who string) *client.Lock {
		c, err := client.New(client.Config{Addresses: cluster.Nodes, Token: token(t, who, `
			path "turns/*" { capabilities = ["update"] }
			path "sys/leases/revoke/turns/*" { capabilities = ["update"] }`)})
		if err != nil {
			t.Fatal(err)
		}
		return c.Lock(name, client.LockConfig{TTL: time.Minute, Data: map[string]any{"host": "<b>" + who + "</b>"}})
	}

	first, err := lockOf("turns-ann").Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer first.Release()

	ctx, cancel := context.WithCancel(t.Context())
	second, ended := lockOf("turns-bob"), make(chan error, 1)
	go func() {
		ended <- second.Do(ctx, func(ctx context.Context, _ *client.HeldLock) error { <-ctx.Done(); return nil })
	}()
	p.until("holder and waiter",
		`/held\s+token-turns-ann.*host=<b>turns-ann<\/b>.*token-turns-bob/s.test(document.querySelector("[data-lock]")?.innerText)`)
	p.until("since when and from where", `/Began to wait (now|.* ago), from 127\./.test(document.querySelector("[data-waiter]")?.innerText)`)

	p.typeInto("#filter", "turns/night")
	p.until("the filtered list", `location.hash.endsWith("night") && document.querySelector('main[aria-busy="false"] [data-lock]')`)
	p.keys("<i>")
	p.sees("No lock in use begins with “turns/night<i>”")
	p.press(".nav", "Locks")
	p.until("no filter", `document.querySelector("[data-lock]") && document.querySelector("#filter").value === ""`)

	for _, size := range []int64{360, 1280} {
		p.run(chromedp.EmulateViewport(size, 800))
		inside(p, "the locks", size)
	}

	ask(t, 204, "PUT", "sys/leases/revoke/"+first.Lease().ID, `{"sync":true}`)
	p.sees("its holder may still be running")

	p.press("[data-lock]", "Break …")
	p.looksDestructive("[data-lock] button", "color")
	p.looksDestructive("dialog [type=submit]", "backgroundColor")
	p.press("dialog", "Break the lock")
	p.sees("The lock is broken.", "host=<b>turns-bob</b>")

	cancel()
	if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	p.sees("No lock is in use")
}
