// The result of a search, in one table for all namespaces that it covers.

import { widestSearch } from "../access.js";
import { h } from "../dom.js";
import { count, exact, parseTime, plural } from "../format.js";
import { leaseName } from "../leasename.js";
import * as namespaces from "../namespaces.js";
import { note } from "../notes.js";
import { badge, empty, endOf, icon, when } from "../parts.js";
import { go, href } from "../routes.js";
import * as who from "../who.js";
import * as criteria from "./criteria.js";
import { find, page } from "./finding.js";
import * as holdings from "./holdings.js";

export const needs = "Leases are searched with read and sudo on sys/leases/search.";

// load returns the result of find, with the namespace in which the links of people search.
export async function load(place, signal) {
  const [found, widest] = await Promise.all([find(place, signal), widestSearch(signal)]);

  // A typed name that can only mean one display name is replaced by that. Otherwise the user chooses.
  const meant = place.query.q === place.query.display_name && found.similar?.meant;
  if (meant && !signal.aborted) go(criteria.changed(place, { display_name: meant }), true);

  return { ...found, widest };
}

export function content(found, place) {
  const prefixIn = (prefix, namespace) => href("leases", "", { ...place.query, after: "", q: "", prefix, sort: "id" }, namespace);
  const isCutShort = place.query.username && found.rows.length > 1;

  return h("div", { class: "stack tight", key: "found" },
    note(found.warning, place.query.prefix ? prefixIn : null),
    fromAbove(place, found.widest),
    found.existedAt ? aboutPast(found) : null,
    isCutShort ? h("p", { class: "hint" }, "Several leases match this name. Tell them apart by their roles and times.") : null,
    holdings.draw(found, place),
    found.rows.length ? table(found, place) : null,
    found.rows.length || found.remains ? null : nothing(found, place),
    pager(found, place));
}

// aboutPast says how the time of a search was understood, and what the lists cannot know.
function aboutPast({ rows, existedAt, isCut }) {
  const number = `${isCut ? "More than " : ""}${plural(rows.length, "lease")}`;
  const cut = isCut ? ` Only the first ${count(rows.length)} are shown: add a filter, or export them all.` : "";

  return h("p", { role: "status", key: "past", "data-existed-at": existedAt },
    h("strong", null, `${number} existed on ${exact(parseTime(existedAt))}`), ", except in namespaces that were deleted since.", cut);
}

// fromAbove offers to repeat a search in the namespace above. Whoever has looked at one team may not notice that they are still in it.
function fromAbove({ namespace, query }, widest) {
  if (widest === namespace || !(query.q || query.display_name || query.auth)) return null;

  return h("p", { class: "breaks", key: "above" }, `This covers only ${namespace} and the namespaces below it. `,
    h("a", { href: href("leases", "", { ...query, after: "" }, widest) }, `Search from ${namespaces.name(widest)}`));
}

function nothing({ next, similar, logins, warning, existedAt }, place) {
  if (next) return empty("Nothing found yet", "No index covers this search, so the leases are scanned in batches.");
  if (place.query.after) return empty("Nothing more", "There are no more results on this page.");

  const none = warning ? "No lease that was searched" : "No lease here or in a namespace below";
  if (!similar && !logins.length) return empty("No match", `${none} meets all of the filters.`);

  // The login "userpass/sam" is the name "userpass-sam", and a search by the name finds more.
  const names = similar?.names ?? [];
  const otherLogins = logins.filter((login) => !names.includes(login.replaceAll("/", "-")));
  const whole = "Not all names could be compared, so type the whole display name, such as oidc-sam@example.com.";

  const [has, have] = existedAt ? ["had", "had"] : ["has", "have"];
  return empty(names.length || logins.length ? "Who do you mean?" : "No match", `${none} ${has} exactly this name.`,
    choices(`The nearest display names that ${have} leases: `, names, (name) => criteria.changed(place, { display_name: name })),
    choices("Logins that have leases: ", otherLogins, (auth) => href("leases", "", { auth })),
    similar && !similar.isWhole ? h("p", null, whole) : null);
}

function choices(lead, texts, addressOf) {
  const link = (text, i) => [i ? ", " : null, h("a", { href: addressOf(text) }, text)];
  return texts.length ? h("p", { class: "breaks", "data-nearest": true }, lead, texts.map(link)) : null;
}

