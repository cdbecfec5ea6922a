// What the figures of the overview leave out: the leases in the namespaces below.

import { data, namespacesLeftOut } from "../api.js";
import { h } from "../dom.js";
import { plural } from "../format.js";
import { icon } from "../parts.js";

// load returns the counts with the namespaces below: null if there are none, and {} if they cannot be had. warning is the server's about the
// counts of this namespace.
export async function load(warning, signal) {
  if (!warning.includes(namespacesLeftOut)) return null;
  const all = await data("GET", "sys/leases/stats", { query: { limit: 1, include_child_namespaces: true }, signal, accept: [403] });
  return all?.include_child_namespaces ? all : {};
}

export function draw(all, stats) {
  if (!all) return null;
  const stuck = all.irrevocable > stats.irrevocable;
  const which = all.namespaces_left_out ? "those that this token may count" : "them";
  const counts = all.total === undefined ? "" : ` With ${which}, the count is ${plural(all.total, "lease")}`;
  const end = stuck ? `, and ${plural(all.irrevocable, "lease")} could not be revoked.` : ".";
  return h("section", { class: `notice ${stuck ? "bad" : ""}`, key: "below", "aria-label": "Namespaces below" }, stuck ? icon("irrevocable") : null,
    h("p", null, h("strong", null, "This page leaves out the namespaces below."), counts ? counts + end : null));
}
