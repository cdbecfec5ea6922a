// A single lease: who holds what, its properties and lifetime, and how to renew and revoke it.

import { widestSearch } from "../access.js";
import { call, warningOf } from "../api.js";
import * as charts from "../charts.js";
import { h } from "../dom.js";
import { duration, exact, last, now, parseTime, plural } from "../format.js";
import { leaseID, shortID } from "../leasename.js";
import * as namespaces from "../namespaces.js";
import { note } from "../notes.js";
import { badge, body, downFor, earlierEnd, empty, icon, limitOf, panel, when } from "../parts.js";
import { go, href } from "../routes.js";
import * as who from "../who.js";
import { targetError } from "../wording.js";
import * as actions from "./leaseactions.js";
import * as timeline from "./timeline.js";

export const title = (place) => shortID(last(place.rest));

export const needs = (place) => actions.paths(place.rest);

export const events = (place) => ({ prefix: place.rest, types: "all" });

const seen = new Set(); // leases that this page has shown, with their namespaces: if one is unknown now, it has ended

const seenAs = (place) => `${place.namespace} ${place.rest}`;

export async function load(place, signal) {
  const [answer, { found: past, warning }, widest] = await Promise.all([
    call("PUT", "sys/leases/lookup", { body: { lease_id: place.rest }, accept: [400], signal }),
    timeline.load(place.rest, signal),
    widestSearch(signal),
  ]);

  // An ID leads to its namespace, and so does the page: its links, events and rights are those of one namespace.
  const home = namespaces.parse(answer.body?.data?.namespace_path ?? past?.namespace ?? place.namespace);
  if (home !== place.namespace && !signal.aborted) go(href("lease", place.rest, {}, home), true);

  if (answer.status === 400) return { lease: null, past, widest, warning: warningOf(answer) || warning };

  seen.add(seenAs(place));
  return { lease: answer.body.data, past, widest };
}

const folderOf = (id) => id.slice(0, Math.max(0, id.lastIndexOf("/")));

export function draw(view, place) {
  const parts = folderOf(place.rest).split("/").filter(Boolean);
  const step = (part, i) => h("li", { class: "mono" }, h("a", { href: href("leases", parts.slice(0, i + 1).join("/")) }, `${part}/`));

  const { lease, past } = view.data ?? {};
  const known = lease ?? past;
  const heading = known ? who.title({ ...past, ...known, id: place.rest }) : title(place);

  return [
    h("nav", { class: "trail", "aria-label": "Prefix", key: "trail" },
      h("ol", null, h("li", null, h("a", { href: href("leases") }, "Leases")), parts.map(step))),
    h("header", { class: "head", key: "head" }, h("div", { class: "head-text" },
      h("h1", { id: "title", class: "breaks", tabindex: -1 }, heading),
      lease ? h("p", { class: "lead" }, badge(lease.status)) : null)),
    body(view, (found) => content(found, place), { needs: "A lease is shown to tokens with update on sys/leases/lookup, and its holder." }),
  ];
}

function content({ lease, past, warning, widest, may }, place) {
  if (!lease) {
    const elsewhere = (id, namespace) => href("lease", id, {}, namespace);
    return h("div", { class: "stack", key: "gone" }, note(warning, elsewhere), gone(place, past, widest));
  }

  return h("div", { class: "stack", key: place.rest },
    ending(lease),
    life(lease, past),
    h("div", { class: "columns" }, panel("Facts", facts(lease, widest)), panel("Change", actions.draw(lease, may))),
    timeline.draw(past));
}

// gone is shown for a lease that does not exist any more, with what became of it if that is known.
function gone(place, past, widest) {
  const up = h("p", null, h("a", { class: "button", href: href("leases", folderOf(place.rest)) }, "To the prefix"));
  if (!past && seen.has(seenAs(place))) return empty("This lease has ended", "It was revoked or expired, and its credential is gone.", up);
  if (!past) {
    const causes = "It has ended, its ID is not spelled like this, or this token may not see it.";
    return empty("There is no such lease", `${causes} IDs are case-sensitive.`, up);
  }

  const outcome = past.type === "forgotten"
    ? empty("This lease was given up", "Its credential could not be destroyed, and may still work. Check that at the target.", up)
    : empty("This lease has ended", `It is gone, because ${timeline.why(past.cause) || "it ended"}.`, up);

  return h("div", { class: "stack", key: "past" },
    outcome,
    panel("Facts", factList([
      ["Requested by", requester(past.requester, widest)],
      ["Username", username(past)],
      ["Role", past.role],
      ["Issued", time(past.issue_time)],
      ["Ended", time(past.end_time)],
      ["Gone", time(past.time)],
      ["Lease ID", leaseID(place.rest)],
    ])),
    timeline.draw(past));
}

const time = (text) => (text ? exact(parseTime(text)) : null);

const username = (lease) => lease.username && h("code", { class: "breaks" }, lease.username);

// factList shows the facts that have a value.
function factList(rows) {
  const known = rows.filter(([, value]) => value && value.length !== 0);
  return h("dl", { class: "facts" }, known.map(([name, value]) => h("div", { key: name }, h("dt", null, name), h("dd", null, value))));
}

