//go:build system

package ui

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestTargetDown: a target that is down is named on the overview with its error and the number of leases that wait for it, and on
// the page of each of these leases. The engine's own view has what to do about it.
func TestTargetDown(t *testing.T) {
	const path, waiting = "directory", 7
	s := newTarget(t)
	s.hooks(t, path, "staff")
	ask(t, 204, "POST", "sys/mounts/"+path+"/tune", `{"revoke_attempts":10}`) // so that they wait, and are not irrevocable
	var ids []string
	for range waiting {
		id, _ := ask(t, 200, "POST", path+"/creds/staff", `{"ttl":"30m"}`)["lease_id"].(string)
		ids = append(ids, id)
	}
	s.refuses.Store(&refusal{503, "the directory is read-only"})
	ask(t, 202, "PUT", "sys/leases/revoke-prefix/"+path, "")

	p := newTab(t, cluster.Nodes[1])
	p.logIn(cluster.Token)
	notice := fmt.Sprintf(`document.querySelector('.notice.bad [data-down="%s/"]')?.innerText`, path)
	p.until("the target on the overview", notice)
	p.until("what waits, and the error",
		fmt.Sprintf(`%s.includes("%d leases wait to be destroyed there") && %[1]s.includes("the directory is read-only")`, notice, waiting))
	p.seesDownFor("The target of directory/")
	p.goTo("lease/" + ids[0])
	p.seesDownFor("Its target")
	p.sees("the directory is read-only")

	p.goTo("irrevocable")
	p.sees("may still work", fmt.Sprintf("%d leases wait for %s/, whose target is down.", waiting, path))
	p.until("no all-clear", `!document.body.innerText.includes("Nothing is irrevocable")`)

	p.goTo("engines")
	engine := fmt.Sprintf(`document.querySelector('[data-engine="%s/"]')`, path)
	figure := func(name, value string) {
		t.Helper()
		p.until(name+" "+value, fmt.Sprintf(`%s?.querySelector('[data-figure="%s"]').textContent === %q`, engine, name, value))
	}
	p.until("the state of the target", engine+`?.innerText.includes("target is down")`)
	p.seesDownFor("The target")
	figure("Waiting", fmt.Sprint(waiting))
	figure("Active", "0")

	within := fmt.Sprintf(`[data-engine="%s/"]`, path)
	p.press(within, "Freeze …")
	p.typeInto("dialog input", "the server is being moved")
	p.press("dialog", "Freeze")
	p.until("the freeze with its reason", engine+`.innerText.includes("the server is being moved")`)
	if frozen, _ := ask(t, 200, "GET", "sys/mounts/"+path, "")["frozen"].(map[string]any); frozen["reason"] != "the server is being moved" {
		t.Errorf("the mount says that it is frozen with %v", frozen)
	}
	p.press(within, "Thaw")
	p.until("no freeze", engine+`.innerText.includes("Freeze …")`)

	p.press(within, "Rate …")
	p.typeInto("dialog input", "20x")
	p.sees("Write a whole number.")
	js[bool](p, `(document.querySelector("dialog input").value = "", true)`)
	p.typeInto("dialog input", "20")
	p.press("dialog", "Set")
	figure("limit", "At most 20 revocations start per second.")

	s.refuses.Store(nil)
	p.press(within, "Try again")
	figure("Waiting", "0")
	p.until("an answer of the target", engine+`.innerText.includes("last call succeeded")`)
	p.goTo("overview")
	p.until("an overview without the notice", `document.querySelector(".figures") && !document.querySelector("[data-down]")`)
}

// seesDownFor waits until the page says for how long a target has been down, and until that duration has been updated.
func (p *tab) seesDownFor(subject string) {
	p.t.Helper()
	said := fmt.Sprintf(`document.body.innerText.match(%q)?.[0]`, subject+` has been down for( \d+[ms])+[.:]`)
	p.until(subject+" with a duration", "window.firstSaid = "+said)
	p.until(subject+" with a later duration", "("+said+" ?? firstSaid) !== firstSaid")
}

// TestWaitingOpensThoseLeases: the number leads to the leases that it counts, irrevocable or not, and to no others.
func TestWaitingOpensThoseLeases(t *testing.T) {
	const path = "backlog"
	s := newTarget(t)
	s.hooks(t, path, "staff")
	ask(t, 200, "POST", path+"/creds/staff", `{"ttl":"30m"}`) // stays active
	later, _ := ask(t, 200, "POST", path+"/creds/staff", `{"ttl":"30m"}`)["lease_id"].(string)
	ids := append(s.irrevocable(t, path, "staff", 1, refusal{400, "no"}), later)
	ask(t, 204, "PUT", "sys/mounts/"+path+"/freeze", `{"reason":"maintenance"}`)
	t.Cleanup(func() {
		s.refuses.Store(nil)
		ask(t, 204, "PUT", "sys/mounts/"+path+"/thaw", "")
	})
	ask(t, 202, "PUT", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, later))

	p := newTab(t, cluster.Nodes[0])
	p.logIn(cluster.Token)
	p.goTo("engines")
	p.press(`[data-engine="backlog/"] [data-figure="Waiting"]`, "2")
	slices.Sort(ids)
	p.until("those two", fmt.Sprintf("%s === %q", found, strings.Join(ids, ",")))
}
