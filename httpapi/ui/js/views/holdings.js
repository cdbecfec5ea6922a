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
  const hasGuests = isOfPerson(place) && holdings.list.some((holding) => holding.guests);
  const offer = isOnlyHere && !hasGuests ? here(holdings, place) : byNamespace(holdings, place);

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

// isOfPerson reports whether a search is for all that has a display name, so that the logins with that name are among its matches.
const isOfPerson = (place) => Object.keys(criteria.parameters(place)).join() === "display_name";

function byNamespace(holdings, place) {
  const uncounted = "Not all matches were counted, so there may be more, also in other namespaces. They appear as these end.";

  // The link of a person names the token that it was followed from. Namespaces with logins come next.
  const origin = holdings.logins.get(place.query.from);
  const rank = (holding) => (holding.namespace === origin ? 2 : Number(Boolean(holding.method)));
  const list = [...holdings.list].sort((a, b) => rank(b) - rank(a));

  return h("section", { class: "panel holdings", key: "holdings", "aria-label": "Matches by namespace" },
    advice(holdings, place),
    h("ul", { class: "rows" }, list.map((holding) => row(holding, holdings, place, holding.namespace === origin))),
    holdings.isWhole ? null : h("p", { class: "hint" }, uncounted));
}

function advice({ list }, place) {
  const withLogin = list.filter((holding) => holding.method).length;
  const ofLogin = "Revoking a login also ends all that it holds in the namespaces below.";

  if (isOfPerson(place) && withLogin > 1) {
    return h("p", { class: "warn-text" }, `This name has logins in ${withLogin} namespaces, which may be different people. ${ofLogin}`);
  }
  if (isOfPerson(place) && !withLogin) {
    return h("p", { class: "warn-text" }, "No login with this name was found here. It may be in a namespace above, and can then take ",
      "new credentials until it is revoked there.");
  }
  return h("p", { class: "hint" }, `A revocation acts in one namespace. ${ofLogin}`);
}

function row(holding, holdings, place, isOrigin) {
  const name = namespaces.name(holding.namespace);
  const reason = lackIn(holding.namespace, holdings);

  const facts = [`${holdings.isWhole ? "" : "at least "}${count(holding.living)} active`];
  if (holding.method) facts.push("with a login");
  if (holding.ended) facts.push(`${count(holding.ended)} ended but not yet destroyed`);

  const remarks = [isOrigin ? "This is the login that you came from." : "", isOfPerson(place) ? ofGuests(holding) : ""];

  return h("li", { key: `/${holding.namespace}`, "data-holding": name },
    h("span", { class: "breaks" }, h("strong", null, name), `: ${facts.join(", ")}`, h("span", { class: "sub" }, remarks.join(" "))),
    button(`Revoke in ${name} …`, { kind: "small danger", key: "revoke", reason, click: () => begin(holding, holdings, place) }));
}

// ofGuests says what a revocation in a namespace does to the leases of a login in another.
function ofGuests({ guests, method }) {
  if (!guests) return "";

  const leases = `${plural(guests, "lease belongs", "leases belong")} to a login in another namespace`;
  return method ? `${leases}. Revoking here leaves ${guests === 1 ? "it" : "them"}.` : `${leases}, which stays if you revoke here.`;
}

async function begin(holding, holdings, place) {
  const chosen = criteria.parameters(place);

  // The auth method keeps the revocation from somebody of the same name who has logged in above.
  if (isOfPerson(place) && holding.method) chosen.auth = holding.method;

  const afterwards = [];
  if (holdings.list.length > 1 || holding.guests) afterwards.push("Close this to see whether other matches remain.");
  if (chosen.display_name) afterwards.push("This does not stop a new login: for that, remove the account where it logs in.");

  await revoke.found(chosen, {
    namespace: holding.namespace,
    shown: Object.entries(chosen).map(([name, value]) => `${name}=${value}`).join(" "),
    known: { total: holding.living + holding.ended, more: !holdings.isWhole },
    afterwards: afterwards.join(" "),
  });

  forget();
  refresh();
}