// ending explains why a lease that is not active still exists.
function ending(lease) {
  if (lease.status === "active") return null;
  if (lease.still_valid) return stillValid(lease);

  const isIrrevocable = lease.status === "irrevocable";
  const isBad = isIrrevocable || Boolean(lease.target_down);
  const said = targetError(lease.revoke_error || lease.target_down?.error || "");

  return h("section", { class: `notice ${isBad ? "bad" : "warn"}`, key: "ending" }, icon(isBad ? "irrevocable" : "revoking"),
    h("div", { class: "outage" },
      h("p", null, h("strong", null, isIrrevocable ? "This lease could not be revoked. " : "This lease is being revoked. "),
        lease.attempts ? `${plural(lease.attempts, "attempt")} so far. ` : "", next(lease)),
      said ? h("p", null, "The target said: ", h("code", { class: "breaks", "data-said": true }, said)) : null),
    remedy(lease));
}

// stillValid is the notice for a credential that only expires, such as an AWS session. The server's text has the remedy.
function stillValid(lease) {
  return h("section", { class: "notice warn", key: "ending" }, icon("revoking"),
    h("div", { class: "outage" },
      h("p", null, h("strong", null, "This lease is revoked, but its credential still works.")),
      h("p", { class: "breaks", "data-said": true }, lease.revoke_error)));
}

function remedy(lease) {
  if (lease.target_down || lease.frozen) return h("a", { class: "button", href: href("engines") }, "See its engine");
  return lease.status === "irrevocable" ? h("a", { class: "button", href: href("irrevocable") }, "All irrevocable") : null;
}

// next says when the credential is tried again, or what has to happen first.
function next({ frozen, target_down: down, throttled, next_attempt: at }) {
  if (frozen) return ["Its mount is frozen", frozen.reason ? `: ${frozen.reason}` : "", ". Nothing is destroyed until it is thawed."];
  if (down) return ["Its target ", downFor(down), ". The revocation is retried when the target recovers."];
  if (throttled) return "Its target limits the rate of calls, so the revocation waits for its turn.";
  return at ? ["Next attempt ", when(parseTime(at), { alone: true, coming: true }), "."] : null;
}

function life(lease, past) {
  const from = parseTime(lease.issue_time);
  const renewed = parseTime(lease.last_renewal);
  const quiet = (text) => h("span", { class: "quiet" }, text);

  // A lease that was revoked has ended before its expiry. Only its history says when.
  const active = lease.status === "active";
  const expiry = parseTime(lease.expire_time);
  const to = active ? expiry : Math.min(expiry ?? Infinity, parseTime(past?.end_time) ?? now());
  const end = active || past?.end_time || to === expiry ? when(to, { alone: true, coming: active }) : null;

  const verb = active ? "ends" : "ended by";
  const words = to === null ? "This lease has no end." : `Issued ${exact(from)}, ${verb} ${exact(to)}.`;
  const renewal = renewed
    ? h("span", null, h("span", { class: "renewed-mark", "aria-hidden": "true" }), quiet("Renewed "), when(renewed, { alone: true }))
    : quiet("Never renewed");

  return h("section", { class: "lifeline", "aria-label": "Life", key: "life" },
    charts.life({ from, renewed, now: now(), to }, words),
    h("div", { class: "lifeline-ends" },
      h("span", null, quiet("Issued "), when(from, { alone: true })),
      renewal,
      h("span", null, quiet(active ? "Ends " : "Ended "), end, earlierEnd(lease))));
}

function facts(lease, widest) {
  const latest = lease.max_expire_time && [time(lease.max_expire_time), h("span", { class: "sub quiet" }, limitOf(lease))];

  return factList([
    ["Requested by", requester(lease.requester, widest)],
    ["Username", username(lease)],
    ["Role", lease.role],
    ["Namespace", lease.namespace_path],
    ["Time left", timeLeft(lease)],
    ["Issued", time(lease.issue_time)],
    [lease.status === "active" ? "Ends" : "Was to end", time(lease.expire_time) ?? "never"],
    ["At the latest", latest],
    ["Ends with its token by", time(lease.token_expire_time)],
    ["Last renewal", time(lease.last_renewal) ?? "none"],
    ["Renewable", lease.renewable ? "yes" : "no"],
    ["Labels", Object.entries(lease.labels ?? {}).map(([key, value]) => h("code", { class: "label", key }, `${key}=${value}`))],
    ["Path", lease.path && h("code", { class: "breaks" }, lease.path)],
    ["Lease ID", leaseID(lease.id)],
  ]);
}

function timeLeft(lease) {
  if (lease.status !== "active") return "none";
  return lease.expire_time ? duration(lease.token_ttl ?? lease.ttl) : "no end";
}

// requester says who asked for a lease, as far as it is known, with links to all that the holder and the token have.
function requester(r, widest) {
  if (!r) return null;

  const holder = who.holderOf(r);
  const home = who.home(holder) === null ? "" : ` at ${namespaces.name(who.home(holder))}`;
  const remark = (text) => (text ? h("span", { class: "sub breaks" }, text) : null);
  const link = (filters, kind) => filters && h("a", { class: "sub", href: href("leases", "", filters, widest) },
    `Find or revoke all that this ${kind} holds`);

  return [
    h("strong", { class: "breaks" }, who.name(holder) || "unknown"),
    r.address ? [" from ", h("span", { class: "mono" }, r.address)] : null,
    remark(who.isLogin(holder) && `logged in${home} by ${who.loginOf(holder)}`),
    link(who.criteria(holder), who.sharesName(holder) ? "login" : "person"),
    remark(who.token(r)),
    r.accessor ? h("span", { class: "sub quiet breaks" }, "token accessor ", h("span", { class: "mono" }, r.accessor)) : null,
    link(who.tokenCriteria(r), "token"),
  ];
}
