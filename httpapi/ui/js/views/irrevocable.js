// Irrevocable leases, grouped by the error of their target, with the choice to retry or to force the revocation. Those of the namespaces
// below are counted, and handled there.

import { call, capabilities, data, dataAndWarning } from "../api.js";
import { h } from "../dom.js";
import { count, plural } from "../format.js";
import { giveUp } from "../giveup.js";
import { leaseName } from "../leasename.js";
import { redraw, refresh } from "../live.js";
import * as namespaces from "../namespaces.js";
import { note } from "../notes.js";
import { body, button, downFor, empty, head, icon, lacks, sentence, toast, why } from "../parts.js";
import { href } from "../routes.js";
import { targetError } from "../wording.js";
import { irrevocableIn, places } from "./attention.js";
import { engines, stuck } from "./engines.js";

const page = 500; // leases that are requested
const rows = 10; // initially shown per group
const most = 20; // maximum number of groups

const retryPath = "sys/leases/retry";
const forcePath = "sys/leases/revoke-force";
const statsPath = "sys/leases/stats";

export const title = () => "Irrevocable";
export const needs = () => [retryPath];

const unfolded = new Set(); // groups that are shown completely
const busy = new Set(); // retries in progress

export async function load(place, signal) {
  const [{ found: list, warning }, mounts, stats] = await Promise.all([
    dataAndWarning("GET", "sys/leases", { query: { type: "irrevocable", limit: page }, signal }),
    data("GET", "sys/internal/ui/mounts", { signal }).catch(() => null),
    counts(signal),
  ]);

  const groups = grouped(list?.leases ?? []);
  const mountOf = finder(mounts);
  for (const group of groups) group.path = list.mounts?.[group.mount]?.path || mountOf(group.leases[0].lease_id) || "";

  // Rules for force apply to prefixes, so one lease of a group is sufficient to check the permission.
  const mayForce = await capabilities(groups.slice(0, most).map(forcePathOf), signal);
  return { list: list ?? { leases: [], total_count: 0 }, groups, mayForce, stats, warning };
}

const forcePathOf = (group) => `${forcePath}/${group.leases[0].lease_id}`;

// counts returns the numbers of leases with the state of each engine, null if the token may not read them.
async function counts(signal) {
  const may = await capabilities([statsPath], signal);
  if (!may(statsPath, "read", "sudo")) return null;
  return data("GET", statsPath, { query: { limit: 1, mounts: true, include_child_namespaces: true }, signal });
}

// common is the longest part of a reason that all errors of the group contain.
const common = (reason) => reason.split("…").sort((a, b) => b.length - a.length)[0].trim();

// grouped combines leases that fail for the same reason at the same mount, largest groups first.
function grouped(leases) {
  const groups = new Map();
  for (const lease of leases) {
    const error = lease.reason;
    const key = `${lease.mount_id}\n${error}`;
    if (!groups.has(key)) groups.set(key, { key, mount: lease.mount_id, error, leases: [] });
    groups.get(key).leases.push(lease);
  }
  return [...groups.values()].sort((a, b) => b.leases.length - a.leases.length || (a.key < b.key ? -1 : 1));
}

// finder returns a function that finds the mount of a lease: the longest visible mount path that begins its ID.
function finder(mounts) {
  const paths = [...Object.keys(mounts?.secret ?? {}), ...Object.keys(mounts?.auth ?? {}).map((path) => `auth/${path}`)];
  paths.sort((a, b) => b.length - a.length);
  return (id) => paths.find((path) => id.startsWith(path)) ?? "";
}

export function draw(view, place) {
  const { list, groups, may } = view.data ?? {};
  const retryAll = list?.total_count ? retryButton("Try all again", `all ${place.namespace}`, everything(groups), may) : null;

  return [
    head("Irrevocable", lead(list), retryAll),
    body(view, (found) => content(found, place), { needs: "Irrevocable leases are listed to tokens with read and sudo on sys/leases." }),
  ];
}

