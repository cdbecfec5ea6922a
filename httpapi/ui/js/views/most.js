// Who has the most leases: a panel of the overview. Each row leads to the leases themselves.

import { data } from "../api.js";
import * as charts from "../charts.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { refresh } from "../live.js";
import * as namespaces from "../namespaces.js";
import { panel } from "../parts.js";
import { href } from "../routes.js";
import { current } from "../session.js";
import * as who from "../who.js";

const rows = 6;
const ways = new Map([["display_name", "Holder"], ["auth", "Login"], ["role", "Role"], ["mount", "Engine"]]);

let chosen = "display_name";

// load returns the largest groups. It returns null if there are none.
export async function load(signal) {
  const by = chosen;
  const found = await data("GET", "sys/leases/stats", { query: { by, limit: rows, include_child_namespaces: true }, signal });
  return found?.groups ? { by, groups: found.groups } : null;
}

export function draw(most, total) {
  if (!most || !total) return null;

  const column = (name, kind) => h("th", { scope: "col", class: kind }, name);
  return panel("Who has the most leases",
    h("div", { class: "segments", role: "group", "aria-label": "Count by" }, [...ways].map(wayButton)),
    h("table", { class: "plain wide-first most" },
      h("caption", { class: "hidden" }, "The largest groups of leases"),
      h("thead", null, h("tr", null, column(ways.get(most.by)), column(h("span", { class: "hidden" }, "Share"), "share-cell"),
        column("Leases", "num"), column("Irrevocable", "num"))),
      h("tbody", null, most.groups.map((group) => row(group, most.by, total)))));
}

function wayButton([name, word]) {
  const click = () => {
    chosen = name;
    refresh();
  };
  return h("button", { type: "button", key: name, "aria-pressed": String(chosen === name), on: { click } }, word);
}

function row(group, by, total) {
  const namespace = namespaces.parse(group.namespace);
  const ofMount = by === "role" && group.mount ? ` of ${group.mount}` : "";
  const inNamespace = namespace === current().namespace ? "" : ` in ${namespace}`;

  // Namesakes have rows of their own.
  const home = who.home({ ...group, auth: group.auth ?? group.key });
  const loggedIn = home === null || home === namespace ? "" : `, logged in at ${namespaces.name(home)}`;
  const key = [namespace, group.mount, group.auth, group.auth_namespace, group.key].join(" ");

  return h("tr", { key, "data-most": group.key },
    h("th", { scope: "row", class: "breaks" }, name(group, by, namespace), h("span", { class: "quiet" }, ofMount, inNamespace, loggedIn)),
    countCells(group, total));
}

function name(group, by, namespace) {
  if (!group.key) return h("span", { class: "quiet" }, "unknown");

  // A search would find all roles of the method.
  const text = by === "auth" ? who.login(group.key) : group.key;
  if (by === "auth" && group.key.endsWith("/")) return `${text}, without a role`;

  // No link leads to the revocation of the root token.
  if (by === "display_name" && group.key === "root") return text;

  return h("a", { href: href("leases", "", filtersOf(group, by), namespace) }, text);
}

function filtersOf(group, by) {
  if (by === "display_name") return who.criteria(who.holderOfGroup(group)) ?? { display_name: group.key };
  if (by !== "auth") return { [by]: group.key, ...(by === "role" && { mount: group.mount }) };

  const login = who.login(group.key);
  return { auth: group.auth_namespace ? who.loginAt(namespaces.parse(group.auth_namespace), login) : login };
}

// countCells returns the cells with the share of a group in a total, its leases, and those that are irrevocable.
export function countCells(group, total) {
  const shares = [{ n: group.total, tone: "ok", word: "leases" }, { n: Math.max(0, total - group.total), tone: "rest", word: "elsewhere" }];

  return [
    h("td", { class: "share-cell" }, charts.shares(shares)),
    h("td", { class: "num" }, count(group.total)),
    h("td", { class: "num" }, group.irrevocable ? h("span", { class: "bad-text" }, count(group.irrevocable)) : null),
  ];
}
