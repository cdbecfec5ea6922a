// Whose a lease is. Its holder is the person or service whose login the requesting token descends from, or else that token itself.

import * as namespaces from "./namespaces.js";

const plainTokens = "auth/token/"; // the auth method of tokens that come from no login

// login shortens the path of an auth method, with or without a role after it, to the form that a search takes: "approle/ci".
export const login = (path = "") => path.replace(/^auth\//, "").replace(/\/$/, "");

// holderOf returns the holder of a requester: {display_name, auth, auth_role, auth_namespace}. display_name is undefined if it is unknown.
export function holderOf(r) {
  const isOfCreator = r?.creator && r.creator.display_name === r.holder;
  return isOfCreator ? r.creator : { ...r, display_name: r?.holder };
}

// holderOfGroup returns the holder that a group of statistics or of a preview stands for.
export const holderOfGroup = ({ key, auth, auth_namespace }) => ({ display_name: key, auth, auth_namespace });

// isLogin reports whether a holder has logged in, and so is more than a token.
export const isLogin = (holder) => Boolean(holder.auth) && holder.auth !== plainTokens;

// home returns the namespace in which a holder has logged in. It is null for a plain token, and for what an earlier version has recorded.
export const home = (holder) => (isLogin(holder) && holder.auth_namespace ? namespaces.parse(holder.auth_namespace) : null);

// methodIn returns how display names spell the method of a holder's login.
const methodIn = (holder) => login(holder.auth).replaceAll("/", "-");

// sharesName reports whether all logins of a holder's method have one display name, as those of AppRole do. Their role tells them apart.
export const sharesName = (holder) => isLogin(holder) && holder.display_name === methodIn(holder);

// loginOf returns the method and the role of a holder's login.
export const loginOf = (holder) => login((holder.auth ?? "") + (holder.auth_role ?? ""));

// name returns what a holder is called, such as "oidc-sam" or "approle/ci"; "" if that is unknown.
export const name = (holder) => (sharesName(holder) ? loginOf(holder) : holder.display_name ?? "");

// shortName is name without the auth method: "sam", "ci".
export function shortName(holder) {
  if (sharesName(holder)) return holder.auth_role ?? holder.display_name;

  const prefix = `${methodIn(holder)}-`;
  return name(holder).startsWith(prefix) ? name(holder).slice(prefix.length) : name(holder);
}

// loginAt returns a login with its namespace before it. In that form, the criterion auth finds no namesake.
export const loginAt = (namespace, path) => `${namespaces.name(namespace)}/auth/${path}`;

// parseLogin splits the criterion auth into {home, path}. home is null if it names no namespace.
export function parseLogin(text = "") {
  const [, namespace, path] = /^(?!auth\/)(.+?)\/auth\/(.+)$/.exec(text) ?? [];
  return namespace ? { home: namespaces.parse(namespace), path: login(path) } : { home: null, path: login(text) };
}

// criteria returns the search for all that a holder has, and nothing of a namesake. It is null unless the holder is a known login.
export function criteria(holder) {
  if (!isLogin(holder) || !holder.display_name) return null;

  const withHome = (path) => (home(holder) === null ? path : loginAt(home(holder), path));
  if (sharesName(holder)) return { auth: withHome(loginOf(holder)) };
  return { display_name: holder.display_name, auth: withHome(login(holder.auth)) };
}

// tokenCriteria returns the search for what a requesting token has, if another token has created it. Anybody can give a token any name, so
// that is by its accessor. It leaves out the root token, whose end would be that of the operators' tokens too.
export const tokenCriteria = (r) => (r?.accessor && /^token(-|$)/.test(r.display_name) ? { accessor: r.accessor } : null);

// token says what the name of its holder does not say about a requesting token; "" if there is nothing.
export function token(r) {
  if (!r?.creator) return r?.display_name && r.display_name !== r.holder ? `with ${r.display_name}` : "";
  return r.creator.display_name === r.holder ? `with the orphan ${r.display_name}` : `an orphan of ${r.creator.display_name}`;
}

// inFull names the holder of a requester, and the token if that has another name. It returns "" without a requester.
export const inFull = (r) => (r ? [name(holderOf(r)) || "an unknown holder", token(r)].filter(Boolean).join(", ") : "");

// title says who holds what, such as "sam: readonly at orders". The lease needs its id, and may have a requester, a role and a mount.
export function title({ id, requester, role, mount }) {
  const path = id.slice(0, Math.max(0, id.lastIndexOf("/")));
  const what = subject(path, role, mount?.replace(/\/$/, ""));
  const holder = shortName(holderOf(requester));
  return holder ? `${holder}: ${what}` : what;
}

// subject says what was leased at a path. A lookup and a list do not name the mount, which is then taken from the path.
function subject(path, role, mount) {
  if (path.startsWith(plainTokens)) return "a token";
  if (path.startsWith("auth/")) return `a login at ${login(mount ?? path.replace(/\/(login|oidc\/callback)(\/.*)?$/, ""))}`;

  const [, engine, roleInPath] = /^(.+)\/(?:creds|sts)\/([^/]+)$/.exec(path) ?? [];
  if (role && mount) return `${role} at ${mount}`;
  return engine ? `${roleInPath} at ${engine}` : path;
}
