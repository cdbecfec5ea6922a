// Leases: the result of a search, or one level of the prefixes of a namespace, as a table with pages. The first level has the teams too.

import { dataAndWarning, encode } from "../api.js";
import * as charts from "../charts.js";
import { h } from "../dom.js";
import { exportButton } from "../export.js";
import { count, parseTime, plural } from "../format.js";
import { leaseName } from "../leasename.js";
import { filterField, pager } from "../lists.js";
import { note } from "../notes.js";
import { badge, body, button, empty, endOf, icon, lacks, when, why } from "../parts.js";
import * as revoke from "../revoke.js";
import { href } from "../routes.js";
import { leavesOutBelow } from "../wording.js";
import * as criteria from "./criteria.js";
import * as search from "./search.js";
import { searchBox } from "./searchbox.js";
import * as teamLeases from "./teamleases.js";

const page = 50; // rows per page
const searchPath = "sys/leases/search";
const needsToBrowse = "Leases are listed to tokens with list and sudo on sys/leases/lookup, and counted to those with read and sudo on " +
  "sys/leases/stats.";

export const title = (place) => (place.rest ? `${place.rest}/` : "Leases");

const revokePath = (prefix) => `sys/leases/revoke-prefix/${prefix}`;

export const needs = (place) => (place.rest ? [searchPath, revokePath(place.rest)] : [searchPath]);

// events are those below the prefix. A search has none, since a stream is of one namespace.
export const events = (place) => (criteria.isSearch(place.query) ? null : { prefix: place.rest ? `${place.rest}/` : "" });

export async function load(place, signal) {
  if (criteria.isSearch(place.query)) return { found: await search.load(place, signal) };

  const prefix = place.rest ? `${place.rest}/` : "";
  const filter = place.query.filter ?? "";
  const after = place.query.after || (filter ? justBefore(filter) : "");
  const listPath = place.rest ? `sys/leases/lookup/${encode(place.rest)}` : "sys/leases/lookup";

  const [stats, list, below] = await Promise.all([
    dataAndWarning("GET", "sys/leases/stats", { query: { prefix, after, limit: page }, signal }),
    dataAndWarning("GET", listPath, { query: { list: true, details: true, after, limit: page }, signal }),
    place.rest ? null : teamLeases.load(place.namespace, signal),
  ]);

  const level = rows(stats.found, list.found, filter);
  const teams = place.query.after ? [] : below?.teams.filter((team) => team.path.split("/").at(-1).startsWith(filter)) ?? [];
  const counted = below?.stats ?? stats.found;
  return { ...level, teams, stats: counted, own: stats.found.total, warning: stats.warning || list.warning };
}

// justBefore returns a text that sorts directly before a filter, so that a page after it begins with the filter's first match.
function justBefore(filter) {
  const points = [...filter];
  const code = points.pop().codePointAt(0);
  if (code <= 0x21) return points.join("");

  // Surrogates are no characters.
  const before = code - 1 === 0xdfff ? 0xd7ff : code - 1;
  return `${points.join("")}${String.fromCodePoint(before)}\u{10ffff}`;
}

function rows(stats, list, filter) {
  const counts = new Map((stats?.children ?? []).map((child) => [child.key, child]));
  const all = (list?.keys ?? []).map((key) => ({ key, counts: counts.get(key) ?? null, info: list.key_info?.[key] ?? null }));

  // The matches of a filter follow each other, so there is a next page only if the last row is one.
  const kept = all.filter((row) => row.key.startsWith(filter));
  return { rows: kept, next: kept.length === all.length ? list?.next ?? "" : "" };
}

export function draw(view, place) {
  const isSearch = criteria.isSearch(place.query);
  const result = isSearch
    ? body(view, ({ found }) => search.content(found, place), { needs: search.needs })
    : body(view, (found) => content(found, place), { needs: needsToBrowse });

  // The file has its own order. One by the end would leave out the leases that have ended.
  const saveResult = exportButton(criteria.parameters(place), cannotExport(view, place));

  return [
    h("header", { class: "leases-head", key: "head" }, trail(place),
      h("div", { class: "actions" }, criteria.pastButton(place), saveResult)),
    searchBox(place),
    h("div", { class: "results", key: "results" }, filters(place, isSearch), isSearch ? criteria.chips(place) : null, result),
  ];
}

function cannotExport(view, place) {
  if (place.query.filter) return "The filter by names does not apply to the file: clear it first.";
  return view.data && !view.data.may(searchPath, "read", "sudo") ? lacks(searchPath, "read", "sudo") : "";
}

let filtersAreOpen = false;

// filters has the ways to narrow the leases besides the search box.
function filters(place, isSearch) {
  const toggle = (event) => {
    filtersAreOpen = event.target.open;
  };

  const open = filtersAreOpen || Boolean(place.query.filter);
  return h("details", { class: "filters", key: "filters", "aria-label": "More filters", open, on: { toggle } },
    h("summary", null, "More filters"),
    h("div", { class: "criteria" }, isSearch ? null : filterField(place, "Names that begin with"), criteria.form(place)));
}

