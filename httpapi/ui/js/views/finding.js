// The requests of a search. It covers the namespace of the page and those below it.

import { capabilities, dataAndWarning, Failure } from "../api.js";
import * as namespaces from "../namespaces.js";
import * as past from "../past.js";
import * as preview from "../preview.js";
import { searchPath } from "../revoke.js";
import { current } from "../session.js";
import * as who from "../who.js";
import * as criteria from "./criteria.js";
import { offersFor } from "./offers.js";

export const page = 50; // rows per page

const patience = 700; // ms for a search that no index serves, which the server answers piece by piece
const calm = 10_000; // ms for which the result of a costly search is shown before it is repeated
const counted = 10_000; // matches that are counted by namespace, and names that are compared with that of a person
const suggested = 10;
const shownOfPast = 500; // rows; such a list has no pages, since it is joined from two
const statsPath = "sys/leases/stats";
const noSuchMethod = "no such auth method is here or below, and none above has leases there";

// A search returns the user's name only on request, and the end of a lease's token only with all usual fields.
const fields = "id,mount,role,status,issue_time,expire_time,ttl,renewable,renewals,last_renewal,requester,labels,cause,attempts," +
  "next_attempt,revoke_error,namespace,username";

let kept = null; // {of, address, at, found}
let keptPast = null; // {place, found}

// forget makes the next search ask the node again, after a change made by this page.
export function forget() {
  kept = null;
}

// find returns the result of the search at a place:
//
//   rows       a page of leases, and after them those that are gone, if a user's name or a lease ID was sought. Each has its namespace
//   next       where the next page begins
//   warning    what was not covered
//   similar    if a person was sought in vain: {names, isWhole, meant}
//   logins     if a typed text was sought in vain: the logins that it may stand for
//   holdings   if the result can be revoked: see countMatches
//   remains    if the search is for one holder and has found nothing alive: the preview of their revocation
//   existedAt  if the search is for a time in the past: that time. isCut then says whether there are more leases than rows
export async function find(place, signal) {
  if (place.query.existed_at) return findPast(place, signal);

  const key = { of: current(), address: location.hash };
  if (kept?.of === key.of && kept.address === key.address && Date.now() - kept.at < calm) return kept.found;

  const parameters = criteria.parameters(place);
  const living = await search(place, parameters, signal);
  const found = { rows: living.rows, next: living.next, warning: living.warning, similar: null, logins: [], holdings: null, remains: null };
  const isEmpty = !found.rows.length && !found.next && !place.query.after;

  // Most leases are gone by the time at which somebody asks whose they were.
  if (parameters.username || (isEmpty && place.query.prefix)) {
    const gone = await history(parameters, signal);
    found.rows = [...found.rows, ...gone.rows];

    // The search that has found nothing has advice that is needless if the other has found something.
    found.warning = living.rows.length && !gone.isDenied ? living.warning : gone.warning;
  }

  if (isEmpty && parameters.display_name && !criteria.isOfOneHolder(place)) found.similar = await similarNames(place, parameters, signal);
  if (isEmpty && place.query.q && !found.rows.length) found.logins = await loginsNamed(place.query.q, signal);
  if (living.rows.length && criteria.canRevoke(place.query)) found.holdings = await countMatches(place, living, parameters, signal);

  const hasLiving = found.holdings?.offers.some((offer) => offer.living) || found.next || place.query.after;
  if (criteria.isOfOneHolder(place) && !hasLiving) found.remains = await previewOfHolder(place, signal);

  const wasCostly = living.pieces > 1 || parameters.username || found.similar || found.logins.length || (found.holdings && found.next);
  kept = wasCostly ? { ...key, at: Date.now(), found } : null;
  return found;
}

// findPast is find for a time in the past. It asks once for each visit, so that a time such as "2h" does not move on.
async function findPast(place, signal) {
  if (keptPast?.place === place) return keptPast.found;

  const found = { rows: [], next: "", warning: "", logins: [], existedAt: "", isCut: false };
  for await (const { leases, at, warning } of past.pages({ ...criteria.parameters(place), sort: place.query.sort }, { signal })) {
    found.rows.push(...leasesOf({ leases }, {}));
    Object.assign(found, { existedAt: at, warning: found.warning || warning, isCut: found.rows.length > shownOfPast });
    if (found.isCut) break;
  }

  found.rows = found.rows.slice(0, shownOfPast);
  if (!found.rows.length && place.query.display_name) found.similar = await similarNamesThen(place, found.existedAt, signal);

  keptPast = { place, found };
  return found;
}

