// Who is logged in, and which namespace the page shows. The login is kept in the tab's session storage. The namespace is not: it is in
// the address, so that a link changes nothing that is stored.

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
// was made. tokenNamespace is the one that the token belongs to, and is missing until it has been looked up.
export const login = () => stored;

// current returns the login with the namespace that the page shows. It is a new object after each switch, so caches can compare it.
export const current = () => shown;

// outermost returns the namespace of the token, outside of which it can do nothing.
export const outermost = () => stored.tokenNamespace ?? stored.namespace;

export function begin(next) {
  shown = next;
  replace(next);
}

// replace stores a login with more details. The page stays in its namespace.
export function replace(next) {
  stored = next;
  try {
    sessionStorage.setItem(storageKey, JSON.stringify(next));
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
