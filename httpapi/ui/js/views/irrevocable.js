// Irrevocable leases, grouped by the error of their target, with the choice to retry or to force the revocation.

import { call, capabilities, data, dataAndWarning } from "../api.js";
import { h } from "../dom.js";
import { count, plural } from "../format.js";
import { body, button, downFor, empty, head, icon, lacks, sentence, toast, unsearched, why } from "../parts.js";
import { redraw, refresh } from "../live.js";
import { href } from "../routes.js";
import * as revoke from "../revoke.js";
import { engines, stuck } from "./engines.js";

const page = 500; // leases that are requested
const rows = 10; // initially shown per group
const most = 20; // maximum number of groups

const retryPath = "sys/leases/retry", forcePath = "sys/leases/revoke-force", statsPath = "sys/leases/stats";

export const title = () => "Irrevocable";
export const needs = () => [retryPath];

const open = new Set(); // groups that are shown completely
const busy = new Set(); // retries in progress

export async function load(place, signal) {
  const [{ found: list, warning }, mounts, stats] = await Promise.all([
    dataAndWarning("GET", "sys/leases", { query: { type: "irrevocable", limit: page }, signal }),
    data("GET", "sys/internal/ui/mounts", { signal }).catch(() => null),
    counts(signal),
  ]);
  const groups = grouped(list?.leases ?? []);
  // Rules for force apply to prefixes, so one lease of a group is sufficient to check the permission.
  const force = await capabilities(groups.slice(0, most).map((g) => `${forcePath}/${g.leases[0]}`), signal);
  const mountOf = finder(mounts);
  for (const g of groups) g.path = list.mounts?.[g.mount]?.path || mountOf(g.leases[0]) || "";
  return { list: list ?? { leases: [], total_count: 0 }, groups, force, stats, warning };
}

// counts returns the numbers of leases with the state of each engine, null if the token may not read them.
async function counts(signal) {
  const may = await capabilities([statsPath], signal);
  return may(statsPath, "read", "sudo") ? data("GET", statsPath, { query: { limit: 1, mounts: true }, signal }) : null;
}

// Earlier versions do not send the reason, which is the error without the lease's own names.
const reasonOf = (l) => l.reason ?? l.error.replace(/^out of retries: /, "");

// common is the longest part of a reason that all errors of the group contain.
const common = (reason) => reason.split("…").sort((a, b) => b.length - a.length)[0].trim();

// grouped combines leases that fail for the same reason at the same mount, largest groups first.
function grouped(leases) {
  const groups = new Map();
  for (const l of leases) {
    const error = reasonOf(l);
    const key = `${l.mount_id}\n${error}`;
    if (!groups.has(key)) groups.set(key, { key, mount: l.mount_id, error, leases: [] });
    groups.get(key).leases.push(l.lease_id);
  }
  return [...groups.values()].sort((a, b) => b.leases.length - a.leases.length || (a.key < b.key ? -1 : 1));
}

// finder returns a function that finds the mount of a lease: the longest visible mount path that begins its ID.
function finder(mounts) {
  const paths = [...Object.keys(mounts?.secret ?? {}), ...Object.keys(mounts?.auth ?? {}).map((path) => `auth/${path}`)].sort((a, b) => b.length - a.length);
  return (id) => paths.find((path) => id.startsWith(path)) ?? "";
}

export const draw = (view) => [
  head("Irrevocable", view.data ? lead(view.data.list) : "",
    view.data?.list.total_count ? retryButton("Try all again", "all", everything(view.data.groups), view.data.may) : null),
  body(view, content, { needs: "Irrevocable leases are listed to tokens with read and sudo on sys/leases." }),
];

// narrowed returns the parameters to retry a group: its error, and its mount if that is known.
const narrowed = (g) => ({ error: common(g.error), ...(g.path ? { mount: g.path } : {}) });

// everything returns the parameters to retry all groups: each mount once, including leases that were not requested here.
function everything(groups) {
  const mounts = new Set(groups.map((g) => g.path).filter(Boolean));
  return [...[...mounts].map((mount) => ({ mount })), ...groups.filter((g) => !g.path).map(narrowed)];
}

function lead(list) {
  if (!list.total_count) return "";
  return list.leases.length < list.total_count
    ? `${plural(list.total_count, "lease")}; the groups show the ${count(list.leases.length)} that ended first`
    : `${plural(list.total_count, "lease")}, by the target's error`;
}

// none is shown without irrevocable leases. That is no all-clear while others wait: a target that is down is not even tried.
function none(stats) {
  if (stats && !stats.revoking) return empty("Nothing is irrevocable", "Every lease of this namespace that ended was destroyed at its target.");
  return empty("Nothing is irrevocable so far", stats
    ? `The credentials of ${plural(stats.revoking, "lease")} that ended are still to be destroyed.`
    : `Leases may still be waiting for their targets. ${lacks(statsPath, "read", "sudo")}`);
}

