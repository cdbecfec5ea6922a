// Locks: the names in use, who holds them and who waits. A place can be broken.

import { capabilities, data, encode } from "../api.js";
import { h } from "../dom.js";
import { ask } from "../dialogs.js";
import { count, parseTime, plural } from "../format.js";
import { filterField, pager } from "../lists.js";
import { body, button, commandLine, copyable, empty, head, icon, lacks, panel, toast, when } from "../parts.js";
import { href } from "../routes.js";
import * as who from "../who.js";

const page = 50;
const longestData = 200; // characters of a holder's data that are shown

export const title = () => "Locks";

const breakPath = (lock) => `sys/locks/break/${lock.path}`;

export async function load(place, signal) {
  const list = await data("GET", "sys/locks", { query: { limit: page, prefix: place.query.filter, after: place.query.after }, signal });
  return { list, allowed: await capabilities(list.locks.map(breakPath), signal) };
}

export const draw = (view, place) => [
  head("Locks", "Who holds each lock, and who is waiting for it"),
  h("div", { class: "stack tight", key: "locks" }, filterField(place, "Paths that begin with"),
    body(view, (loaded) => content(loaded, place), { needs: "Locks are shown to tokens with read and sudo on sys/locks." })),
];

function content({ list, allowed }, place) {
  const pages = pager(place, list.locks.length, list.next);
  if (!list.locks.length && place.query.after) return empty("No more locks", "", pages);
  if (!list.locks.length && place.query.filter) return empty("No match", `No lock in use begins with “${place.query.filter}”. A path begins with its mount, as in locks/nightly.`);
  if (!list.locks.length) {
    return h("div", { class: "stack", key: "none" }, panel("No lock is in use", h("div", { class: "same" },
      h("p", null, "A name is shown here while it is held, blocked or waited for. With a mount of type lock at locks/:"),
      copyable("Command line", commandLine("lock", "locks/nightly -- sleep 60")))));
  }
  return h("div", { class: "stack", key: "content" }, panel("In use", h("div", { class: "scroll" },
    h("table", { class: "cards locks" }, h("caption", { class: "hidden" }, "Locks in use"),
      h("thead", null, h("tr", null, ["Name", "Holders", "Waiters"].map((word) => h("th", { scope: "col" }, word)))),
      h("tbody", null, list.locks.map((lock) => row(lock, allowed)))))), pages);
}

function row(lock, allowed) {
  const reason = allowed(breakPath(lock), "update", "sudo") ? "" : lacks(breakPath(lock), "update", "sudo");
  const places = [...(lock.holders ?? []).map((p) => holder(lock, p, reason)), ...(lock.blocked ?? []).map((p) => blocked(lock, p, reason))];
  return h("tr", { key: lock.path, "data-lock": lock.path },
    h("th", { scope: "row", class: "breaks" }, h("a", { class: "mono", href: href("leases", lock.path) }, lock.path),
      lock.limit > 1 ? h("p", { class: "hint" }, `${count(places.length)} of ${plural(lock.limit, "place")}`) : null),
    h("td", { "data-label": "Holders" }, places.length ? h("ul", null, places) : h("span", { class: "quiet" }, "nobody"),
      lock.no_grants_until ? h("p", { class: "hint" }, "After a restore or a recovery, grants resume ", coming(lock.no_grants_until)) : null),
    h("td", { "data-label": "Waiters" }, waiters(lock)));
}

const coming = (time) => when(parseTime(time), { alone: true, coming: true });

function holder(lock, place, reason) {
  const shown = Object.entries(place.data ?? {}).map(([key, value]) => `${key}=${typeof value === "string" ? value : JSON.stringify(value)}`).join(" ");
  return h("li", { key: place.fencing_token, class: "breaks" },
    h("p", { class: "lock-place" }, h("span", { class: "badge active" }, icon("active"), "held"), h("span", null, place.display_name), breakButton(lock, place, reason)),
    h("p", { class: "hint" }, tokenOf(lock, place), ", taken ", when(parseTime(place.issue_time), { alone: true }), ", expires ", coming(place.expire_time)),
    shown ? h("p", { class: "hint mono" }, shown.length > longestData ? `${shown.slice(0, longestData)} …` : shown) : null);
}

const blocked = (lock, place, reason) => h("li", { key: place.fencing_token, class: "breaks" },
  h("p", { class: "lock-place" }, h("span", { class: "badge warn" }, icon("pending"), "blocked"), h("span", null, "free ", coming(place.until)), breakButton(lock, place, reason)),
  h("p", { class: "hint" }, tokenOf(lock, place), ". Its lease ended without a release, so its holder may still be running."));

const tokenOf = (lock, place) => `${lock.limit > 1 ? `Slot ${place.slot}, token` : "Token"} ${place.fencing_token}`;

function waiters(lock) {
  const first = lock.queue ?? [];
  if (!lock.waiters) return h("span", { class: "quiet" }, "nobody");
  return [h("ol", null, first.map(waiter)),
    lock.waiters > first.length ? h("p", { class: "hint" }, `and ${count(lock.waiters - first.length)} more`) : null];
}

const waiter = (w) => h("li", { class: "breaks", "data-waiter": true }, who.inFull(w.requester) || w.display_name || "not known",
  h("p", { class: "hint" }, "Began to wait ", when(parseTime(w.waiting_since), { alone: true }),
    w.requester?.address ? `, from ${w.requester.address}` : null));

// The request names the fencing token, so that it cannot hit a holder that came while the dialog was open.
const breakButton = (lock, place, reason) => button("Break …", {
  kind: "small danger", key: "break", reason,
  click: () => ask("Break this lock?", {
    text: `The next waiter gets ${lock.path} at once. If the holder with the token ${place.fencing_token} is still running, there are two holders until it notices. Break the lock only if you know that its holder is gone.`,
    fields: [], action: "Break the lock", kind: "danger",
    send: async () => {
      const result = await data("POST", encode(breakPath(lock)), { body: { fencing_token: place.fencing_token } });
      toast(result?.broken ? "The lock is broken." : "Nothing was broken: that holder no longer has the lock.");
    },
  }),
});
