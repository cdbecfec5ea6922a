// The offer to revoke what a search has found. A revocation acts in one namespace, so there is one for each that has matches.

import { h } from "../dom.js";
import { count, plural } from "../format.js";
import { refresh } from "../live.js";
import * as namespaces from "../namespaces.js";
import { button, lacks } from "../parts.js";
import * as revoke from "../revoke.js";
import * as who from "../who.js";
import * as criteria from "./criteria.js";
import { forget } from "./finding.js";

let unfoldedAt = ""; // the address of the search whose offer for everybody is unfolded

export function draw({ rows, holdings }, place) {
  if (!holdings) return null;

  const isOnlyHere = holdings.isWhole && holdings.list.every(({ namespace }) => namespace === place.namespace);
  const offer = isOnlyHere ? here(holdings, place) : byNamespace(holdings, place);

  // Whoever looks for one person must not meet the button that ends everybody's access first.
  const requesters = new Set(rows.map((lease) => who.inFull(lease.requester)));
  const isOfAnybody = !place.query.display_name && (requesters.size > 1 || rows.some((lease) => who.person(lease.requester)));
  if (!isOfAnybody) return offer;

  const toggle = (event) => {
    unfoldedAt = event.target.open ? location.hash : "";
  };
  const open = unfoldedAt === location.hash;
  return h("details", { class: "everybody", key: "everybody", "aria-label": "Everybody", open, on: { toggle } },
    h("summary", null, "Revoke for everybody who matches"), offer);
}

const lackIn = (namespace, holdings) => (holdings.may(namespace) ? "" : lacks(revoke.searchPath, "update", "sudo"));

function here(holdings, place) {
  const reason = lackIn(place.namespace, holdings);
  const click = () => begin(holdings.list[0], holdings, place);

  return h("div", { class: "summary", key: "ending" },
    h("p", { class: "hint" }, reason || "Everything that meets these filters can be revoked together."),
    button("Revoke all found …", { kind: "danger", key: "revoke", reason, click }));
}

function byNamespace(holdings, place) {
  const uncounted = "Not all matches were counted, so there may be more, also in other namespaces. They appear as these end.";

  return h("section", { class: "panel holdings", key: "holdings", "aria-label": "Matches by namespace" },
    h("p", { class: "hint" }, "A revocation acts in one namespace. That of a login also ends all that the login holds in those below."),
    h("ul", { class: "rows" }, holdings.list.map((holding) => row(holding, holdings, place))),
    holdings.isWhole ? null : h("p", { class: "hint" }, uncounted));
}

function row(holding, holdings, place) {
  const name = namespaces.name(holding.namespace);
  const reason = lackIn(holding.namespace, holdings);
  const living = `${holdings.isWhole ? "" : "at least "}${count(holding.living)} active`;
  const ended = holding.ended ? `, ${count(holding.ended)} ended but not yet destroyed` : "";

  return h("li", { key: `/${holding.namespace}`, "data-holding": name },
    h("span", { class: "breaks" }, h("strong", null, name), ` ${living}${ended}`),
    button(`Revoke in ${name} …`, { kind: "small danger", key: "revoke", reason, click: () => begin(holding, holdings, place) }));
}

async function begin(holding, holdings, place) {
  const chosen = criteria.parameters(place);
  const others = holdings.list.length - 1;
  const remaining = `The search had matches in ${plural(others, "other namespace")} too. Close this to see what remains of them.`;

  await revoke.found(chosen, {
    namespace: holding.namespace,
    shown: Object.entries(chosen).map(([name, value]) => `${name}=${value}`).join(" "),
    known: { total: holding.living + holding.ended, more: !holdings.isWhole },
    afterwards: others ? remaining : "",
  });

  forget();
  refresh();
}