// narrowed returns the parameters to retry a group: its error, and its mount if that is known.
const narrowed = (group) => ({ error: common(group.error), mount: group.path || undefined });

// everything returns the parameters to retry all groups: each mount once, including leases that were not requested here.
function everything(groups) {
  const mounts = new Set(groups.map((group) => group.path).filter(Boolean));
  return [...[...mounts].map((mount) => ({ mount })), ...groups.filter((group) => !group.path).map(narrowed)];
}

function lead(list) {
  if (!list?.total_count) return "";

  const all = plural(list.total_count, "lease");
  if (list.leases.length < list.total_count) return `${all}; the groups show the ${count(list.leases.length)} that ended first`;
  return `${all}, by the target's error`;
}

function content({ list, groups, mayForce, stats, warning, may }, { namespace }) {
  const notices = [below(stats, namespace), blocked(stats, namespace)].filter(Boolean);

  if (!list.leases.length) {
    const coversBelow = stats && !stats.namespaces_left_out;
    return h("div", { class: "stack", key: "none" }, coversBelow ? null : note(warning), notices.length ? notices : none(stats));
  }

  const advice = "An irrevocable lease is invalid, but its credential may still work. Revocation is retried every hour. " +
    "Fix the target, then try again here.";
  return h("div", { class: "stack", key: "content" },
    notices,
    h("p", { class: "hint" }, advice),
    why(retryLack(may)),
    groups.slice(0, most).map((group) => groupPanel(group, list.mounts?.[group.mount], may, mayForce)),
    groups.length > most ? h("p", { class: "hint" }, `and ${plural(groups.length - most, "more kind")} of errors`) : null);
}

// none is shown without irrevocable leases. That is no all-clear while others wait: a target that is down is not even tried.
function none(stats) {
  const soFar = "Nothing is irrevocable so far";

  if (!stats) return empty(soFar, `Leases may still be waiting for their targets. ${lacks(statsPath, "read", "sudo")}`);
  if (stats.revoking) return empty(soFar, `The credentials of ${plural(stats.revoking, "lease")} that ended are still to be destroyed.`);

  const allClear = stats.namespaces_left_out ? "Nothing is irrevocable where this token may look" : "Nothing is irrevocable";
  return empty(allClear, "Every lease of this namespace that ended was destroyed at its target.");
}

// below leads to the namespaces below that have irrevocable leases.
function below(stats, here) {
  const others = irrevocableIn(stats ?? {}).filter(([namespace]) => namespace !== here);
  if (!others.length) return null;

  return h("section", { class: "notice bad", key: "below", "aria-label": "Namespaces below" }, icon("irrevocable"),
    h("p", { class: "breaks" }, h("strong", null, "Namespaces below have irrevocable leases:"),
      places(others, here, (namespace) => href("irrevocable", "", {}, namespace))),
    h("a", { class: "button", href: href("leases", "", { status: "irrevocable" }) }, "List them all"));
}

// blocked names the engines at which leases wait without being irrevocable.
function blocked(stats, here) {
  const at = engines(stats ?? {}).filter(stuck).sort((a, b) => b.revoking - a.revoking);
  if (!at.length) return null;

  const namespaceOf = (m) => namespaces.parse(m.namespace);
  const engine = (m) => h("li", { key: `${m.namespace} ${m.path}`, class: "breaks", "data-waiting": m.path },
    h("a", { href: href("leases", "", { mount: m.path, status: "revoking" }, namespaceOf(m)) }, plural(m.revoking, "lease")),
    m.revoking === 1 ? " waits for " : " wait for ", h("span", { class: "mono" }, m.path),
    namespaceOf(m) === here ? "" : ` in ${namespaceOf(m)}`,
    m.target_down ? ", whose target is down." : ", which is frozen.");

  return h("section", { class: "notice bad", key: "blocked", "aria-label": "Leases that wait for their targets" }, icon("irrevocable"),
    h("ul", { class: "down" },
      h("li", { key: "" }, h("strong", null, "Credentials of leases that have ended may still work.")),
      at.slice(0, rows).map(engine),
      at.length > rows ? h("li", { key: "/" }, `And at ${plural(at.length - rows, "more engine")}.`) : null),
    h("a", { class: "button", href: href("engines", "", {}, namespaceOf(at[0])) }, "See the engines"));
}

