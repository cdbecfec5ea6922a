// The page for people without an operator's rights: what this sign-in holds, and the credentials that it may take. Only a button issues
// anything.

import { call, data, encode, Failure } from "../api.js";
import { h } from "../dom.js";
import { count, duration, last, parseTime } from "../format.js";
import { shortID } from "../leasename.js";
import { filterField } from "../lists.js";
import { refresh } from "../live.js";
import * as namespaces from "../namespaces.js";
import { body, button, empty, head, limitOf, panel, sentence, toast, when } from "../parts.js";
import { lastGranted, renewToken } from "../renewal.js";
import { revokeOne } from "../revokeone.js";
import { href } from "../routes.js";
import * as who from "../who.js";
import * as credential from "./credential.js";

const most = 200; // leases that are shown
const few = 8; // roles that need no filter

export const title = () => "My access";

export const needs = () => ["sys/leases/renew", "sys/leases/revoke"];

export async function load(place, signal) {
  const [offers, own] = await Promise.all([
    data("GET", "sys/internal/ui/credentials", { query: { include_child_namespaces: true }, signal }),
    data("GET", "sys/leases/own", { query: { limit: most }, accept: [403], signal }),
  ]);

  const all = offers.credentials.map((offer) => ({ ...offer, namespace: namespaces.parse(offer.namespace ?? place.namespace) }));
  return { offers: all, more: offers.more, own };
}

export const draw = (view, place) => [
  head("My access", "The credentials that you hold, and those that you may take."),
  body(view, (found) => content(found, place), { needs: "A policy of this token denies it the list of its own credentials." }),
];

function content(found, place) {
  return h("div", { class: "stack", key: "mine" },
    panel("What you hold", leases(found, place)),
    panel("What you may take", roles(found, place)));
}

function roles({ offers, more }, place) {
  if (!offers.length) {
    return empty("None for you here", "Your policies let you take no credential in this namespace or below. Ask an operator for access.");
  }

  const sought = (place.query.filter ?? "").toLowerCase().split(/\s+/);
  const shown = offers.filter((offer) => {
    const text = [offer.namespace, offer.path, offer.description, ...Object.values(destination(offer))].join(" ").toLowerCase();
    return sought.every((word) => text.includes(word));
  });
  const list = shown.length
    ? h("ul", { class: "offers", key: "offers" }, shown.map((offer) => role(offer, place)))
    : empty("No match", "No role, database or host has that in its name.");

  return [
    offers.length > few || place.query.filter ? filterField(place, `Filter ${count(offers.length)} roles`) : null,
    list,
    more ? h("p", { class: "hint" }, "There are more than can be shown here.") : null,
  ];
}

const databases = {
  postgresql: "PostgreSQL", postgres: "PostgreSQL", mysql: "MySQL", mariadb: "MariaDB", redis: "Redis", rediss: "Redis",
};
const engines = { database: "Database", aws: "AWS", rabbitmq: "RabbitMQ", webhook: "Service" };

