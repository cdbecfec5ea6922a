// The offer to revoke what a search has found. A revocation acts in one namespace, so there is one for each that has matches.
//
// A name does not identify a person: each namespace can have its own "userpass-alex". So the link of a lease's holder also names the
// namespace of the login, as "home", and then only that is offered. If the lease does not say it, the page does not guess, and offers none.
// Nor does it with further filters, which would spare the login, and could match a namesake.

import { h } from "../dom.js";
import { count, plural } from "../format.js";
import { refresh } from "../live.js";
import * as namespaces from "../namespaces.js";
import { button, lacks } from "../parts.js";
import * as revoke from "../revoke.js";
import { href } from "../routes.js";
import * as who from "../who.js";
import * as criteria from "./criteria.js";
import { forget } from "./finding.js";

const newLogin = "This does not stop a new login: for that, remove the account where it logs in.";
const otherLogins = "If they also log in by another method, or in another namespace, search for their name and revoke that too.";
const onlyAsAWhole = "This is a part of what one holder has. To revoke all of it, remove the other filters.";
const whatRemains = "Close this to see whether anything of theirs may still work.";

let unfoldedAt = ""; // the address of the search whose offer for everybody is unfolded

export function draw({ rows, holdings, remains }, place) {
  if (criteria.isOfOneHolder(place)) return ofOneHolder(holdings, remains, place);
  if (place.query.home) return h("p", { class: "hint" }, onlyAsAWhole);
  if (!holdings) return null;
  if (!holdings.list.length) return ofLoginsAbove(holdings);

  const isOnlyHere = holdings.isWhole && !holdings.beyond.length && holdings.list.every(({ namespace }) => namespace === place.namespace);
  const hasGuests = criteria.isOfName(place) && holdings.list.some((holding) => holding.guests || !holding.method);
  const offer = isOnlyHere && !hasGuests && !hasNamesakes(holdings, place) ? here(holdings, place) : byNamespace(holdings, place);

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

// ofOneHolder offers to revoke the person whose lease was followed here. Whether anything of theirs is left, only the server says.
function ofOneHolder(holdings, remains, place) {
  const section = (...content) => h("section", { class: "panel holdings", key: "holdings", "aria-label": "This person" }, content);
  const verdict = (lead, rest) => h("p", null, h("strong", null, lead), ` ${rest}`);

  if (place.query.home === criteria.unknownHome) {
    return section(verdict("It was not recorded where this person has logged in.",
      "Leases with this name may be somebody else's, so no revocation by name is offered."));
  }

  const home = namespaces.parse(place.query.home);
  const where = `${place.query.auth ?? "This person"} logs in at ${namespaces.name(home)}.`;
  if (!remains) return section(verdict(where, "That is above this namespace, and only a revocation there ends their login."));

  // Without the right to a preview, the login has to be among the matches.
  const { found, warning, reason } = remains;
  const holding = holdings?.list.find(({ namespace, method }) => namespace === home && method);
  if (found ? found.leases : holding) {
    return section(
      verdict(where, "Revoking there also ends what they hold in namespaces below, and with child tokens."),
      h("ul", { class: "rows" }, rowOfHolder(home, found?.leases ?? holding.living, holdings, place)));
  }
  if (!found) return section(verdict(where, `What they still hold is not known. ${reason}`));

  // A token that has been separated from its parent does not end with the login, and a revocation does not find it in another namespace.
  if (holdings?.beyond.length) {
    return section(verdict(where, "They are not logged in now, but a token that they have created still holds leases below."),
      h("p", { class: "warn-text" }, "Follow the name of that token in the list, and revoke it."));
  }

  if (found.undestroyed || /still to be destroyed/.test(warning)) {
    return section(
      verdict(where, "They are not logged in now."),
      h("p", { class: "warn-text" }, "Credentials that may be theirs have ended, but may work until they are destroyed. ",
        h("a", { href: href("leases", "", { status: "ended" }, home) }, "Show the leases that have ended")));
  }
  return section(verdict(where, "They are not logged in now, and no lease of theirs is left."),
    h("p", { class: "hint" }, "That does not stop a new login. It says nothing of orphan tokens, nor of credentials that were given up."),
    h("p", { class: "hint" }, otherLogins));
}

// rowOfHolder has the button that revokes one holder, who has a number of leases, in the namespace of their login.
function rowOfHolder(home, total, holdings, place) {
  const name = namespaces.name(home);
  const isListed = holdings?.list.some(({ namespace }) => namespace === home);
  const reason = isListed ? lackIn(home, holdings) : "";
  const click = () => revokeIn(home, criteria.ofHolder(place.query), { total, more: true }, [whatRemains, newLogin]);

  return h("li", { key: `/${home}`, "data-holding": name },
    h("span", { class: "breaks" }, h("strong", null, name), `: ${plural(total, "lease")}`),
    button(`Revoke in ${name} …`, { kind: "small danger", key: "revoke", reason, click }));
}

function byNamespace(holdings, place) {
  const uncounted = "Not all matches were counted, so there may be more, also in other namespaces. They appear as these end.";

  return h("section", { class: "panel holdings", key: "holdings", "aria-label": "Matches by namespace" },
    advice(holdings, place),
    h("ul", { class: "rows" }, holdings.list.map((holding) => row(holding, holdings, place))),
    ofLoginsAbove(holdings),
    holdings.isWhole ? null : h("p", { class: "hint" }, uncounted));
}

// ofLoginsAbove names the matches that are in none of the rows, since their login is not in their own namespace.
function ofLoginsAbove({ beyond, isWhole }) {
  if (!beyond.length) return null;

  const number = `${isWhole ? "" : "at least "}${plural(beyond.length, "lease")}`;
  return h("p", { class: "warn-text", key: "beyond" }, `Also found: ${number} that a login holds below its own namespace. `,
    "They end with that login, and have no revocation of their own here. To end the login, follow the name of their holder.");
}

// homesIn returns the namespaces in which the holders of the matches have logged in.
const homesIn = ({ list }) => new Set(list.flatMap(({ namespace, method, homes }) => (method ? [namespace, ...homes] : [...homes])));

const hasNamesakes = (holdings, place) => criteria.isOfHolders(place) && homesIn(holdings).size > 1;

function advice(holdings, place) {
  const ofLogin = "Revoking a login also ends all that it holds in the namespaces below.";

  if (hasNamesakes(holdings, place)) {
    const n = homesIn(holdings).size;
    return h("p", { class: "warn-text" }, `This name has logins in ${n} namespaces, which may be different people. ${ofLogin}`);
  }
  if (criteria.isOfName(place) && !holdings.list.some((holding) => holding.method)) {
    return h("p", { class: "warn-text" }, "No login with this name was found here. It may be in a namespace above, and can then take ",
      "new credentials until it is revoked there.");
  }
  return h("p", { class: "hint" }, `A revocation acts in one namespace. ${ofLogin}`);
}

function row(holding, holdings, place) {
  const name = namespaces.name(holding.namespace);
  const reason = lackIn(holding.namespace, holdings);

  const facts = [`${holdings.isWhole ? "" : "at least "}${count(holding.living)} active`];
  if (holding.method) facts.push(place.query.accessor ? "with the token itself" : "with a login");
  if (holding.ended) facts.push(`${count(holding.ended)} ended but not yet destroyed`);

  const remark = criteria.isOfName(place) ? ofGuests(holding) : "";

  return h("li", { key: `/${holding.namespace}`, "data-holding": name },
    h("span", { class: "breaks" }, h("strong", null, name), `: ${facts.join(", ")}`, h("span", { class: "sub" }, remark)),
    button(`Revoke in ${name} …`, { kind: "small danger", key: "revoke", reason, click: () => begin(holding, holdings, place) }));
}

// sparesGuests reports whether an auth method keeps a revocation from the logins of other namespaces. That of tokens is the same in all.
const sparesGuests = (method) => Boolean(method) && method !== who.plainTokens;

// ofGuests says what a revocation in a namespace does to the leases of a login in another.
function ofGuests({ guests, method, homes }) {
  if (!guests) return "";

  if (sparesGuests(method)) return `Revoking here leaves ${plural(guests, "lease")} of a login of this name in another namespace.`;
  if (homes.size > 1) return `These are of ${homes.size} holders, who log in at ${[...homes].map(namespaces.name).join(" and ")}.`;
  return "The login is in another namespace. Revoking here ends these leases, but not the login.";
}

function begin(holding, holdings, place) {
  const chosen = criteria.parameters(place);

  // The auth method keeps the revocation from somebody of the same name who has logged in above.
  const mayHaveGuests = holding.guests > 0 || holding.unplaced > 0 || !holdings.isWhole;
  if (criteria.isOfName(place) && sparesGuests(holding.method) && mayHaveGuests) chosen.auth = holding.method;

  const afterwards = [];
  if (holdings.list.length > 1 || holding.guests) afterwards.push("Close this to see whether other matches remain.");
  if (chosen.display_name) afterwards.push(newLogin);

  // This number is for a token without previews. A login may hold more in the namespaces below.
  const spared = criteria.isOfName(place) && chosen.auth ? holding.guests : 0;
  const known = { total: holding.living + holding.ended - spared, more: !holdings.isWhole || Boolean(holding.method) };

  return revokeIn(holding.namespace, chosen, known, afterwards, criteria.isOfName(place) ? ofGuests(holding) : "");
}

// revokeIn opens the dialog of a revocation. It shows caution before that, and the sentences of afterwards when it is done.
async function revokeIn(namespace, chosen, known, afterwards, caution = "") {
  await revoke.found(chosen, {
    namespace,
    shown: Object.entries(chosen).map(([name, value]) => `${name}=${value}`).join(" "),
    known,
    caution,
    afterwards: afterwards.join(" "),
  });

  forget();
  refresh();
}
