// Login without a token: with a name and password, or through an identity provider, which opens in the same tab so that
// no pop-up is needed. The state for the return is stored in the tab and not sent to the provider.

import { call, Failure } from "./api.js";

const begun = "leasehold.begun";
const chosen = "leasehold.login";

const segments = (mount) => mount.split("/").map(encodeURIComponent).join("/");

// listed returns the login methods that a namespace lists publicly: {kind, mount, words}.
export async function listed(namespace, signal) {
  const answer = await call("GET", "sys/internal/ui/mounts", { as: { namespace }, signal });
  const kinds = { userpass: "userpass", oidc: "oidc", jwt: "oidc" };
  const usable = Object.entries(answer.body?.data?.auth ?? {}).filter(([, { type }]) => kinds[type]);

  return usable.map(([path, { type, description }]) => {
    const mount = path.replace(/\/$/, "");
    return { kind: kinds[type], mount, words: wordsFor(mount, kinds[type], description) };
  });
}

// wordsFor returns what people call a login method. Few of them know that "oidc" is their company's login.
function wordsFor(mount, kind, description) {
  if (description) return `${description} (${mount})`;
  if (kind !== "oidc") return mount;
  return mount === "oidc" ? "single sign-on" : `single sign-on (${mount})`;
}

// byPassword returns the token for a name and password.
export async function byPassword({ mount, username, password, namespace }) {
  if (!username || !password) throw new Failure(400, ["give a name and a password"]);

  const path = `auth/${segments(mount)}/login/${encodeURIComponent(username)}`;
  const answer = await call("POST", path, { body: { password }, as: { namespace } });
  return answer.body?.auth?.client_token;
}

// leave sends the browser to the identity provider. The return address is the same as that of Vault's page, so that
// existing settings of a provider and a role also work here.
export async function leave({ mount, role, namespace }) {
  const nonce = [...crypto.getRandomValues(new Uint8Array(20))].map((b) => b.toString(16).padStart(2, "0")).join("");
  const back = `${location.origin}/ui/vault/auth/${segments(mount)}/oidc/callback`;
  const body = { role, redirect_uri: back, client_nonce: nonce };
  const answer = await call("POST", `auth/${segments(mount)}/oidc/auth_url`, { body, as: { namespace } });

  const address = answer.body?.data?.auth_url;
  if (!address) {
    throw new Failure(400, [`this login cannot start: there is no such role, or its allowed_redirect_uris lack ${back}`]);
  }

  const url = new URL(address);
  if (!["https:", "http:"].includes(url.protocol)) throw new Failure(400, ["the identity provider's address is not a web address"]);

  try {
    sessionStorage.setItem(begun, JSON.stringify({ state: url.searchParams.get("state"), nonce, mount, namespace, place: location.hash }));
  } catch {
    throw new Failure(400, ["this browser blocks session storage, which this login method needs: allow it, or log in with a token"]);
  }
  location.assign(url);
}

// returned is what the identity provider has returned through the browser, null if there is nothing. The address is then
// set back to the previous view, so that the login's parameters are not left in it.
export function returned() {
  const [place, search = ""] = location.hash.split("?", 2);
  if (place !== "#/signed-in") return null;

  let login = null;
  try {
    login = JSON.parse(sessionStorage.getItem(begun));
    sessionStorage.removeItem(begun);
  } catch {
    // The login was started elsewhere.
  }
  history.replaceState(null, "", login?.place || "#/");
  return { login, came: new URLSearchParams(search) };
}

// finish exchanges the provider's response for a token and returns it with its namespace.
export async function finish({ login, came }) {
  const state = came.get("state");
  if (!login || !state || login.state !== state) {
    throw new Failure(400, ["this login did not start in this tab, or it has expired: log in again"]);
  }
  if (came.get("error")) {
    const reason = [came.get("error"), came.get("error_description")].filter(Boolean).join(" ");
    throw new Failure(400, [`the identity provider has refused: ${reason}`]);
  }

  const answer = await call("GET", `auth/${segments(login.mount)}/oidc/callback`,
    { query: { state, code: came.get("code"), client_nonce: login.nonce }, as: { namespace: login.namespace } });
  return { token: answer.body?.auth?.client_token, namespace: login.namespace };
}

// habit is the last login method used in this browser: {kind, mount, role, namespace}, without secrets. It is null for a
// token.
export function habit() {
  try {
    const found = JSON.parse(localStorage.getItem(chosen));
    return typeof found?.mount === "string" ? found : null;
  } catch {
    return null;
  }
}

export function remember(way) {
  try {
    if (way) localStorage.setItem(chosen, JSON.stringify(way));
    else localStorage.removeItem(chosen);
  } catch {
    // The next login starts with a token.
  }
}
