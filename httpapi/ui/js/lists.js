// The filter above a long list, and the links to its pages below. Both keep their state in the address.

import { h, keep } from "./dom.js";
import { count } from "./format.js";
import { icon } from "./parts.js";
import { go, href, read } from "./routes.js";

const pause = 180; // ms without typing before the filter is applied

let timer = 0;

// filterField remains unchanged while the rows below it change.
export function filterField(place, label) {
  const apply = (filter) => {
    timer = 0;
    const here = read();
    if (here.name === place.name) go(href(here.name, here.rest, { ...here.query, filter, after: "" }), true);
  };
  return keep(h("div", { class: "filter", key: `filter ${place.rest}` },
    h("label", { for: "filter", class: "hidden" }, label),
    h("input", { id: "filter", class: "field mono", type: "search", placeholder: `${label} …`, autocomplete: "off", autocapitalize: "off", spellcheck: "false", value: place.query.filter ?? "",
      on: {
        input: (event) => {
          clearTimeout(timer);
          timer = setTimeout(apply, pause, event.target.value);
        },
        keydown: (event) => {
          if (event.key === "Escape") event.target.blur();
        },
      } }),
    h("kbd", { "aria-hidden": "true" }, "/")));
}

// A link or a step back can change the filter too.
addEventListener("hashchange", () => {
  const field = document.getElementById("filter"), filter = read().query.filter ?? "";
  if (field && !timer && field.value !== filter) field.value = filter;
});

// pager links to the first page, and to the one after next. shown is the number of rows on this one.
export function pager(place, shown, next) {
  if (!place.query.after && !next) return null;
  const to = (after) => href(place.name, place.rest, { ...place.query, after });
  return h("nav", { class: "pager", "aria-label": "Pages", key: "pager" },
    place.query.after ? h("a", { class: "button", href: to("") }, icon("back"), "First page") : h("span", { class: "quiet" }, "First page"),
    h("span", { class: "quiet num" }, `${count(shown)} shown`),
    next ? h("a", { class: "button", href: to(next) }, "Next page", icon("next")) : h("span", { class: "quiet" }, "Last page"));
}