// similarNamesThen is similarNames for a time in the past. Auditors ask about people who have left, whom no statistics name any more.
async function similarNamesThen(place, existed_at, signal) {
  const { display_name, ...others } = criteria.parameters(place);
  const holders = new Map();
  let looked = 0;

  for await (const { leases } of past.pages({ ...others, existed_at }, { signal })) {
    for (const lease of leases) holders.set(lease.requester?.holder ?? "", who.holderOf(lease.requester));
    looked += leases.length;
    if (looked >= counted) break;
  }

  const sought = display_name.toLowerCase();
  const names = containing([...holders.keys()], display_name);
  const meant = names.filter((name) => isNameOf(sought, name, holders.get(name)));
  const isWhole = looked < counted;
  return { names: names.slice(0, suggested), isWhole, meant: isWhole && meant.length === 1 ? meant[0] : "" };
}

// previewOfHolder returns what the server knows to be left of a holder. It returns null if their login is above the namespace of the page.
function previewOfHolder({ query, namespace }, signal) {
  const { home } = who.parseLogin(query.auth);
  if (!namespaces.within(home, namespace)) return null;

  // The auth method may have been disabled.
  return preview.look(criteria.atHome(query), { namespace: home, signal }).catch((fault) => {
    if (fault.status !== 400) throw fault;
    return null;
  });
}

// leasesOf returns the leases of a response, each with its namespace.
function leasesOf(found, query) {
  // A node that has searched by a user's name repeats it. Otherwise the leases of all users would pass for those of one, and be revoked.
  if (query.username && !found?.username) throw new Failure(400, ["this node has ignored the user's name"]);

  return (found?.leases ?? []).map((lease) => ({ ...lease, namespace: namespaces.parse(lease.namespace) }));
}

// search returns a page of the leases that exist: {rows, next, warning, pieces}.
async function search(place, parameters, signal) {
  const query = { ...parameters, fields, sort: place.query.sort, after: place.query.after, include_child_namespaces: true };
  const result = { rows: [], next: "", warning: "", pieces: 0 };
  const begin = performance.now();

  try {
    do {
      const piece = await dataAndWarning("GET", "sys/leases/search", { query: { ...query, limit: page - result.rows.length }, signal });
      result.rows.push(...leasesOf(piece.found, query));
      result.warning ||= piece.warning;
      result.pieces++;
      query.after = piece.found?.next ?? "";
    } while (query.after && result.rows.length < page && (query.username || performance.now() - begin < patience));
  } catch (fault) {
    // The method may be in a namespace above, and its last lease here may be gone.
    if (fault.status === 400 && /no auth method at/.test(fault.message)) return { ...result, warning: noSuchMethod };
    throw fault;
  }

  return { ...result, next: query.after };
}

// history returns the leases that are gone, in the form of those that exist: {rows, warning, isDenied}.
async function history({ prefix, mount, role, auth, display_name, accessor, address, username }, signal) {
  const query = { prefix, mount, role, auth, display_name, accessor, address, username, limit: page, include_child_namespaces: true };
  const records = [];
  let piece;

  try {
    do {
      piece = await dataAndWarning("GET", "sys/leases/history", { query, signal });
      records.push(...leasesOf(piece.found, query));
      query.after = piece.found?.next;
    } while (query.after && records.length < page);
  } catch (fault) {
    if (fault.status !== 403) throw fault;
    const warning = "leases that have ended were not searched, because a policy of this token denies it the history";
    return { rows: [], warning, isDenied: true };
  }

  return { rows: records.map(past.leaseOf), warning: piece.warning, isDenied: false };
}