// blocked names the engines at which leases wait without being irrevocable.
function blocked(stats) {
  const at = engines(stats ?? {}).filter(stuck).sort((a, b) => b.revoking - a.revoking);
  if (!at.length) return null;
  const engine = (m) => h("li", { key: m.path, "data-waiting": m.path },
    h("a", { href: href("leases", "", { mount: m.path, status: "revoking" }) }, plural(m.revoking, "lease")),
    m.revoking === 1 ? " waits for " : " wait for ", h("span", { class: "mono breaks" }, m.path),
    m.target_down ? ", whose target is down." : ", which is frozen.");
  return h("section", { class: "notice bad", key: "blocked", "aria-label": "Leases that wait for their targets" }, icon("irrevocable"),
    h("ul", { class: "down" }, h("li", { key: "" }, h("strong", null, "Credentials of leases that have ended may still work.")),
      at.slice(0, rows).map(engine), at.length > rows ? h("li", { key: "/" }, `And at ${plural(at.length - rows, "more engine")}.`) : null),
    h("a", { class: "button", href: href("engines") }, "See the engines"));
}

function content({ list, groups, force, stats, warning, may }) {
  if (!list.leases.length) return h("div", { class: "stack", key: "none" }, unsearched(warning), blocked(stats) ?? none(stats));
  const missing = may(retryPath, "update", "sudo") ? "" : lacks(retryPath, "update", "sudo");
  return h("div", { class: "stack", key: "content" }, blocked(stats),
    h("p", { class: "hint" }, "These leases are invalid, but their credentials may still work. Revocation is retried every hour. Fix the target, then try again here."),
    why(missing),
    groups.slice(0, most).map((g) => group(g, list.mounts?.[g.mount], may, force)),
    groups.length > most ? h("p", { class: "hint" }, `and ${plural(groups.length - most, "more kind")} of errors`) : null);
}

function group(g, health, may, force) {
  const path = g.path || g.mount;
  const whole = open.has(g.key);
  const shown = whole ? g.leases : g.leases.slice(0, rows);
  const denied = force(`${forcePath}/${g.leases[0]}`, "update", "sudo") ? "" : lacks(`${forcePath}/${path}`, "update", "sudo");
  return h("section", { class: "panel group", key: g.key, "data-group": g.error },
    h("header", { class: "group-head" },
      h("div", null, h("h2", null, h("span", { class: "num" }, plural(g.leases.length, "lease")), " at ", h("span", { class: "mono" }, path)),
        h("p", { class: "said breaks mono" }, g.error || "no error was reported"), healthNotice(health)),
      h("div", { class: "actions" }, retryButton("Try again", g.key, [narrowed(g)], may),
        button("Give up …", { kind: "danger", key: "force", reason: denied, click: () => revoke.force(g.leases) }))),
    why(denied),
    h("ul", { class: "rows" }, shown.map((id) => h("li", { key: id }, h("a", { class: "mono breaks", href: href("lease", id) }, icon("lease"), h("span", null, id)),
      h("div", { class: "actions" }, retryButton("Try again", id, [{ lease_id: id }], may, "small"),
        button("Give up …", { kind: "small danger", key: "force", reason: denied, click: () => revoke.force([id]) }))))),
    g.leases.length > rows ? button(whole ? "Show fewer" : `Show all ${count(g.leases.length)}`, { kind: "small", key: "more", click: () => {
      if (whole) open.delete(g.key);
      else open.add(g.key);
      redraw();
    } }) : null);
}

// healthNotice describes a mount that is frozen or whose target is known to be down. A retry would not help yet.
function healthNotice(health) {
  if (!health) return null;
  return h("p", { class: "hint" }, health.frozen ? "The mount is frozen: thaw it first. " : "",
    health.target_down ? ["Its target ", downFor(health.target_down), "."] : null);
}

const retryReason = (may) => (may(retryPath, "update", "sudo") ? "" : lacks(retryPath, "update", "sudo"));

// retryButton sends one request for each set of parameters.
function retryButton(label, key, each, may, kind = "") {
  return button(label, { kind, key: `retry ${key}`, reason: retryReason(may), busy: busy.has(key), picture: "revoking", click: async () => {
    busy.add(key);
    redraw();
    const answers = await Promise.allSettled(each.map((body) => call("PUT", retryPath, { body })));
    const good = answers.filter((a) => a.status === "fulfilled").map((a) => a.value.body), bad = answers.filter((a) => a.status === "rejected");
    const n = good.reduce((sum, b) => sum + (b?.data?.lease_count ?? 0), 0);
    if (good.length) toast([`${plural(n, "lease")} ${n === 1 ? "is" : "are"} tried again now.`, ...new Set(good.flatMap((b) => b?.warnings ?? []))].join(" "));
    if (bad.length) toast(sentence(bad[0].reason), true);
    busy.delete(key);
    refresh();
    redraw();
  } });
}