// destination returns what a role's credentials are for: {kind, where}. Without a client_url, the mount's description says where.
function destination(offer) {
  const [, scheme, host, path] = /^(\w+):\/\/([^/?#]*)\/?([^?#]*)/.exec(offer.client_url ?? "") ?? [];
  const kind = databases[scheme?.toLowerCase()] ?? engines[offer.type] ?? offer.type;

  if (!host) return { kind, where: offer.description };
  return { kind, where: path ? `${decoded(path)} on ${host}` : host };
}

function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function role(offer, place) {
  const { kind, where } = destination(offer);
  const lasts = `lasts ${duration(offer.ttl)}`;

  return h("li", { class: "offer", key: `${offer.namespace} ${offer.path}`, "data-offer": offer.path },
    h("strong", { class: "mono breaks", title: offer.description || null }, offer.path),
    h("span", { class: "quiet breaks" }, [kind, where, lasts].filter(Boolean).join(" · ")),
    h("div", { class: "actions" }, roleActions(offer, kind, place)));
}

// roleActions leads to the namespace of a role that is below. That is where its lease will be listed, renewed and revoked.
function roleActions(offer, kind, place) {
  if (offer.namespace !== place.namespace) {
    const address = href("mine", "", { filter: place.query.filter }, offer.namespace);
    return h("a", { class: "button small wraps", href: address }, `Open in ${offer.namespace}`);
  }

  return [
    button("Take a credential", { key: "take", kind: "small", click: () => credential.take(offer) }),
    offer.client_url ? button("Terminal …", { key: "terminal", kind: "small", click: () => credential.commands(offer, kind) }) : null,
  ];
}

function leases({ own, offers, may }, place) {
  if (!own.leases) return empty("No permission", "A policy of this token denies it the list of its own leases.");

  const hasOthers = offers.some((offer) => offer.namespace !== place.namespace);
  const list = own.leases.length
    ? h("ul", { class: "held", key: "held" }, own.leases.map((held) => lease(held, may, place.namespace)))
    : h("p", { key: "none" }, hasOthers ? "No leases in this namespace." : "No leases yet.");

  return [
    list,
    own.next ? h("p", { class: "hint" }, `Only the first ${most} are shown.`) : null,
    h("p", { class: "hint" }, hasOthers ? "What you take in a namespace below is listed there. " : "",
      "A login in a terminal has leases of its own. Logging out here ends none."),
  ];
}

function lease(held, may, namespace) {
  // A policy may allow the ID in the body, or in the path.
  const pathFor = (verb) => (may(`sys/leases/${verb}`, "update") ? `sys/leases/${verb}` : `sys/leases/${verb}/${encode(held.id)}`);
  const cannotRenew = held.renewable ? "" : "This lease is not renewable.";

  return h("li", { key: held.id, "data-lease": held.id },
    h("div", null,
      h("span", { class: "breaks" }, h("strong", null, who.title({ ...held, requester: null })), " ",
        h("span", { class: "mono quiet" }, held.username ?? shortID(last(held.id)))),
      h("span", { class: "sub quiet" }, ends(held))),
    h("div", { class: "actions" },
      button("Renew", { key: "renew", reason: cannotRenew, click: () => renew(held.id, pathFor("renew"), namespace) }),
      button("Revoke …", { key: "revoke", kind: "danger", click: () => revokeOne(held, pathFor("revoke")) })));
}

// ends says when a lease expires, and how far renewals can move that.
function ends(held) {
  const expiry = parseTime(held.expire_time);
  const latest = parseTime(held.max_expire_time);
  const at = (ms) => when(ms, { alone: true, coming: true });

  if (latest === null) return ["Ends ", at(expiry)];
  if (latest <= expiry) return ["Ends ", at(expiry), `: ${limitOf(held)}`];
  return ["Ends ", at(expiry), " unless you renew it, and ", at(latest), ` at the latest: ${limitOf(held)}`];
}

async function renew(id, path, namespace) {
  try {
    const { found, isOwnExpiry } = await lookUp(id, namespace);

    // The lease ends with the token, which nothing else renews here. Only the list knows the result of both.
    const tokenExpiry = await renewToken();
    if (!isOwnExpiry && tokenExpiry !== null && parseTime(found.expire_time) >= tokenExpiry) {
      toast("The lease lasts as long as your token, so only that was renewed, if it needed to be.");
      return;
    }

    const { body: renewed } = await call("PUT", path, { body: { lease_id: id, increment: lastGranted(found) }, namespace });
    toast(["Renewed.", ...(renewed.warnings ?? [])].join(" "));
  } catch (fault) {
    toast(sentence(fault), true);
  } finally {
    refresh();
  }
}

// lookUp returns a lease as it is now: {found, isOwnExpiry}. A token that may not look it up gets it from the list, which shows the token's
// expiry instead if that is sooner.
async function lookUp(id, namespace) {
  const lookup = await call("PUT", "sys/leases/lookup", { body: { lease_id: id }, namespace, accept: [403] });
  if (lookup.status !== 403) return { found: lookup.body.data, isOwnExpiry: true };

  const own = await data("GET", "sys/leases/own", { query: { limit: most }, namespace });
  const found = own.leases.find((held) => held.id === id);
  if (!found) throw new Failure(400, ["this lease has ended"]);
  return { found, isOwnExpiry: false };
}
