// Overview: the state of the cluster, what needs attention, the number of leases, the teams, next expiries and rates. It covers the
// namespaces below, with the same number of requests however many there are.

import { visibleNamespaces } from "../access.js";
import { data } from "../api.js";
import * as charts from "../charts.js";
import { h } from "../dom.js";
import { count, duration, parseTime, perSecond } from "../format.js";
import { body, commandLine, empty, head, icon, linked, panel, when } from "../parts.js";
import * as rates from "../rates.js";
import { href } from "../routes.js";
import { current } from "../session.js";
import * as attention from "./attention.js";
import { members, tone } from "./cluster.js";
import { engines, stuck } from "./engines.js";
import { lastBackup, nodesDown, problems } from "./health.js";
import * as most from "./most.js";
import * as restored from "./restored.js";
import { searchBox } from "./searchbox.js";
import * as teams from "./teams.js";

const prefixes = 200; // requested
const rows = 6; // shown: the largest ones

export const title = () => "Overview";

export const needs = () => ["sys/leases/search"];

export async function load(place, signal, part) {
  const counts = data("GET", "sys/leases/stats", { query: { limit: prefixes, mounts: true, include_child_namespaces: true }, signal });

  // The rest is slower. What the counts leave out must not be shown before it is known, or a team would look whole.
  counts.then((stats) => stats.namespaces_left_out || part({ stats, cluster: null }), () => {});

  const [stats, cluster, largest, quotas, rotations, visible] = await Promise.all([
    counts, members(signal), most.load(signal), attention.loadQuotas(signal), attention.loadRotations(signal),
    counts.then((found) => (found.namespaces_left_out ? visibleNamespaces(signal) : null)),
  ]);

  rates.note(stats.node, stats.counters);
  return { stats, cluster, largest, quotas, rotations, visible, failing: restored.load(cluster?.health?.hold) };
}

export function draw(view, place) {
  const cluster = view.data?.cluster;
  const name = cluster?.health?.cluster_name;

  return [
    head("Overview", name ? `Cluster ${name}` : "", lastBackup(cluster)),
    view.data?.may("sys/leases/search", "read", "sudo") ? searchBox(place) : null,
    body(view, content, { needs: "The counts are shown to tokens with read and sudo on sys/leases/stats." }),
  ];
}

function content(found) {
  const { stats, cluster } = found;

  return h("div", { class: "stack", key: "content" },
    strip(cluster),
    nodesDown(cluster), problems(cluster), held(cluster), restored.draw(found.failing), attention.notices(found),
    figures(stats),
    teams.draw(found),
    h("div", { class: stats.counters ? "columns" : "", key: "charts" }, expiring(stats), stats.counters ? speed() : null),
    most.draw(found.largest, stats.total),
    byPrefix(stats));
}

// held reports that no credential has been destroyed since a restore or a recovery.
function held(cluster) {
  const hold = cluster?.health?.hold;
  if (!hold) return null;

  const what = hold.snapshot_index ? "a restored snapshot" : "the state";
  const reason = hold.reason ? ` (${hold.reason})` : "";
  return h("section", { class: "notice warn", key: "hold" }, icon("pending"),
    h("p", null, h("strong", null, "Nothing is destroyed: "), `${what} is held${reason}. Release it with `,
      h("code", null, "leasehold operator raft snapshot release"), "."));
}

const isPartial = (stats) => Boolean(stats.namespaces_left_out);

// notAllRead takes the place of a 0 that would read as an all-clear.
const notAllRead = { shown: "unknown", note: "none in the namespaces that were read" };

function figures(stats) {
  const hasTeams = teams.hasTeams(stats);
  const blocked = engines(stats).filter(stuck).reduce((n, m) => n + m.revoking, 0);
  const share = Math.floor((stats.active / stats.total) * 1000) / 10; // rounded down, so that 100 % means all

  const all = hasTeams
    ? { note: "here and in the namespaces below", to: href("leases", "", { sort: "id" }) }
    : { note: "of all kinds, tokens too", to: href("leases") };

  // Jobs are those of one namespace.
  const ending = !stats.revoking && isPartial(stats) ? notAllRead : revoking(stats.revoking, blocked);
  if (hasTeams && stats.revoking) ending.to = href("leases", "", { status: "revoking" });

  return h("dl", { class: "figures", key: "figures" },
    figure("Leases", stats.total, all),
    figure("Active", stats.active, { note: stats.total ? `${share} % of all` : "none yet" }),
    figure("Being revoked", stats.revoking, ending),
    figure("Irrevocable", stats.irrevocable, irrevocable(stats, blocked)));
}

function figure(name, n, { note: text, kind = "", to = null, shown = count(n) }) {
  return h("div", { class: `figure ${kind}`, key: name },
    h("dt", null, name),
    h("dd", { class: "num", "data-figure": name }, to && n ? h("a", { href: to }, shown) : shown),
    h("dd", { class: "quiet note" }, text));
}

