// Overview: number of leases, next expiries, irrevocable leases, rates, and the state of the cluster.

import { dataAndWarning } from "../api.js";
import { h } from "../dom.js";
import { count, duration, parseTime, perSecond, plural } from "../format.js";
import { body, commandLine, downFor, empty, head, icon, linked, panel, when } from "../parts.js";
import * as charts from "../charts.js";
import * as rates from "../rates.js";
import { href } from "../routes.js";
import * as below from "./below.js";
import { members, tone } from "./cluster.js";
import { lastBackup, nodesDown, problems } from "./health.js";
import { engines, stuck, waiting, waitingAt } from "./engines.js";
import * as fullQuotas from "./fullquotas.js";
import * as most from "./most.js";
import * as restored from "./restored.js";
import * as rotations from "./rotations.js";

const prefixes = 200; // requested
const rows = 6; // shown: the largest ones
const named = 3; // targets that are down

export const title = () => "Overview";

export async function load(place, signal, part) {
  const own = dataAndWarning("GET", "sys/leases/stats", { query: { limit: prefixes, mounts: true }, signal });
  const counts = own.then(({ found }) => found);
  counts.then((stats) => part({ stats, cluster: null }), () => {}); // the cluster is slower
  const [stats, cluster, largest, full, unrotated, all] = await Promise.all([counts, members(signal), most.load(signal), fullQuotas.load(signal),
    rotations.countFailing(signal), own.then(({ warning }) => below.load(warning, signal))]);
  rates.note(stats.node, stats.counters);
  return { stats, cluster, largest, full, unrotated, all, failing: restored.load(cluster?.health?.hold) };
}

export const draw = (view) => [
  head("Overview", view.data?.cluster?.health?.cluster_name ? `Cluster ${view.data.cluster.health.cluster_name}` : "", lastBackup(view.data?.cluster)),
  body(view, content, { needs: "The counts are shown to tokens with read and sudo on sys/leases/stats." }),
];

function content({ stats, cluster, largest, full, unrotated, all, failing }) {
  return h("div", { class: "stack", key: "content" },
    nodesDown(cluster), problems(cluster), held(cluster), restored.draw(failing), targetsDown(stats), alarm(stats), fullQuotas.draw(full), rotations.notice(unrotated),
    below.draw(all, stats), figures(stats),
    h("div", { class: stats.counters ? "columns" : "" }, expiring(stats), stats.counters ? speed() : null),
    strip(cluster), most.draw(largest, stats.total), children(stats));
}

// held reports that no credential has been destroyed since a restore or a recovery.
function held(cluster) {
  const { health } = cluster ?? {};
  if (!health?.hold) return null;
  const reason = health.hold.reason ? ` (${health.hold.reason})` : "";
  return h("section", { class: "notice warn", key: "hold" }, icon("pending"), h("p", null, h("strong", null, "Nothing is destroyed: "),
    `${health.hold.snapshot_index ? "a restored snapshot" : "the state"} is held${reason}. Release it with `, h("code", null, "leasehold operator raft snapshot release"), "."));
}

// targetsDown names the targets that are down, with the error and the number of leases that wait for them.
function targetsDown(stats) {
  const down = engines(stats).filter((m) => m.target_down).sort((a, b) => waiting(b) - waiting(a));
  if (!down.length) return null;
  return h("section", { class: "notice bad", key: "down", "aria-label": "Targets that are down" }, icon("irrevocable"),
    h("ul", { class: "down" }, down.slice(0, named).map((m) => h("li", { key: m.path, "data-down": m.path }, h("strong", null, "The target of ", h("span", { class: "mono breaks" }, m.path), " ", downFor(m.target_down), ". "),
      waiting(m) ? [h("a", { href: waitingAt(m) }, plural(waiting(m), "lease")), ` ${waiting(m) === 1 ? "waits" : "wait"} to be destroyed there. `] : null,
      m.target?.down_connections ? `${m.target.down_connections.join(", ")}: ` : null,
      m.target_down.error ? h("span", { class: "mono breaks" }, m.target_down.error) : null)),
    down.length > named ? h("li", { key: "more" }, `${plural(down.length - named, "more target")} ${down.length === named + 1 ? "is" : "are"} down.`) : null),
    h("a", { class: "button", href: href("engines") }, "See the engines"));
}

function alarm(stats) {
  if (!stats.irrevocable) return null;
  return h("section", { class: "notice bad", key: "alarm", "aria-label": "Irrevocable leases" }, icon("irrevocable"),
    h("p", null, h("strong", null, `${plural(stats.irrevocable, "lease")} could not be revoked. `),
      "Their credentials may still work at the target."),
    h("a", { class: "button", href: href("irrevocable") }, "Look at them"));
}

