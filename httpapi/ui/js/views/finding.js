// The requests of a search. It covers the namespace of the page and those below it.

import { capabilities, dataAndWarning, Failure } from "../api.js";
import * as namespaces from "../namespaces.js";
import * as preview from "../preview.js";
import { searchPath } from "../revoke.js";
import { current } from "../session.js";
import * as who from "../who.js";
import * as criteria from "./criteria.js";

export const page = 50; // rows per page

const patience = 700; // ms for a search that no index serves, which the server answers piece by piece
const calm = 10_000; // ms for which the result of a costly search is shown before it is repeated
const counted = 10_000; // matches that are counted by namespace, and names that are compared with that of a person
const suggested = 10;
const statsPath = "sys/leases/stats";
const onlyThisNamespace = "this node runs an earlier version, so the namespaces below this one are not included";
const noSuchMethod = "no such auth method is here or below, and none above has leases there";

let kept = null; // {of, address, at, found}

// forget makes the next search ask the node again, after a change made by this page.
export function forget() {
  kept = null;
}

// find returns the result of the search at a place, or null if the node cannot search:
//
//   rows       a page of leases, and after them those that are gone, if a user's name or a lease ID was sought. Each has its namespace
//   next       where the next page begins
//   warning    what was not covered
//   similar    if a person was sought in vain: {names, isWhole, meant}
//   logins     if a typed text was sought in vain: the logins that it may stand for
//   holdings   if the result can be revoked: see countByNamespace
//   remains    if the search is for one person whose login is within reach: the preview of their revocation
export async function find(place, signal) {
  const key = { of: current(), address: location.hash };
  if (kept?.of === key.of && kept.address === key.address && Date.now() - kept.at < calm) return kept.found;

  const parameters = criteria.parameters(place);
  const living = await search(place, parameters, signal);
  if (!living) return null;

  const found = { rows: living.rows, next: living.next, warning: living.warning, similar: null, logins: [], holdings: null, remains: null };
  const isEmpty = !found.rows.length && !found.next && !place.query.after;

  // Most leases are gone by the time at which somebody asks whose they were.
  if (parameters.username || (isEmpty && place.query.prefix)) {
    const past = await history(place, parameters, signal);
    found.rows = [...found.rows, ...past.rows];

    // The search that has found nothing has advice that is needless if the other has found something.
    found.warning = living.rows.length && !past.isDenied ? living.warning : past.warning;
  }

  if (isEmpty && parameters.display_name && !place.query.home) found.similar = await similarNames(place, parameters, signal);
  if (isEmpty && place.query.q && !found.rows.length) found.logins = await loginsNamed(place.query.q, signal);
  if (living.rows.length && criteria.canRevoke(place.query)) found.holdings = await countByNamespace(place, living, parameters, signal);
  if (criteria.isOfOneHolder(place)) found.remains = await previewOfHolder(place, signal);

  const wasCostly = living.pieces > 1 || parameters.username || found.similar || found.logins.length || (found.holdings && found.next);
  kept = wasCostly ? { ...key, at: Date.now(), found } : null;
  return found;
}

// previewOfHolder returns what the server knows to be left of a person. Unlike a search by name, that includes what the tokens have taken
// that the person has created. It returns null if the login is not at or below the namespace of the page.
function previewOfHolder({ query, namespace }, signal) {
  const home = namespaces.parse(query.home);
  if (query.home === criteria.unknownHome || !namespaces.within(home, namespace)) return null;

  return preview.look(criteria.ofHolder(query), { namespace: home, signal });
}

// leasesOf returns the leases of a response, each with its namespace, and without those of a holder's namesakes. An older node would return
// those of all users for the name of one.
function leasesOf(found, query, place) {
  if (query.username && !found?.username) {
    throw new Failure(400, ["this node cannot search by a user's name, because it runs an earlier version"]);
  }

  const isOfNamesake = criteria.isOfNamesake(place);
  return (found?.leases ?? [])
    .filter((lease) => !isOfNamesake(lease.requester?.auth_namespace))
    .map((lease) => ({ ...lease, namespace: namespaces.parse(lease.namespace ?? place.namespace) }));
}

// warningIn returns what a response does not cover. An older node answers for its own namespace, and does not always say so.
const warningIn = ({ found, warning }) => (found && !found.include_child_namespaces ? onlyThisNamespace : warning);

// search returns a page of the leases that exist: {rows, next, warning, pieces}, or null if the node has no such route.
async function search(place, parameters, signal) {
  const query = { ...parameters, sort: place.query.sort, after: place.query.after, include_child_namespaces: true };
  const result = { rows: [], next: "", warning: "", pieces: 0 };
  const begin = performance.now();

  try {
    do {
      const piece = await dataAndWarning("GET", "sys/leases/search", { query: { ...query, limit: page - result.rows.length }, signal });
      result.rows.push(...leasesOf(piece.found, query, place));
      result.warning ||= warningIn(piece);
      result.pieces++;
      query.after = piece.found?.next ?? "";
    } while (query.after && result.rows.length < page && (query.username || performance.now() - begin < patience));
  } catch (fault) {
    if (fault.status === 404 && !/namespace/.test(fault.message)) return null;

    // The method may be in a namespace above, and its last lease here may be gone.
    if (fault.status === 400 && /no auth method at/.test(fault.message)) return { ...result, warning: noSuchMethod };
    throw fault;
  }

  return { ...result, next: query.after };
}

