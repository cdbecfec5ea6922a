// The filters of a search. They are in the address, so that a search can be bookmarked, shared, and left with a step back.

import { h } from "../dom.js";
import { isDuration } from "../format.js";
import { redraw } from "../live.js";
import * as namespaces from "../namespaces.js";
import { button, icon } from "../parts.js";
import { go, href } from "../routes.js";

// The criteria of sys/leases/search: name, what people call it, an example. Times are in the address as they were typed, so that
// "within 1h" means the same tomorrow.
const criteria = [
  ["auth", "Who", "approle/ci, or a whole method: approle"],
  ["display_name", "Display name", "oidc-ann@example.com"],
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
];
const words = new Map(criteria.map(([name, word]) => [name, word]));

// A duration counts from now, ahead or back.
const directions = { expires_before: "+", expires_after: "+", issued_after: "-", issued_before: "-" };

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

const onlyCriterion = (place) => Object.keys(parameters(place)).join();

// isOfName reports whether a search is for all that has a display name, so that the logins with that name are among its matches.
export const isOfName = (place) => onlyCriterion(place) === "display_name";

// isOfHolders reports whether a search is for all that has a display name or a login. Each namespace can have somebody else with either.
export const isOfHolders = (place) => isOfName(place) || onlyCriterion(place) === "auth";

// isOfOneHolder reports whether such a search has come from the link of a lease's holder. That also has the namespace of the login, as
// "home", and beside a display name the path of its auth method, as "method".
export const isOfOneHolder = (place) => Boolean(place.query.home) && isOfHolders(place);

// ofHolder returns the criteria that end all that one holder has. A login also covers tokens that have been separated from their parent.
export const ofHolder = ({ auth, display_name, method }) => (auth ? { auth } : { display_name, auth: method });

export const unknownHome = "?"; // no namespace can have this name

// isOfNamesake returns a test for the auth_namespace of a match: whether it shows that the match is not of the holder that a place names.
export function isOfNamesake({ query: { home } }) {
  if (!home || home === unknownHome) return () => false;
  return (authNamespace) => Boolean(authNamespace) && namespaces.parse(authNamespace) !== namespaces.parse(home);
}

// canRevoke reports whether a revocation can be limited to just what a search finds. It takes no times, status or user's name.
export function canRevoke(query) {
  const names = given(query);
  return names.length > 0 && !names.some((name) => directions[name] || name === "status" || name === "username");
}

// changed returns the address of a search with other values, from its first page.
export function changed(place, changes) {
  // Where one holder logs in says nothing about another. Any other filter only narrows what the holder has.
  const naming = place.query.method ? "display_name" : "auth";
  const home = naming in changes ? "" : place.query.home;
  return href("leases", changes.prefix ? "" : place.rest, { ...place.query, after: "", filter: "", home, ...changes });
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
    go(changed(place, { [chosen]: value, q: "" }));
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