// trail shows the current prefix, with links to those above it.
function trail(place) {
  const parts = place.rest ? place.rest.split("/") : [];
  const heading = (text, label) => h("h1", { id: "title", tabindex: -1, "aria-label": label }, text);
  const step = (part, i) => {
    if (i === parts.length - 1) return heading(`${part}/`, `${place.rest}/`);
    return h("a", { href: href("leases", parts.slice(0, i + 1).join("/")) }, `${part}/`);
  };

  return h("nav", { class: "trail", "aria-label": "Prefix", key: "trail" }, h("ol", null,
    h("li", null, parts.length ? h("a", { href: href("leases") }, "Leases") : heading("Leases")),
    parts.map((part, i) => h("li", { class: "mono" }, step(part, i)))));
}

function content(found, place) {
  return h("div", { class: "stack tight", key: "content" },
    summary(found, place),
    coverage(found, place),
    found.rows.length ? table(found, place) : null,
    found.rows.length || found.teams.length ? null : nothing(found.stats, place),
    pager(place, found.rows.length, found.next),
    found.teams.length ? teamLeases.table(found.teams) : null);
}

// coverage says what the counts include, or what the prefixes leave out.
function coverage({ warning, rows: list, stats, own }, place) {
  const hint = (text, link) => h("p", { class: "hint", key: "below" }, text, " ",
    h("a", { href: criteria.changed(place, { sort: "id" }) }, link));

  if (stats.namespaces_left_out) return hint("This token may not count the leases of some namespaces below.", "List all others");
  if (stats.include_child_namespaces) {
    return stats.total > own ? hint(`${count(own)} in this namespace itself, and the rest in its teams.`, "List them all") : null;
  }
  if (leavesOutBelow(warning)) return hint("These are the leases of this namespace alone.", "Include the namespaces below");
  return list.length ? null : note(warning, (prefix, namespace) => href("leases", prefix.replace(/\/$/, ""), {}, namespace));
}

function summary({ stats, may }, place) {
  const parts = [
    { n: stats.active, tone: "ok", word: "active" }, { n: stats.pending, tone: "rest", word: "pending" },
    { n: stats.revoking, tone: "warn", word: "being revoked" }, { n: stats.irrevocable, tone: "bad", word: "irrevocable" },
  ];
  const present = parts.filter((part) => part.n > 0);
  const named = stats.active === stats.total ? [] : present;
  const total = `${stats.namespaces_left_out ? "At least " : ""}${plural(stats.total, "lease")}`;
  const next = h("span", { class: "quiet" }, "next ends ", when(parseTime(stats.next_expiry), { alone: true, coming: true }));

  return h("section", { class: "summary", "aria-label": "Counts", key: "summary" },
    h("div", { class: "summary-text" },
      h("p", null, h("strong", { class: "num", "data-total": stats.total }, total), " ",
        named.map((part) => h("span", { class: `part ${part.tone}` }, `${count(part.n)} ${part.word}`)),
        stats.next_expiry ? next : null),
      present.length > 1 ? charts.shares(parts) : null),
    place.rest ? revokeAll(place.rest, may) : null);
}

function revokeAll(prefix, may) {
  const reason = may(revokePath(prefix), "update", "sudo") ? "" : lacks(revokePath(prefix), "update", "sudo");

  return h("div", { class: "summary-action" },
    button("Revoke all …", { kind: "danger", key: "revoke", reason, click: () => revoke.prefix(prefix) }), why(reason));
}

function nothing(stats, place) {
  if (place.query.filter) return empty("No match", `No name here begins with “${place.query.filter}”.`);
  if (place.query.after) return empty("Nothing more", "There are no more results on this page.");
  if (stats.total) return empty("Nothing to list", "What is here is being issued at this moment.");
  if (place.rest) return empty("No leases below this prefix", "They have ended, or there never were any.");
  if (stats.namespaces_left_out) return empty("No leases where this token may look", "");
  return empty("No leases yet", "Each login and each request for a credential creates one, and it appears here.");
}

function table({ rows: list }, place) {
  return h("div", { class: "scroll", key: "table" }, h("table", { class: "leases" },
    h("caption", { class: "hidden" }, `Below ${place.rest ? `${place.rest}/` : "the root"}`),
    h("thead", null, h("tr", null,
      h("th", { scope: "col" }, "Name"), h("th", { scope: "col" }, "Status"), search.issued(place), search.ends(place))),
    h("tbody", null, list.map((row) => (row.key.endsWith("/") ? folder(row, place) : leaf(row, place))))));
}

const join = (place, key) => (place.rest ? `${place.rest}/${key}` : key);

function folder({ key, counts }, place) {
  const address = href("leases", join(place, key).replace(/\/$/, ""));

  return h("tr", { key, class: "folder" },
    h("th", { scope: "row" }, h("a", { href: address }, icon("folder"), h("span", { class: "mono name" }, key))),
    h("td", null, counts ? teamLeases.counts(counts) : null),
    h("td", { class: "num drop quiet" }, ""),
    h("td", { class: "num" }, counts ? when(parseTime(counts.next_expiry), { none: "", coming: true }) : ""));
}

function leaf({ key, info }, place) {
  const id = join(place, key);

  return h("tr", { key, "data-lease": id },
    h("th", { scope: "row" }, leaseName({ id, requester: info?.requester, username: info?.username }, place.namespace, key)),
    h("td", null, info ? badge(info.status) : null),
    h("td", { class: "num drop" }, info ? when(parseTime(info.issue_time)) : ""),
    h("td", { class: "num" }, info ? endOf(info) : ""));
}
