// Who is logged in, and which namespace the page shows. The login is kept in the tab's session storage. The namespace is not: it is in
// the address, so that a link changes nothing that is stored.

import * as namespaces from "./namespaces.js";

const storageKey = "leasehold.session";

let stored = load();
let shown = stored;

function load() {
  try {
    const found = JSON.parse(sessionStorage.getItem(storageKey));
    return typeof found?.token === "string" ? found : null;
  } catch {
    return null;
  }
}

// login returns the login of this tab, null if there is none: {token, namespace, tokenNamespace, name, policies}. namespace is where it
// was made. tokenNamespace is the one that the token belongs to.
export const login = () => stored;

// current returns the login with the namespace that the page shows. It is a new object after each switch, so caches can compare it.
export const current = () => shown;

// outermost returns the namespace of the token, outside of which it can do nothing.
export const outermost = () => stored.tokenNamespace;

// begin stores a login. tokenPath is the namespace of its token, if that is known. A team's token may log in without naming its namespace,
// and then works in it.
export function begin(made, tokenPath = made.namespace) {
  const tokenNamespace = namespaces.parse(tokenPath);
  const typed = namespaces.parse(made.namespace);
  stored = { ...made, tokenNamespace, namespace: namespaces.within(typed, tokenNamespace) ? typed : tokenNamespace };
  shown = stored;

  try {
    sessionStorage.setItem(storageKey, JSON.stringify(stored));
  } catch {
    // The session lasts until the page is reloaded.
  }
}

export function end() {
  stored = null;
  shown = null;
  try {
    sessionStorage.removeItem(storageKey);
  } catch {
    // Nothing was stored.
  }
}

// switchTo makes requests go to a namespace, unless they name their own.
export function switchTo(namespace) {
  shown = { ...stored, namespace };
}