// revoking says what the leases wait for that are being revoked.
function revoking(n, blocked) {
  if (!n) return { note: "nothing waits" };
  if (!blocked) return { note: "their credentials may still work", kind: "warn", to: href("jobs") };
  return { note: `${count(Math.min(n, blocked))} wait for a target that is down or frozen`, kind: "bad", to: href("engines") };
}

function irrevocable(stats, blocked) {
  if (stats.irrevocable) return { note: "need attention", kind: "bad", to: attention.irrevocableAddress(stats, current().namespace) };
  if (isPartial(stats)) return notAllRead;
  return blocked ? { note: "none so far" } : { note: "none", kind: "good" };
}

function expiring(stats) {
  const next = parseTime(stats.next_expiry);
  const lead = next === null ? "No active lease has an end." : ["The next lease ends ", when(next, { alone: true, coming: true }), "."];
  const soon = h("a", { href: href("leases", "", { expires_before: "1h", sort: "expire_time" }) }, "Ending within the hour");

  return linked("What expires next", soon, h("p", { class: "panel-lead" }, lead), charts.expiry(stats.expiring ?? []));
}

const kinds = [["issued", "Issued"], ["renewed", "Renewed"], ["revoked", "Revoked"], ["expired", "Expired"],
  ["failed", "Failed to revoke"]];

function speed() {
  const span = rates.span();
  const lead = span < 1500 ? "Measuring the rate …" : `Per second, over the last ${duration(Math.min(60, span / 1000))}.`;

  return panel("Rates", h("p", { class: "panel-lead quiet" }, lead),
    h("table", { class: "plain rates" }, h("caption", { class: "hidden" }, "Leases per second"), h("tbody", null, kinds.map(rateRow))));
}

function rateRow([name, word]) {
  const { rate, history } = rates.of(name);
  const isBad = name === "failed";

  return h("tr", { key: name },
    h("th", { scope: "row" }, word),
    h("td", { class: "spark-cell" }, charts.spark(history, `${word} since this page was opened`, isBad ? "bad" : "")),
    h("td", { class: isBad && rate > 0 ? "num bad-text" : "num", "data-rate": name }, perSecond(rate)));
}

// strip shows the cluster's state in one line and names any problems.
function strip(cluster) {
  const line = cluster?.nodes
    ? h("ul", { class: "strip" }, cluster.nodes.map(member))
    : h("p", { class: "strip quiet" }, withoutMembers(cluster));

  return h("section", { class: "panel strip-panel", "aria-labelledby": "strip-title", key: "strip" },
    h("h2", { id: "strip-title" }, "Cluster"), line, h("a", { href: href("cluster") }, "All about the cluster"));
}

function withoutMembers(cluster) {
  if (!cluster) return "Loading …";

  const node = cluster.health ? `This node answers, version ${cluster.health.leasehold_version}. ` : "";
  if (cluster.denied) return `${node}Its members are shown to tokens with read on sys/ha-status.`;
  return node + (cluster.fault?.message ?? "");
}

function member(n) {
  const [state, kind] = tone(n);

  return h("li", { key: n.node_id },
    h("span", { class: `dot ${kind}`, "aria-hidden": "true" }),
    h("span", { class: "strip-name mono" }, n.node_id),
    h("span", null, n.role === "leader" ? h("strong", null, "leader") : n.role),
    h("span", { class: kind === "good" ? "quiet" : `${kind}-text` }, state));
}

// byPrefix shows the largest prefixes of a namespace without teams. With teams, their table takes its place.
function byPrefix(stats) {
  if (teams.hasTeams(stats)) return null;
  if (!stats.total) {
    const commands = [commandLine("secrets enable", "lease"), "\n", commandLine("write", "lease/first ttl=10m")];
    return empty("No leases yet", "Each login and each request for a credential creates one, and it appears here.",
      h("pre", null, h("code", null, commands)));
  }

  const found = stats.children ?? [];
  const largest = [...found].sort((a, b) => b.total - a.total || (a.key < b.key ? -1 : 1)).slice(0, rows);
  const column = (name, kind) => h("th", { scope: "col", class: kind }, name);

  return linked("By prefix", stats.next || found.length > rows ? h("a", { href: href("leases") }, "All prefixes") : null,
    h("table", { class: "plain wide-first" },
      h("caption", { class: "hidden" }, "Leases by the first part of their IDs"),
      h("thead", null, h("tr", null, column("Prefix"), column(h("span", { class: "hidden" }, "Share"), "share-cell"),
        column("Leases", "num"), column("Irrevocable", "num"), column("Next end", "num drop"))),
      h("tbody", null, largest.map((child) => h("tr", { key: child.key },
        h("th", { scope: "row" }, h("a", { class: "mono", href: href("leases", child.key.replace(/\/$/, "")) }, child.key)),
        most.countCells(child, stats.total),
        h("td", { class: "num drop" }, when(parseTime(child.next_expiry), { none: "", coming: true })))))));
}
