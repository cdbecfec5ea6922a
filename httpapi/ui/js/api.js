// Requests to the API of the node that served this page. The token is stored in the tab's session storage and sent only
// in the header X-Vault-Token.

import { setServerTime } from "./format.js";

const kept = "leasehold.session";
const limit = 12_000; // ms; a node without a leader refuses a request earlier

let session = load();

function load() {
  try {
    const text = sessionStorage.getItem(kept);
    const found = text ? JSON.parse(text) : null;
    return found && typeof found.token === "string" ? found : null;
  } catch {
    return null;
  }
}

// The session of this tab: {token, namespace, name, policies}; null if nobody is logged in.
export const current = () => session;

export function begin(next) {
  session = next;
  granted.clear();
  try {
    sessionStorage.setItem(kept, JSON.stringify(next));
  } catch {
    // The session lasts until the page is reloaded.
  }
}

export function end() {
  session = null;
  granted.clear();
  try {
    sessionStorage.removeItem(kept);
  } catch {
    // Nothing was stored.
  }
}

// Failure is a missing response, or one with an unexpected status.
export class Failure extends Error {
  constructor(status, texts, warning = "") {
    super([...texts, warning].filter(Boolean).join("; ") || `the server responded with ${status}`);
    this.status = status; // 0 if there was no response
    this.texts = texts;
    this.warning = warning; // from the header of the response
  }
  // away means that a later retry may succeed, since the request itself was valid.
  get away() {
    return this.status === 0 || this.status === 412 || this.status === 429 || this.status === 503 || this.status === 504;
  }
}

// prepare returns the URL and the headers of a request.
function prepare(path, query, as, root) {
  const url = new URL(`/v1/${path}`, location.origin);
  // Browsers resolve "." and ".." themselves, so such a request would be for another path.
  if (url.pathname !== `/v1/${path}`) throw new Failure(400, ["the address of this page names no path that a lease can have"]);
  for (const [name, value] of Object.entries(query ?? {})) {
    if (value !== undefined && value !== null && value !== "") url.searchParams.set(name, value);
  }
  const headers = {};
  if (as?.token) headers["X-Vault-Token"] = as.token;
  if (as?.namespace && !root) headers["X-Vault-Namespace"] = as.namespace;
  return { url, headers };
}

const usual = { cache: "no-store", credentials: "omit", redirect: "error", referrerPolicy: "no-referrer" };

// stream requests events and returns the response as soon as it begins. last is the ID of the last event that was received.
export function stream(path, { query, last, signal }) {
  const { url, headers } = prepare(path, query, session);
  if (last) headers["Last-Event-ID"] = last;
  return fetch(url, { ...usual, headers: { ...headers, Accept: "text/event-stream" }, signal });
}

// call sends one request. path follows /v1/, with its segments already encoded. It returns {status, body, headers}; body
// is null if there is none. A status in accept is not a failure. With once, even a GET is not repeated, since it issues something.
export async function call(method, path, { body, query, accept = [], signal, root = false, as = session, once = false } = {}) {
  const { url, headers } = prepare(path, query, as, root);
  if (body !== undefined) headers["Content-Type"] = "application/json";
  const deadline = AbortSignal.timeout(limit);
  const send = async () => {
    const response = await fetch(url, {
      ...usual, method, headers,
      body: body === undefined ? undefined : JSON.stringify(body),
      signal: signal ? AbortSignal.any([signal, deadline]) : deadline,
    });
    return [response, await response.text()];
  };
  let response, text;
  try {
    // Browsers abort requests when the machine's network changes, for example when a container starts.
    [response, text] = await send().catch((fault) => {
      if (method !== "GET" || once || signal?.aborted || deadline.aborted) throw fault;
      return send();
    });
  } catch (fault) {
    if (signal?.aborted) throw fault;
    const slow = deadline.aborted ? `did not answer within ${limit / 1000} s` : "does not answer";
    throw new Failure(0, [`this node (${location.host}) ${slow}`]);
  }
  setServerTime(Date.parse(response.headers.get("Date") ?? ""));
  let object = null;
  try {
    object = text ? JSON.parse(text) : null;
  } catch {
    throw new Failure(response.status, ["the response did not come from Leasehold: is there a proxy between your browser and the node?"]);
  }
  if (!response.ok && !accept.includes(response.status)) {
    const failure = new Failure(response.status, Array.isArray(object?.errors) ? object.errors : [], warningOf(response));
    failure.requestID = response.headers.get("X-Leasehold-Request-Id");
    throw failure;
  }
  return { status: response.status, body: object, headers: response.headers };
}

// data returns the data of a response, or null after a 404, which means that nothing exists.
export async function data(method, path, options = {}) {
  return (await dataAndWarning(method, path, options)).found;
}

// dataAndWarning is data for a result that may be empty, and returns {found, warning}. The warning says what the server has not searched.
export async function dataAndWarning(method, path, options = {}) {
  const answer = await call(method, path, { ...options, accept: [404, ...(options.accept ?? [])] });
  const found = answer.status === 404 ? none(answer) : answer.body?.data ?? answer.body;
  return { found, warning: warningOf(answer) };
}

// namespacesLeftOut is how the server begins to say that a result is only that of one namespace.
export const namespacesLeftOut = "the namespaces below this one were not searched";

// warningOf returns the warnings in the header of a response, and what it says that it has not covered; "" if there is neither. A page has
// no use for the advice about a flag.
export const warningOf = (answer) =>
  ["X-Leasehold-Warning", "X-Leasehold-Not-Covered"].map((name) => answer.headers.get(name)).filter(Boolean).join("; ")
    .replace(": add -all-namespaces", "");

// A 404 with an error text means that the path or namespace does not exist; one without is an empty list.
function none(answer) {
  const texts = answer.body?.errors ?? [];
  if (texts.length) throw new Failure(404, texts, warningOf(answer));
  return null;
}

// encode encodes the segments of a lease ID or prefix for a URL.
export const encode = (path) => path.split("/").map(encodeURIComponent).join("/");

const granted = new Map(); // by path: {at, capabilities}
const fresh = 20_000; // ms

// capabilities requests the token's permissions on paths and returns a function: may(path, "update", "sudo").
export async function capabilities(paths, signal) {
  const old = Date.now() - fresh;
  const missing = paths.filter((p) => !(granted.get(p)?.at > old));
  if (missing.length) {
    const found = await data("POST", "sys/capabilities-self", { body: { paths: missing }, signal });
    const at = Date.now();
    for (const path of missing) granted.set(path, { at, capabilities: found?.[path] ?? [] });
  }
  const held = new Map(paths.map((p) => [p, granted.get(p).capabilities]));
  return (path, ...needs) => permits(held.get(path) ?? [], needs);
}

// permits reports whether the capabilities that a token has on a path include all that are needed.
export const permits = (has, needs) => has.includes("root") || (!has.includes("deny") && needs.every((n) => has.includes(n)));

// forget makes the next view request the permissions again.
export const forget = () => granted.clear();
