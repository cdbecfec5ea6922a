// The filters of a search. They are in the address, so that a search can be bookmarked, shared, and left with a step back.

import { ask } from "../dialogs.js";
import { h } from "../dom.js";
import { isDuration } from "../format.js";
import { redraw } from "../live.js";
import { button, icon } from "../parts.js";
import { go, href } from "../routes.js";
import * as who from "../who.js";

// The criteria of sys/leases/search: name, what people call it, an example. Times are in the address as they were typed, so that
// "within 1h" means the same tomorrow.
const criteria = [
  ["display_name", "Holder", "oidc-ann@example.com, or the name of a token"],
  ["auth", "Login", "approle/ci, or a whole method: approle"],
  ["role", "Role", "app"],
  ["username", "Database user", "v-oidc-ann-readonly-lh-0a1b2c3d-sRYM, also cut short"],
  ["prefix", "Prefix", "database/creds/app"],
  ["label", "Label", "team:payments"],
  ["status", "Status", "active, revoking, irrevocable or ended"],
  ["mount", "Engine", "database/"],
  ["accessor", "Accessor of the token", ""],
  ["address", "Address of the client", "10.1.2.3"],
  ["expires_before", "Ends within", "1h, or a time"],
  ["expires_after", "Ends after", "1d, or a time"],
  ["issued_after", "Issued in the last", "1h, or a time"],
  ["issued_before", "Issued longer ago than", "1d, or a time"],
  ["existed_at", "Existed at", "2027-01-05 14:00, or so long ago: 2h"],
];
const words = new Map(criteria.map(([name, word]) => [name, word]));

// A duration counts from now, ahead or back.
const directions = { expires_before: "+", expires_after: "+", issued_after: "-", issued_before: "-", existed_at: "-" };

const given = (query) => criteria.map(([name]) => name).filter((name) => query[name]);

// isSearch reports whether an address is a search, and not a prefix to browse.
export const isSearch = (query) => Boolean(query.sort) || given(query).length > 0;

// parameters returns the criteria of a place as the API takes them.
export function parameters({ rest, query }) {
  const all = rest ? { prefix: `${rest}/` } : {};
  for (const name of given(query)) {
    const isOffset = directions[name] && isDuration(query[name]);
    all[name] = isOffset ? directions[name] + query[name].replace(/\s+/g, "") : query[name];
  }
  return all;
}

// isOfHolders reports whether a search is for all that has a display name or a login, and nothing narrows it.
export const isOfHolders = (place) => ["display_name", "auth", "display_name,auth"].includes(Object.keys(parameters(place)).join());

// isOfOneHolder reports whether such a search also names the namespace of the login, as the link of a lease's holder does.
export const isOfOneHolder = (place) => isOfHolders(place) && who.parseLogin(place.query.auth).home !== null;

// atHome returns the criteria of such a search for a request in that namespace.
export const atHome = ({ display_name, auth }) => ({ ...(display_name && { display_name }), auth: who.parseLogin(auth).path });

// canRevoke reports whether a revocation can be limited to just what a search finds. It takes no times, status or user's name.
export function canRevoke(query) {
  const names = given(query);
  return names.length > 0 && !names.some((name) => directions[name] || name === "status" || name === "username");
}

// changed returns the address of a search with other values, from its first page.
export function changed(place, changes) {
  return href("leases", changes.prefix ? "" : place.rest, { ...place.query, after: "", filter: "", ...changes });
}

// withZone returns a time that was typed without a zone as that of the browser, so that its address means the same to a colleague. It
// leaves other texts, and days that do not exist, to the server.
function withZone(text) {
  const [, day, clock] = /^\d{4}-\d\d-(\d\d)[ T](\d\d:\d\d(?::\d\d)?)$/.exec(text) ?? [];
  const time = new Date(text.replace(" ", "T"));
  return clock && time.getDate() === Number(day) ? time.toISOString().replace(".000", "") : text;
}

// pastButton asks the auditor's question about what the other filters select.
export function pastButton(place) {
  const click = () => ask("Who had access at that time?", {
    text: "This lists the credentials that existed then, also those that are gone since. The other filters still apply.",
    fields: [{ name: "at", label: "Time", hint: "in your time zone, or so long ago: 2h", placeholder: "2027-01-05 14:00", mono: true }],
    action: "List them",
    send: ({ at }) => go(changed(place, { existed_at: withZone(at) || "now", sort: "" })),
  });

  return button("Who had access …", { key: "past", click });
}

let chosen = criteria[0][0];

// form is the field that adds a filter.
export function form(place) {
  const submit = (event) => {
    event.preventDefault();
    const input = event.target.querySelector("input");
    const value = input.value.trim();
    if (!value) return;

    input.value = "";
    go(changed(place, { [chosen]: directions[chosen] ? withZone(value) : value, q: "" }));
  };
  const change = (event) => {
    chosen = event.target.value;
    redraw();
  };

  const [, word, example] = criteria.find(([name]) => name === chosen);
  return h("form", { class: "with-button", key: "add", on: { submit } },
    h("select", { class: "field", id: "criterion", "aria-label": "Filter by", on: { change } },
      criteria.map(([name, text]) => h("option", { value: name, key: name, selected: name === chosen }, text))),
    h("input", {
      class: "field", id: "sought", type: "text", "aria-label": word, placeholder: example,
      autocomplete: "off", autocapitalize: "off", spellcheck: "false",
    }),
    button("Filter", { type: "submit", key: "go" }));
}

// chips lists the filters in force, each of which can be removed.
export function chips(place) {
  const chip = (name) => h("li", { key: name },
    h("a", { class: "chip", href: changed(place, { [name]: "", q: "" }), "aria-label": `Remove ${words.get(name)} ${place.query[name]}` },
      `${words.get(name)} `, h("strong", { class: "breaks" }, place.query[name]), icon("dead")));

  return h("ul", { class: "chips", key: "chips", "aria-label": "Filters" },
    given(place.query).map(chip),
    h("li", { key: "all" }, h("a", { href: href("leases", place.rest) }, "Back to the prefixes")));
}
