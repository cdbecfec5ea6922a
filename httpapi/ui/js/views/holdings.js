// The offers to revoke what a search has found: see offers.js.

import { h } from "../dom.js";
import { count } from "../format.js";
import { refresh } from "../live.js";
import * as namespaces from "../namespaces.js";
import { button, lacks } from "../parts.js";
import * as revoke from "../revoke.js";
import { href } from "../routes.js";
import * as who from "../who.js";
import * as criteria from "./criteria.js";
import { forget } from "./finding.js";

const newLogin = "This does not stop a new login: for that, remove the account where it logs in.";

let unfoldedAt = ""; // the address of the search whose offer for everybody is unfolded

export function draw({ rows, holdings, remains }, place) {
  if (remains) return afterTheEnd(remains, rows, place);
  if (!holdings) return null;

  const [first, second] = holdings.offers;
  const isOnlyHere = holdings.isWhole && !second && first.namespace === place.namespace && !first.isAll && !first.isGuest;
  const offer = isOnlyHere ? here(first, holdings) : list(holdings, place);

  // Whoever looks for one person must not meet the button that ends everybody's access first.
  const holders = rows.map((lease) => who.holderOf(lease.requester));
  const sharesRole = (holder) => holder.auth_role && !who.sharesName(holder) && !who.name(holder).endsWith(`-${holder.auth_role}`);
  const isOfAnybody = new Set(holders.map(who.name)).size > 1 || holders.some(sharesRole);
  if (place.query.display_name || place.query.accessor || !isOfAnybody) return offer;

  const toggle = (event) => {
    unfoldedAt = event.target.open ? location.hash : "";
  };
  const open = unfoldedAt === location.hash;
  return h("details", { class: "everybody", key: "everybody", "aria-label": "Everybody", open, on: { toggle } },
    h("summary", null, "Revoke for everybody who matches"), offer);
}

const section = (label, ...content) => h("section", { class: "panel holdings", key: "holdings", "aria-label": label }, content);

const lackOf = (offer, holdings) => (holdings.may(offer.namespace) ? "" : lacks(revoke.searchPath, "update", "sudo"));

function here(offer, holdings) {
  const reason = lackOf(offer, holdings);

  return h("div", { class: "summary", key: "ending" },
    h("p", { class: "hint" }, reason || "Everything that meets these filters can be revoked together."),
    button("Revoke all found …", { kind: "danger", key: "revoke", reason, click: () => begin(offer, holdings) }));
}

function list(holdings, place) {
  const logins = new Set(holdings.offers.map((offer) => offer.login).filter(Boolean));
  const namesakes = `This name has ${count(logins.size)} logins, which may be different people. Each is revoked by itself.`;
  const uncounted = "Not all matches were counted, so there may be more, also in other namespaces. They appear as these end.";

  return section("Revocations",
    logins.size > 1 ? h("p", { class: "warn-text" }, namesakes) : null,
    h("ul", { class: "rows" }, holdings.offers.map((offer) => row(offer, holdings, place))),
    holdings.isWhole ? null : h("p", { class: "hint" }, uncounted));
}

function row(offer, holdings, place) {
  const name = namespaces.name(offer.namespace);
  const lead = offer.login ? `${soughtName(place)} logs in at ${namespaces.name(offer.home)}` : name;

  const facts = [`${holdings.isWhole ? "" : "at least "}${count(offer.living)} active`];
  if (offer.orphans) facts.push(`${count(offer.orphans)} of them with orphan tokens`);
  if (offer.hasToken && place.query.accessor) facts.push("with the token itself");
  if (offer.ended) facts.push(`${count(offer.ended)} ended but not yet destroyed`);

  const click = () => begin(offer, holdings);
  return h("li", { key: offer.key, "data-holding": name },
    h("span", { class: "breaks" }, h("strong", null, lead), `: ${facts.join(", ")}`, h("span", { class: "sub quiet" }, reach(offer))),
    button(`Revoke in ${name} …`, { kind: "small danger", key: "revoke", reason: lackOf(offer, holdings), click }));
}

const soughtName = ({ query }) => query.display_name || who.parseLogin(query.auth).path;

// reach says what a revocation does to the login that it is for.
function reach({ login, criteria: { auth }, namespace, isAll, isGuest }) {
  if (isAll) return `This ends their login at ${auth}, its child tokens, and their leases in all namespaces.`;
  if (isGuest) return `This ends their leases in ${namespace}, but not the login, which can take new ones.`;
  return login ? "This ends only what meets the filters." : "";
}

// afterTheEnd is shown for one holder of whom the search has found nothing alive. Only the preview of their revocation gives an all-clear,
// since the token may not search everywhere.
function afterTheEnd({ found, reason, warning }, rows, place) {
  const { home } = who.parseLogin(place.query.auth);
  const verdict = (text, ...more) => section("This holder",
    h("p", { class: "breaks" }, h("strong", null, `${soughtName(place)} logs in at ${namespaces.name(home)}.`), ` ${text}`), more);

  if (!found) return verdict(`What they still hold is not known. ${reason}`);
  if (found.leases || found.orphan_leases) {
    const offer = { namespace: home, criteria: criteria.atHome(place.query), login: place.query.auth, living: found.leases, ended: 0 };
    const click = () => begin(offer, { offers: [offer] });
    return verdict("They hold leases that this search has not found.",
      button(`Revoke in ${namespaces.name(home)} …`, { kind: "small danger", click }));
  }

  if (rows.length || found.undestroyed || /still to be destroyed/.test(warning)) {
    return verdict("They are not logged in now.",
      h("p", { class: "warn-text" }, "Credentials that may be theirs have ended, but may work until they are destroyed. ",
        h("a", { href: href("leases", "", { status: "ended" }, home) }, "Show the leases that have ended")));
  }
  return verdict("They are not logged in now, and no lease of theirs is left.",
    h("p", { class: "hint" }, "That does not stop a new login, and says nothing of credentials that were given up. ",
      "If they also log in by another method, or in another namespace, search for their name and revoke that too."));
}

async function begin(offer, holdings) {
  const afterwards = [];
  if (holdings.offers.length > 1 || offer.login) afterwards.push("Close this to see whether other matches remain.");
  if (offer.login) afterwards.push(newLogin);

  // This number is for a token without previews. More may depend on a token than the search has found.
  const { living, ended, orphans = 0, hasToken } = offer;
  const known = { total: living + ended - orphans, orphans, more: !holdings.isWhole || hasToken };
  await revoke.found(offer.criteria, { namespace: offer.namespace, known, afterwards: afterwards.join(" ") });

  forget();
  refresh();
}
