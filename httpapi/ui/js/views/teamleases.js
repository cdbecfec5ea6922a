// The teams on the first page of the leases: a row for each namespace directly below this one, which includes all below that.

import { data } from "../api.js";
import { h } from "../dom.js";
import { count, plural } from "../format.js";
import * as namespaces from "../namespaces.js";
import { icon } from "../parts.js";
import { href } from "../routes.js";

const mostGroups = 10_000; // that the server sends

// load returns {stats, teams}: the counts of a namespace with all below it, and the teams that have leases, the largest first.
export async function load(here, signal) {
  const query = { by: "namespace", limit: mostGroups, include_child_namespaces: true };
  const stats = await data("GET", "sys/leases/stats", { query, signal });

  const byPath = new Map();
  for (const group of stats.groups ?? []) {
    const path = namespaces.teamOf(namespaces.parse(group.namespace), here);
    if (path === here || !group.total) continue;

    if (!byPath.has(path)) byPath.set(path, { path, total: 0, revoking: 0, irrevocable: 0 });
    for (const figure of ["total", "revoking", "irrevocable"]) byPath.get(path)[figure] += group[figure] ?? 0;
  }
  return { stats, teams: [...byPath.values()].sort((a, b) => b.total - a.total || (a.path < b.path ? -1 : 1)) };
}

// counts shows the number of leases in a folder or a team, and how many of them have ended.
export const counts = ({ total, irrevocable, revoking }) => [
  h("span", { class: "num" }, plural(total, "lease")),
  irrevocable ? h("span", { class: "part bad" }, `${count(irrevocable)} irrevocable`) : null,
  revoking ? h("span", { class: "part warn" }, `${count(revoking)} being revoked`) : null,
];

export function table(teams) {
  const row = (team) => h("tr", { key: team.path, class: "folder", "data-team": team.path },
    h("th", { scope: "row" },
      h("a", { href: href("leases", "", { sort: "id" }, team.path) }, icon("cluster"), h("span", { class: "name" }, team.path))),
    h("td", null, counts(team)));

  return h("div", { class: "scroll", key: "teams" }, h("table", { class: "leases" },
    h("caption", { class: "hidden" }, "The leases of the teams"),
    h("thead", null, h("tr", null, h("th", { scope: "col" }, "Team"), h("th", { scope: "col" }, "Leases"))),
    h("tbody", null, teams.map(row))));
}