// history returns the leases that are gone, in the form of those that exist: {rows, warning, isDenied}.
async function history(place, { prefix, mount, role, auth, display_name, accessor, address, username }, signal) {
  const query = { prefix, mount, role, auth, display_name, accessor, address, username, limit: page, include_child_namespaces: true };
  const records = [];
  let piece;

  try {
    do {
      piece = await dataAndWarning("GET", "sys/leases/history", { query, signal });
      records.push(...leasesOf(piece.found, query, place));
      query.after = piece.found?.next;
    } while (query.after && records.length < page);
  } catch (fault) {
    if (fault.status !== 403) throw fault;
    const warning = "leases that have ended were not searched, because a policy of this token denies it the history";
    return { rows: [], warning, isDenied: true };
  }

  const rows = records.map((record) => ({
    ...record,
    id: record.lease_id,
    status: record.type === "forgotten" ? "may exist" : "gone",
    expire_time: record.end_time ?? record.time,
  }));
  return { rows, warning: warningIn(piece), isDenied: false };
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
  const containing = groups.map((group) => group.key).filter((name) => name !== display_name && name.toLowerCase().includes(sought));
  const names = [...new Set(containing)].sort((a, b) => endsWithName(b, sought) - endsWithName(a, sought) || a.length - b.length);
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

// onlyNameOf returns the one display name that stands for a person, or "" if there is none or more than one. "userpass-mary-ann" is not
// ann's, and only a lease tells which part of it is the path of the auth method.
async function onlyNameOf(person, names, signal) {
  const candidates = names.filter((name) => endsWithName(name, person));
  if (candidates.length !== 1) return "";

  const query = { display_name: candidates[0], limit: 1, include_child_namespaces: true };
  const { found } = await dataAndWarning("GET", "sys/leases/search", { query, signal });
  const holder = who.holder(found?.leases[0]?.requester);
  return [candidates[0].toLowerCase(), ...spellings(holder)].includes(person) ? candidates[0] : "";
}

// countByNamespace returns where the matches of a search are: {list, beyond, isWhole, may}. The list is that of holdingsOf. beyond are
// the living matches that no revocation with these criteria would end. may reports whether the token may revoke in a namespace.
async function countByNamespace(place, living, parameters, signal) {
  let { rows, next } = living;

  // One page tells only of the first namespaces, and some orders leave out the leases that have ended.
  if (next || place.query.after || place.query.sort) {
    const fields = living.warning === onlyThisNamespace ? "status,mount,auth" : "namespace,status,mount,auth,auth_role,auth_namespace";
    const query = { ...parameters, fields, limit: counted, include_child_namespaces: true };
    const { found } = await dataAndWarning("GET", "sys/leases/search", { query, signal });
    rows = leasesOf(found, query, place);
    next = found?.next;
  }

  // A search finds a login's leases in the namespaces below its own too, but a revocation by login matches only those in its own.
  const isBeyond = (lease) => Boolean(parameters.auth) && isOfLoginAbove(lease);
  const list = holdingsOf(rows.filter((lease) => !isBeyond(lease)), living.rows.filter((lease) => !isBeyond(lease)));
  const beyond = rows.filter((lease) => isBeyond(lease) && !hasEnded(lease));

  const pathIn = (namespace) => namespaces.prefixFrom(place.namespace, namespace) + searchPath;
  const may = await capabilities(list.map(({ namespace }) => pathIn(namespace)), signal);
  return { list, beyond, isWhole: !next, may: (namespace) => may(pathIn(namespace), "update", "sudo") };
}

const hasEnded = (lease) => ["revoking", "irrevocable"].includes(lease.status);

// isOfLoginAbove reports whether a lease was taken with a login in another namespace. A token without a role comes from no login.
const isOfLoginAbove = ({ requester, namespace }) => Boolean(requester?.auth_role) && ![null, namespace].includes(who.home(requester));

// isLogin reports whether a lease is that of a valid token, whether a login or another token has created it.
const isLogin = (lease) => !hasEnded(lease) && Boolean(lease.requester && lease.mount?.startsWith("auth/"));

// holdingsOf counts leases by namespace. The namespaces of shown are listed even if the count has stopped before them. Each has:
//
//   living, ended      its leases
//   method             the auth method of a login there, if any
//   guests, unplaced   those of the living whose login is elsewhere, and those that do not say where it is
//   homes              the namespaces in which the holders have logged in
function holdingsOf(rows, shown) {
  const paths = [...new Set([...rows, ...shown].map((lease) => lease.namespace))].sort();
  const none = (namespace) => ({ namespace, living: 0, ended: 0, method: "", guests: 0, unplaced: 0, homes: new Set() });
  const byNamespace = new Map(paths.map((namespace) => [namespace, none(namespace)]));

  for (const lease of rows) {
    const holding = byNamespace.get(lease.namespace);
    const home = who.home(lease.requester);
    if (home !== null) holding.homes.add(home);

    if (hasEnded(lease)) {
      holding.ended++;
      continue;
    }

    holding.living++;
    if (home !== null && home !== lease.namespace) holding.guests++;
    else if (isLogin(lease)) holding.method ||= who.login(lease.requester.auth ?? lease.mount);
    else if (home === null) holding.unplaced++;
  }
  return [...byNamespace.values()];
}
