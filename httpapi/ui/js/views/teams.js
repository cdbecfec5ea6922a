// The teams: a panel of the overview, with a row for each namespace directly below this one, which includes all below that.

import { h } from "../dom.js";
import { count, plural } from "../format.js";
import { redraw } from "../live.js";
import * as namespaces from "../namespaces.js";
import { button, linked } from "../parts.js";
import { href } from "../routes.js";
import { current } from "../session.js";
import { isInherited, troubles } from "./attention.js";

const few = 8; // rows without trouble that are shown at first
const named = 3; // troubles of one team

let expandedFor = null; // the result of current for which all rows are shown

// teamsOf returns the teams, those with the most urgent trouble first, and then the largest.
function teamsOf(found, here) {
  const byPath = new Map();
  const teamAt = (namespace) => {
    const path = namespaces.teamOf(namespace, here);
    if (!byPath.has(path)) byPath.set(path, { path, leases: 0, isRead: false, troubles: [], quota: null });
    return byPath.get(path);
  };

  // Every namespace has a mount for its tokens, so the mounts also tell which were read.
  for (const mount of found.stats.mounts ?? []) {
    const team = teamAt(namespaces.parse(mount.namespace ?? here));
    team.isRead = true;
    team.leases += mount.total;
  }

  for (const namespace of found.visible ?? []) {
    if (namespaces.within(namespace, here)) teamAt(namespace);
  }
  for (const trouble of troubles(found)) teamAt(trouble.namespace).troubles.push(trouble);

  // The fullest quotas come first. One for the whole cluster is no team's.
  for (const quota of found.quotas?.list ?? []) {
    const path = namespaces.parse(quota.path);
    if (!path || !namespaces.within(path, here)) continue;

    const team = byPath.get(namespaces.teamOf(path, here)) ?? teamAt(here);
    team.quota ??= quota;
  }

  const inherited = found.quotas?.list.find((quota) => isInherited(quota, here));
  for (const team of byPath.values()) team.quota ??= inherited;

  const urgency = (team) => Math.max(0, ...team.troubles.map((trouble) => trouble.urgency), isFull(team.quota) ? 1 : 0);
  return [...byPath.values()].sort((a, b) => urgency(b) - urgency(a) || b.leases - a.leases || (a.path < b.path ? -1 : 1));
}

const isFull = (quota) => quota?.used_ratio >= 1;

// hasTeams reports whether the counts of a namespace cover others, or leave some out.
export const hasTeams = (stats) => Boolean(stats.namespaces_left_out) || new Set(stats.mounts?.map((m) => m.namespace)).size > 1;

export function draw(found) {
  if (!hasTeams(found.stats)) return null;

  const here = current().namespace;
  const all = teamsOf(found, here);
  const troubled = all.filter((team) => team.troubles.length || isFull(team.quota)).length;
  const brief = all.slice(0, Math.max(few, troubled));
  const isExpanded = expandedFor === current();

  const toggle = () => {
    expandedFor = isExpanded ? null : current();
    redraw();
  };
  const more = button(isExpanded ? "Show fewer" : `Show all ${count(all.length)}`, { kind: "small", key: "more", click: toggle });
  const leftOut = "This token may not count the leases of some namespaces, so the figures on this page leave them out.";

  return linked("Teams", h("a", { href: href("leases", "", { sort: "id" }) }, "The leases of all teams"),
    h("table", { class: "cards teams" },
      h("caption", { class: "hidden" }, "Teams, those that need attention first"),
      h("thead", null, h("tr", null,
        h("th", { scope: "col" }, "Namespace"), h("th", { scope: "col", class: "num" }, "Leases"),
        h("th", { scope: "col" }, "Needs attention"), found.quotas ? h("th", { scope: "col" }, "Fullest quota") : null)),
      h("tbody", null, (isExpanded ? all : brief).map((team) => row(team, found, here)))),
    all.length > brief.length ? more : null,
    found.stats.namespaces_left_out ? h("p", { class: "hint" }, leftOut) : null);
}

function row(team, found, here) {
  const name = namespaces.name(team.path);

  // The token may not learn which namespaces were left out, so any team can have one of them below it.
  const isPartial = Boolean(found.stats.namespaces_left_out) && team.path !== here;

  const title = team.path === here
    ? [name, h("span", { class: "quiet" }, " itself")]
    : h("a", { href: href("", "", {}, team.path) }, name);

  return h("tr", { key: `/${team.path}`, "data-team": name },
    h("th", { scope: "row", class: "breaks" }, title),
    h("td", { class: "num", "data-label": "Leases" }, leases(team, isPartial)),
    h("td", { class: "breaks", "data-label": "Needs attention" }, attention(team, isPartial, found)),
    found.quotas ? h("td", { "data-label": "Fullest quota" }, quotaUse(team.quota, found.quotas)) : null);
}

const unknown = (text = "unknown") => h("span", { class: "quiet" }, text);

function leases(team, isPartial) {
  if (!team.isRead) return unknown();
  return isPartial ? `at least ${count(team.leases)}` : count(team.leases);
}

function attention(team, isPartial, { rotations }) {
  const item = ({ namespace, text, address }) => h("li", null,
    h("a", { class: "bad-text", href: address }, text), namespace === team.path ? null : ` in ${namespace}`);
  const rest = team.troubles.length - named;

  if (team.troubles.length) {
    return h("ul", null, team.troubles.slice(0, named).map(item), rest > 0 ? h("li", { class: "quiet" }, `and ${count(rest)} more`) : null);
  }
  if (isFull(team.quota)) return h("a", { class: "bad-text", href: href("quotas") }, "a quota is full");
  if (!team.isRead) return unknown();
  if (isPartial) return unknown("nothing in what was read");

  // The rotations are undefined while they are on their way, and null if they cannot be read.
  if (rotations === undefined) return unknown("…");
  return rotations?.isWhole ? null : unknown("rotations unknown");
}

function quotaUse(quota, { isWhole }) {
  if (!quota) return isWhole ? null : unknown();

  const use = `${count(quota.counter)} of ${plural(quota.max_leases, "lease")}`;
  return h("a", { class: "num", href: href("quotas") }, use);
}