// similarNames returns the display names with leases that contain a sought one, or else those that resemble it: {names, isWhole,
// meant}. People type "sam" for "oidc-sam@example.com". isWhole means that all names were compared. meant is the result of onlyNameOf.
async function similarNames(place, { auth, display_name }, signal) {
  const may = await capabilities([statsPath], signal);

  let groups = [];
  let isWhole = false;
  if (may(statsPath, "read", "sudo")) {
    const query = { by: "display_name", limit: counted, include_child_namespaces: true };
    const { found } = await dataAndWarning("GET", statsPath, { query, signal, accept: [403] });
    groups = found?.groups ?? [];
    isWhole = Boolean(found?.by) && groups.length >= (found.group_count ?? 0) && !found.namespaces_left_out;
  }

  const sought = display_name.toLowerCase();
  const names = containing(groups.map((group) => group.key), display_name);
  if (names.length) {
    return { names: names.slice(0, suggested), isWhole, meant: isWhole ? await onlyNameOf(sought, names, signal) : "" };
  }

  const { found } = await preview.look({ auth, display_name }, { namespace: place.namespace, signal });
  return { names: found?.nearest_names ?? [], isWhole, meant: "" };
}

// loginsNamed returns the logins with leases that a text stands for, such as "approle/mailer" for itself and for "mailer".
async function loginsNamed(text, signal) {
  const may = await capabilities([statsPath], signal);
  if (!may(statsPath, "read", "sudo")) return [];

  const query = { by: "auth", limit: counted, include_child_namespaces: true };
  const { found } = await dataAndWarning("GET", statsPath, { query, signal, accept: [403] });
  const logins = new Set((found?.groups ?? []).map((group) => who.login(group.key)));

  const sought = text.toLowerCase();
  return [...logins].filter((login) => login.includes("/") && (login === sought || login.endsWith(`/${sought}`))).slice(0, suggested);
}

// spellings returns a name in lower case, with and without a domain.
const spellings = (name) => [name.toLowerCase(), name.toLowerCase().replace(/@.*$/, "")];

const endsWithName = (displayName, person) => spellings(displayName).some((text) => text === person || text.endsWith(`-${person}`));

// isNameOf reports whether the display name of a holder stands for a person, whose name is in lower case.
const isNameOf = (person, displayName, holder) => [displayName.toLowerCase(), ...spellings(who.shortName(holder))].includes(person);

// containing returns the other display names that contain a typed one, in any case, the likeliest first.
function containing(displayNames, typed) {
  const sought = typed.toLowerCase();
  const names = new Set(displayNames.filter((name) => name !== typed && name.toLowerCase().includes(sought)));
  return [...names].sort((a, b) => endsWithName(b, sought) - endsWithName(a, sought) || a.length - b.length);
}

// onlyNameOf returns the one display name that stands for a person, or "" if there is none or more than one. "userpass-mary-ann" is not
// ann's, and only a lease tells which part of it is the path of the auth method.
async function onlyNameOf(person, names, signal) {
  const candidates = names.filter((name) => endsWithName(name, person));
  if (candidates.length !== 1) return "";

  const query = { display_name: candidates[0], limit: 1, include_child_namespaces: true };
  const { found } = await dataAndWarning("GET", "sys/leases/search", { query, signal });
  return isNameOf(person, candidates[0], who.holderOf(found?.leases[0]?.requester)) ? candidates[0] : "";
}

// countMatches returns how the matches of a search can be revoked: {offers, isWhole, may}. isWhole means that all were counted. may reports
// whether the token may revoke in a namespace.
async function countMatches(place, living, parameters, signal) {
  let { rows, next } = living;

  // One page tells only of the first namespaces, and some orders leave out the leases that have ended.
  if (next || place.query.after || place.query.sort) {
    const query = { ...parameters, fields: "namespace,status,mount,requester", limit: counted, include_child_namespaces: true };
    const { found } = await dataAndWarning("GET", "sys/leases/search", { query, signal });
    rows = leasesOf(found, query);
    next = found?.next;
  }

  const offers = offersFor(rows, living.rows, place);
  const pathIn = (namespace) => namespaces.prefixFrom(place.namespace, namespace) + searchPath;
  const may = await capabilities([...new Set(offers.map(({ namespace }) => pathIn(namespace)))], signal);
  return { offers, isWhole: !next, may: (namespace) => may(pathIn(namespace), "update", "sudo") };
}
