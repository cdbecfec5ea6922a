// The requests of a search. It covers the namespace of the page and those below it.

import { capabilities, dataAndWarning, Failure } from "../api.js";
import * as namespaces from "../namespaces.js";
import * as preview from "../preview.js";
import { searchPath } from "../revoke.js";
import { current } from "../session.js";
import * as criteria from "./criteria.js";

export const page = 50; // rows per page

const patience = 700; // ms for a search that no index serves, which the server answers piece by piece
const calm = 10_000; // ms for which the result of a costly search is shown before it is repeated
const counted = 10_000; // matches that are counted by namespace, and names that are compared with that of a person
const suggested = 10;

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
//   similar    if a person was sought in vain: {names, isWhole}
//   holdings   if the result can be revoked: see countByNamespace
export async function find(place, signal) {
  const key = { of: current(), address: location.hash };
  if (kept?.of === key.of && kept.address === key.address && Date.now() - kept.at < calm) return kept.found;

  const parameters = criteria.parameters(place);
  const living = await search(place, parameters, signal);
  if (!living) return null;

  const found = { rows: living.rows, next: living.next, warning: living.warning, similar: null, holdings: null };
  const isEmpty = !found.rows.length && !found.next && !place.query.after;

  // Most leases are gone by the time at which somebody asks whose they were.
  if (parameters.username || (isEmpty && place.query.prefix)) {
    const past = await history(place, parameters, signal);
    found.rows = [...found.rows, ...past.rows];
    found.warning = living.rows.length && !past.isDenied ? living.warning : past.warning || living.warning;
  }

  if (isEmpty && parameters.display_name) found.similar = await similarNames(place, parameters, signal);
  if (living.rows.length && criteria.canRevoke(place.query)) found.holdings = await countByNamespace(place, living, parameters, signal);

  const wasCostly = living.pieces > 1 || parameters.username || found.similar || (found.holdings && found.next);
  kept = wasCostly ? { ...key, at: Date.now(), found } : null;
  return found;
}

// leasesOf returns the leases of a response, each with its namespace. An older node would return those of all users for the name of one,
// and those of one namespace for all.
function leasesOf(found, query, place) {
  if (query.username && !found?.username) {
    throw new Failure(400, ["this node cannot search by a user's name, because it runs an earlier version"]);
  }
  if (found && !found.include_child_namespaces) {
    throw new Failure(400, ["this node cannot search the namespaces below, because it runs an earlier version"]);
  }
  return (found?.leases ?? []).map((lease) => ({ ...lease, namespace: namespaces.parse(lease.namespace ?? place.namespace) }));
}

// search returns a page of the leases that exist: {rows, next, warning, pieces}, or null if the node has no such route.
async function search(place, parameters, signal) {
  const query = { ...parameters, sort: place.query.sort, after: place.query.after, include_child_namespaces: true };
  const result = { rows: [], next: "", warning: "", pieces: 0 };
  const begin = performance.now();

  try {
    do {
      const piece = await dataAndWarning("GET", "sys/leases/search", { query: { ...query, limit: page - result.rows.length }, signal });
      result.rows.push(...leasesOf(piece.found, query, place));
      result.warning ||= piece.warning;
      result.pieces++;
      query.after = piece.found?.next ?? "";
    } while (query.after && result.rows.length < page && (query.username || performance.now() - begin < patience));
  } catch (fault) {
    if (fault.status === 404 && !/namespace/.test(fault.message)) return null;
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

  const rows = records.map((record) => ({ ...record, id: record.lease_id, status: "gone", expire_time: record.end_time ?? record.time }));
  return { rows, warning: piece.warning, isDenied: false };
}

// similarNames returns the display names with leases that contain a sought one, or else those that resemble it: {names, isWhole}. People
// type "sam" for "oidc-sam@example.com". isWhole means that all names were compared.
async function similarNames(place, { auth, display_name }, signal) {
  const statsPath = "sys/leases/stats";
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
  const names = [...new Set(containing)].sort((a, b) => isNameOf(b, sought) - isNameOf(a, sought) || a.length - b.length);
  if (names.length) return { names: names.slice(0, suggested), isWhole };

  const { found } = await preview.look({ auth, display_name }, { namespace: place.namespace, signal });
  return { names: found?.nearest_names ?? [], isWhole };
}

// isNameOf reports whether a display name is that of a person, with the path of an auth method before it, and perhaps a domain after it.
export function isNameOf(displayName, person) {
  const [name, sought] = [displayName.toLowerCase(), person.toLowerCase()];
  return [name, name.replace(/@.*$/, "")].some((text) => text === sought || text.endsWith(`-${sought}`));
}

// countByNamespace returns where the matches of a search are: {list, isWhole, may}. The list has {namespace, living, ended}, and may
// reports whether the token may revoke in one of them.
async function countByNamespace(place, living, parameters, signal) {
  let { rows, next } = living;

  // One page tells only of the first namespaces, and some orders leave out the leases that have ended.
  if (next || place.query.after || place.query.sort) {
    const query = { ...parameters, fields: "namespace,status", limit: counted, include_child_namespaces: true };
    const { found } = await dataAndWarning("GET", "sys/leases/search", { query, signal });
    rows = leasesOf(found, query, place);
    next = found?.next;
  }

  const byNamespace = new Map(living.rows.map(({ namespace }) => [namespace, { namespace, living: 0, ended: 0 }]));
  for (const { namespace, status } of rows) {
    if (!byNamespace.has(namespace)) byNamespace.set(namespace, { namespace, living: 0, ended: 0 });
    byNamespace.get(namespace)[["revoking", "irrevocable"].includes(status) ? "ended" : "living"]++;
  }

  const list = [...byNamespace.values()].sort((a, b) => (a.namespace < b.namespace ? -1 : 1));
  const pathIn = (namespace) => namespaces.prefixFrom(place.namespace, namespace) + searchPath;
  const may = await capabilities(list.map(({ namespace }) => pathIn(namespace)), signal);
  return { list, isWhole: !next, may: (namespace) => may(pathIn(namespace), "update", "sudo") };
}