function groupPanel(group, health, may, mayForce) {
  const path = group.path || group.mount;
  const isUnfolded = unfolded.has(group.key);
  const cannotForce = mayForce(forcePathOf(group), "update", "sudo") ? "" : lacks(`${forcePath}/${path}`, "update", "sudo");
  const giveUpAll = () => giveUp(group.leases.map((lease) => lease.lease_id));

  const toggle = () => {
    if (!unfolded.delete(group.key)) unfolded.add(group.key);
    redraw();
  };
  const more = button(isUnfolded ? "Show fewer" : `Show all ${count(group.leases.length)}`, { kind: "small", key: "more", click: toggle });

  return h("section", { class: "panel group", key: group.key, "data-group": group.error },
    h("header", { class: "group-head" },
      h("div", null,
        h("h2", null, h("span", { class: "num" }, plural(group.leases.length, "lease")), " at ", h("span", { class: "mono" }, path)),
        h("p", { class: "said breaks mono" }, targetError(group.error) || "no error was reported"),
        healthNotice(health)),
      h("div", { class: "actions" },
        retryButton("Try again", group.key, [narrowed(group)], may),
        button("Give up …", { kind: "danger", key: "force", reason: cannotForce, click: giveUpAll }))),
    why(cannotForce),
    h("ul", { class: "rows" }, (isUnfolded ? group.leases : group.leases.slice(0, rows)).map((lease) => row(lease, may, cannotForce))),
    group.leases.length > rows ? more : null);
}

function row({ lease_id: id, requester, username }, may, cannotForce) {
  return h("li", { key: id, "data-lease": id },
    leaseName({ id, requester, username }),
    h("div", { class: "actions" },
      retryButton("Try again", id, [{ lease_id: id }], may, "small"),
      button("Give up …", { kind: "small danger", key: "force", reason: cannotForce, click: () => giveUp([id]) })));
}

// healthNotice describes a mount that is frozen or whose target is known to be down. A retry would not help yet.
function healthNotice(health) {
  if (!health) return null;

  return h("p", { class: "hint" },
    health.frozen ? "The mount is frozen: thaw it first. " : "",
    health.target_down ? ["Its target ", downFor(health.target_down), "."] : null);
}

const retryLack = (may) => (may(retryPath, "update", "sudo") ? "" : lacks(retryPath, "update", "sudo"));

// retryButton sends one request for each set of parameters.
function retryButton(label, key, each, may, kind = "") {
  const click = () => retry(key, each);
  return button(label, { kind, key: `retry ${key}`, reason: retryLack(may), busy: busy.has(key), picture: "revoking", click });
}

async function retry(key, each) {
  busy.add(key);
  redraw();

  const answers = await Promise.allSettled(each.map((parameters) => call("PUT", retryPath, { body: parameters })));
  const bodies = answers.filter((answer) => answer.status === "fulfilled").map((answer) => answer.value.body);
  const refusal = answers.find((answer) => answer.status === "rejected");

  const n = bodies.reduce((sum, answer) => sum + (answer?.data?.lease_count ?? 0), 0);
  const warnings = new Set(bodies.flatMap((answer) => answer?.warnings ?? []));
  if (bodies.length) toast([`${plural(n, "lease is", "leases are")} tried again now.`, ...warnings].join(" "));
  if (refusal) toast(sentence(refusal.reason), true);

  busy.delete(key);
  refresh();
  redraw();
}
