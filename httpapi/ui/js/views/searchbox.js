// The search box. It reads a text as a person, a database user, a prefix or a lease ID, and turns it into the filter for that. The text
// stays in the address as q, so that the page can say how it was read, and offer the other readings.

import { h, keep } from "../dom.js";
import { button } from "../parts.js";
import { go, href } from "../routes.js";

// The readings of a text, by the criterion that each becomes.
const readings = new Map([
  ["display_name", "a person"], ["username", "a database user"], ["prefix", "a prefix"], ["auth", "a login"], ["role", "a role"],
]);

const leaseID = /\/[A-Za-z0-9]{24,}(\.\w+)?$/;
const databaseUser = /^v[-_].*[-_]|lh[-_][0-9a-f]{8}[-_]/i; // the usual beginning of such names, or the mark of the cluster in them

// criterionFor returns the likeliest reading of a text.
function criterionFor(text) {
  if (databaseUser.test(text) && !leaseID.test(text)) return "username";
  return text.includes("/") ? "prefix" : "display_name";
}

// cleaned returns a text without what comes with it when it is copied from a log or a statement.
const cleaned = (text) => text.trim().replace(/^["'`](.*)["'`]$/, "$1").trim();

const addressOf = (text, criterion) => href("leases", "", { [criterion]: text, q: text });

export function searchBox(place) {
  const submit = (event) => {
    event.preventDefault();
    const text = cleaned(event.target.querySelector("input").value);
    go(text ? addressOf(text, criterionFor(text)) : href("leases"));
  };

  // The field keeps what is typed into it, until the address has another text.
  const field = keep(h("input", {
    id: "search", class: "field", type: "search", key: `text ${place.query.q ?? ""}`, value: place.query.q ?? "",
    placeholder: "A person, a database user, a prefix or a lease ID", "aria-label": "Search leases",
    autocomplete: "off", autocapitalize: "off", spellcheck: "false",
  }));

  return h("div", { class: "search-box", key: "search-box" },
    h("form", { class: "with-button", role: "search", on: { submit } }, field, button("Search", { type: "submit", key: "go" })),
    reading(place.query));
}

// reading says how the text of a search was read.
function reading(query) {
  const used = [...readings.keys()].find((criterion) => query[criterion]);
  if (!query.q || !used) return null;

  const words = used === "prefix" && leaseID.test(query.q) ? "a lease ID" : readings.get(used);
  const others = [...readings].filter(([criterion]) => criterion !== used)
    .map(([criterion, name], i) => [i ? ", " : "", h("a", { href: addressOf(query.q, criterion) }, name)]);

  return h("p", { class: "hint", role: "status", "data-reading": used },
    "Read as ", h("strong", null, words), query[used] === query.q ? "" : `: ${query[used]}`, ". Search instead for ", others, ".");
}