// column is a title that sorts by its column: at first as given, then the other way.
function column(place, name, by, { first = by, kind = "" } = {}) {
  // The history cannot be sorted.
  if (place.query.existed_at) return h("th", { scope: "col", class: kind }, name);

  const orders = {
    [by]: { word: "ascending", arrow: " ↑", next: `-${by}` },
    [`-${by}`]: { word: "descending", arrow: " ↓", next: by },
  };
  const order = Object.hasOwn(orders, place.query.sort) ? orders[place.query.sort] : { word: null, arrow: "", next: first };
  const arrow = h("span", { "aria-hidden": "true" }, order.arrow);

  return h("th", { scope: "col", class: kind, "aria-sort": order.word },
    h("a", { class: "sort", href: criteria.changed(place, { sort: order.next }) }, name, arrow));
}

// ends and issued are the titles of the columns that the table of a prefix has too.
export const ends = (place) => column(place, "Ends", "expire_time", { kind: "num" });
export const issued = (place) => column(place, "Issued", "issue_time", { first: "-issue_time", kind: "num drop" });

function table(found, place) {
  const hasOthers = found.rows.some((lease) => lease.namespace !== place.namespace);

  // Where holders log in tells namesakes apart. It goes without saying if all of them do so here.
  const withHome = found.rows.some((lease) => ![null, place.namespace].includes(who.home(who.holderOf(lease.requester))));

  return h("div", { class: "scroll", key: "table" }, h("table", { class: "leases found" },
    h("caption", { class: "hidden" }, "Leases that were found"),
    h("thead", null, h("tr", null,
      column(place, "Lease", "id"),
      h("th", { scope: "col", class: "drop" }, "Holder"),
      hasOthers ? h("th", { scope: "col", class: "drop" }, "Namespace") : null,
      h("th", { scope: "col" }, "Status"), issued(place), ends(place))),
    h("tbody", null, found.rows.map((lease) => row(lease, () => holderOf(lease.requester, found.widest, withHome), hasOthers)))));
}

function row(lease, drawHolder, withNamespace) {
  const namespace = namespaces.name(lease.namespace);

  // A narrow screen has no room for some columns, and shows their values below the name.
  return h("tr", { key: lease.id, "data-lease": lease.id },
    h("th", { scope: "row" }, leaseName(lease, lease.namespace),
      h("div", { class: "narrow breaks" }, drawHolder(), withNamespace ? h("span", { class: "sub quiet" }, `in ${namespace}`) : null)),
    h("td", { class: "drop breaks holder" }, drawHolder()),
    withNamespace ? h("td", { class: "drop breaks" }, namespace) : null,
    h("td", null, badge(lease.status)),
    h("td", { class: "num drop" }, when(parseTime(lease.issue_time))),
    h("td", { class: "num" }, endOf(lease)));
}

// holderOf names the holder of a lease, with a link to all that they hold. That has no other filter, and searches from the namespace
// widest: whoever revokes what it finds must not leave a token behind.
function holderOf(requester, widest, withHome) {
  const holder = who.holderOf(requester);
  const name = who.name(holder);
  const filters = name && (who.criteria(holder) ?? who.tokenCriteria(requester));

  const home = withHome ? who.home(holder) : null;
  const remarks = [who.token(requester), home === null ? "" : `logged in at ${namespaces.name(home)}`];

  return [
    filters ? h("a", { href: href("leases", "", filters, widest) }, name) : name || h("span", { class: "quiet" }, "unknown"),
    remarks.filter(Boolean).map((text) => h("span", { class: "sub quiet" }, text)),
  ];
}

function pager({ rows, next }, place) {
  if (!place.query.after && !next) return null;

  const first = h("a", { class: "button", href: criteria.changed(place, {}) }, icon("back"), "First page");
  const onward = h("a", { class: "button", href: criteria.changed(place, { after: next }) },
    rows.length < page ? "Search on" : "Next page", icon("next"));

  return h("nav", { class: "pager", "aria-label": "Pages", key: "pager" },
    place.query.after ? first : h("span", { class: "quiet" }, "First page"),
    h("span", { class: "quiet num" }, `${count(rows.length)} shown`),
    next ? onward : h("span", { class: "quiet" }, "Last page"));
}
