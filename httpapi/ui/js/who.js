// Who requested a lease. For machines that is the login, by method and role, since all AppRole clients share one display name. People
// share a role instead, and their display names tell them apart.

import * as namespaces from "./namespaces.js";

export const plainTokens = "token"; // the auth method of tokens that come from no login

// home returns the namespace in which a requester has logged in. It is null for what an earlier version has recorded.
export const home = (r) => (r?.auth_namespace ? namespaces.parse(r.auth_namespace) : null);

// login shortens the path of an auth method, with or without a role after it, to the form that a search takes: "approle/ci".
export const login = (path) => path.replace(/^auth\//, "").replace(/\/$/, "");

// name returns what a requester is called, "" if nothing is known.
export const name = (r) => (r?.auth_role ? login(r.auth + r.auth_role) : r?.display_name || login(r?.auth ?? ""));

// criteria returns the search for a requester's leases. It is null if a search would find all logins of a method instead.
export function criteria(r) {
  if (r?.auth_role) return { auth: name(r) };
  return r?.display_name && login(r.auth ?? "") === plainTokens ? { auth: plainTokens, display_name: r.display_name } : null;
}

// isToken reports whether a requester is a token that another token has created. Only its accessor tells it from others: anybody can give
// a token any name, and the login of its ancestor may be that of a whole department.
export const isToken = (r) => /^token(-|$)/.test(r?.display_name ?? "");

// person returns a requester's display name if that says more than its login, and otherwise "".
export function person(r) {
  // A child token has its ancestor's login, but a name of its own, which the children of other people share.
  if (!r?.auth_role || !r.display_name || isToken(r)) return "";

  const method = methodIn(r);
  return [method, `${method}-${r.auth_role}`].includes(r.display_name) ? "" : r.display_name;
}

// ownName returns a requester's display name if its login has given it to one person or service, and otherwise "".
export function ownName(r) {
  const isOfLogin = r?.auth_role && r.display_name?.startsWith(`${methodIn(r)}-`) && !isToken(r);
  return isOfLogin ? r.display_name : person(r);
}

// methodIn returns how display names spell the method of a requester's login.
const methodIn = (r) => login(r.auth ?? "").replaceAll("/", "-");

// holder returns the shortest name of a requester: "sam" for the display name "oidc-sam", "ci" for a login with the AppRole of that name.
export function holder(r) {
  const own = ownName(r) || (r?.auth_role ? "" : r?.display_name);
  if (!own) return r?.auth_role ?? "";

  const prefix = `${methodIn(r)}-`;
  return own.startsWith(prefix) ? own.slice(prefix.length) : own;
}

// title says who holds what, such as "sam: readonly at orders". The lease needs its id, and may have a requester, a role and a mount.
export function title({ id, requester, role, mount }) {
  const path = id.slice(0, Math.max(0, id.lastIndexOf("/")));
  const what = subject(path, role, mount?.replace(/\/$/, ""));
  return holder(requester) ? `${holder(requester)}: ${what}` : what;
}

// subject says what was leased at a path. A lookup and a list do not name the mount, which is then taken from the path.
function subject(path, role, mount) {
  if (path.startsWith("auth/token/")) return "a token";
  if (path.startsWith("auth/")) return `a login at ${login(mount ?? path.replace(/\/(login|oidc\/callback)(\/.*)?$/, ""))}`;

  const [, engine, roleInPath] = /^(.+)\/(?:creds|sts)\/([^/]+)$/.exec(path) ?? [];
  if (role && mount) return `${role} at ${mount}`;
  return engine ? `${roleInPath} at ${engine}` : path;
}

// inFull is name with the person, if there is one.
export const inFull = (r) => (person(r) ? `${name(r)} as ${person(r)}` : name(r));