function figures(stats) {
  const figure = (name, n, note, kind = "", to = null) => h("div", { class: `figure ${kind}`, key: name },
    h("dt", null, name), h("dd", { class: "num", "data-figure": name }, to && n ? h("a", { href: to }, count(n)) : count(n)), h("dd", { class: "quiet note" }, note));
  const blocked = engines(stats).filter(stuck).reduce((n, m) => n + m.revoking, 0);
  const share = stats.total ? `${((stats.active / stats.total) * 100).toFixed(stats.active === stats.total ? 0 : 1)} % of all` : "none yet";
  return h("dl", { class: "figures", key: "figures" },
    figure("Leases", stats.total, "of all kinds, tokens too", "", href("leases")),
    figure("Active", stats.active, share),
    figure("Being revoked", stats.revoking, revoking(stats.revoking, blocked), blocked ? "bad" : stats.revoking ? "warn" : "", href(blocked ? "engines" : "jobs")),
    figure("Irrevocable", stats.irrevocable, stats.irrevocable ? "need attention" : blocked ? "none so far" : "none",
      stats.irrevocable ? "bad" : blocked ? "" : "good", href("irrevocable")));
}

// revoking says what the leases wait for that are being revoked.
function revoking(n, blocked) {
  if (!n) return "nothing waits";
  return blocked ? `${count(Math.min(n, blocked))} wait for a target that is down or frozen` : "their credentials are being destroyed";
}

function expiring(stats) {
  const next = parseTime(stats.next_expiry);
  return linked("What expires next", h("a", { href: href("leases", "", { expires_before: "1h", sort: "expire_time" }) }, "Ending within the hour"),
    h("p", { class: "panel-lead" }, next === null ? "No active lease has an end." : ["The next lease ends ", when(next, { alone: true, coming: true }), "."]),
    charts.expiry(stats.expiring ?? []));
}

const kinds = [["issued", "Issued"], ["renewed", "Renewed"], ["revoked", "Revoked"], ["expired", "Expired"], ["failed", "Failed to revoke"]];

function speed() {
  const span = rates.span();
  return panel("Rates",
    h("p", { class: "panel-lead quiet" }, span < 1500 ? "Measuring the rate …" : `Per second, over the last ${duration(Math.min(60, span / 1000))}.`),
    h("table", { class: "plain rates" }, h("caption", { class: "hidden" }, "Leases per second"),
      h("tbody", null, kinds.map(([name, word]) => {
        const { rate, history } = rates.of(name);
        return h("tr", { key: name }, h("th", { scope: "row" }, word), h("td", { class: "spark-cell" }, charts.spark(history, `${word} since this page was opened`, name === "failed" ? "bad" : "")),
          h("td", { class: `num ${name === "failed" && rate > 0 ? "bad-text" : ""}`, "data-rate": name }, perSecond(rate)));
      }))));
}

// strip shows the cluster's state in one line and names any problems.
function strip(cluster) {
  const { nodes, denied, health, fault } = cluster ?? {};
  const text = !cluster ? "Loading …" : denied ? "Its members are shown to tokens with read on sys/ha-status." : fault ? fault.message : "";
  return h("section", { class: "panel strip-panel", "aria-labelledby": "strip-title", key: "strip" }, h("h2", { id: "strip-title" }, "Cluster"),
    nodes ? h("ul", { class: "strip" }, nodes.map(member)) : h("p", { class: "strip quiet" }, health ? `This node answers, version ${health.leasehold_version}. ` : "", text),
    h("a", { href: href("cluster") }, "All about the cluster"));
}

function member(n) {
  const [state, kind] = tone(n);
  return h("li", { key: n.node_id }, h("span", { class: `dot ${kind}`, "aria-hidden": "true" }), h("span", { class: "strip-name mono" }, n.node_id),
    h("span", null, n.role === "leader" ? h("strong", null, "leader") : n.role), h("span", { class: kind === "good" ? "quiet" : `${kind}-text` }, state));
}

function children(stats) {
  if (!stats.total) {
    return empty("No leases yet", "Each login and each request for a credential creates one, and it appears here.",
      h("pre", null, h("code", null, commandLine("secrets enable", "lease"), "\n", commandLine("write", "lease/first ttl=10m"))));
  }
  const found = stats.children ?? [];
  const largest = [...found].sort((a, b) => b.total - a.total || (a.key < b.key ? -1 : 1)).slice(0, rows);
  return linked("By prefix", stats.next || found.length > rows ? h("a", { href: href("leases") }, "All prefixes") : null,
    h("table", { class: "plain wide-first" }, h("caption", { class: "hidden" }, "Leases by the first part of their IDs"),
      h("thead", null, h("tr", null, h("th", { scope: "col" }, "Prefix"), h("th", { scope: "col", class: "share-cell" }, h("span", { class: "hidden" }, "Share")),
        h("th", { scope: "col", class: "num" }, "Leases"), h("th", { scope: "col", class: "num" }, "Irrevocable"), h("th", { scope: "col", class: "num drop" }, "Next end"))),
      h("tbody", null, largest.map((c) => h("tr", { key: c.key },
        h("th", { scope: "row" }, h("a", { class: "mono", href: href("leases", c.key.replace(/\/$/, "")) }, c.key)),
        h("td", { class: "share-cell" }, charts.shares([{ n: c.total, tone: "ok", word: "leases" }, { n: stats.total - c.total, tone: "rest", word: "elsewhere" }])),
        h("td", { class: "num" }, count(c.total)), h("td", { class: `num ${c.irrevocable ? "bad-text" : "quiet"}` }, count(c.irrevocable)),
        h("td", { class: "num drop" }, when(parseTime(c.next_expiry), { none: "–", coming: true })))))));
}

