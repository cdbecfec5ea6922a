// Requests to the API of the node that served this page. The token is sent only in the header X-Vault-Token.

import { setServerTime } from "./format.js";
import { prefixFrom, within } from "./namespaces.js";
import * as session from "./session.js";
import { inPlainWords } from "./wording.js";

const limit = 12_000; // ms; a node without a leader refuses a request earlier

// The views that only make requests take the session from here.
export const current = session.current;
export const begin = session.begin;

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

// identityOf returns the token and the namespace of a request with the options of call.
function identityOf({ as, namespace, root }) {
  if (as !== undefined) return { token: as?.token, namespace: root ? "" : as?.namespace };

  const shown = session.current();
  return { token: shown?.token, namespace: root ? "" : namespace ?? shown?.namespace };
}

// prepare returns the URL and the headers of a request.
function prepare(path, options) {
  const url = new URL(`/v1/${path}`, location.origin);

  // Browsers resolve "." and ".." themselves, so such a request would be for another path.
  if (url.pathname !== `/v1/${path}`) throw new Failure(400, ["the address of this page names no path that a lease can have"]);

  for (const [name, value] of Object.entries(options.query ?? {})) {
    if (value !== undefined && value !== null && value !== "") url.searchParams.set(name, value);
  }

  // Browsers refuse to send some characters in a header, and trim others. No namespace has any of them.
  const { token, namespace } = identityOf(options);
  if (/[^!-~]/.test(namespace ?? "")) throw new Failure(404, ["namespace not found"]);

  const headers = {};
  if (token) headers["X-Vault-Token"] = token;
  if (namespace) headers["X-Vault-Namespace"] = namespace;
  return { url, headers };
}

const usual = { cache: "no-store", credentials: "omit", redirect: "error", referrerPolicy: "no-referrer" };

// stream requests events and returns the response as soon as it begins. last is the ID of the last event that was received.
export function stream(path, { query, last, signal }) {
  const { url, headers } = prepare(path, { query });
  if (last) headers["Last-Event-ID"] = last;
  return fetch(url, { ...usual, headers: { ...headers, Accept: "text/event-stream" }, signal });
}

// call sends one request, and returns {status, body, headers}; body is null if there is none. path follows /v1/, with its segments already
// encoded. The options are:
//
//   body, query, signal   as for fetch
//   accept                statuses that are no failure
//   namespace             where the request goes instead of the namespace that the page shows; root: true is short for ""
//   as                    {token, namespace} instead of the session; null for neither
//   once                  even a GET is not repeated, since it issues something
//   raw                   the body of a success is returned as text
export async function call(method, path, options = {}) {
  const { response, text } = await send(method, path, options);
  const { status, headers } = response;
  setServerTime(Date.parse(headers.get("Date") ?? ""));
  if (options.raw && response.ok) return { status, body: text, headers };

  let body;
  try {
    body = text ? JSON.parse(text) : null;
  } catch {
    throw new Failure(status, ["the response did not come from Leasehold: is there a proxy between your browser and the node?"]);
  }

  if (!response.ok && !options.accept?.includes(status)) {
    const failure = new Failure(status, Array.isArray(body?.errors) ? body.errors : [], warningOf(response));
    failure.requestID = headers.get("X-Leasehold-Request-Id");
    throw failure;
  }
  return { status, body, headers };
}

// send returns a response with its text, and fails only if there is none.
async function send(method, path, options) {
  const { body, signal, once } = options;
  const { url, headers } = prepare(path, options);
  if (body !== undefined) headers["Content-Type"] = "application/json";

  const deadline = AbortSignal.timeout(limit);
  const ended = signal ? AbortSignal.any([signal, deadline]) : deadline;
  const attempt = async () => {
    const response = await fetch(url, { ...usual, method, headers, body: JSON.stringify(body), signal: ended });
    return { response, text: await response.text() };
  };

  try {
    // Browsers abort requests when the machine's network changes, for example when a container starts.
    return await attempt().catch((fault) => {
      if (method !== "GET" || once || ended.aborted) throw fault;
      return attempt();
    });
  } catch (fault) {
    if (signal?.aborted) throw fault;
    const slow = deadline.aborted ? `did not answer within ${limit / 1000} s` : "does not answer";
    throw new Failure(0, [`this node (${location.host}) ${slow}`]);
  }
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

// warningOf returns the warnings in the header of a response, and what it says that it has not covered; "" if there is neither.
export function warningOf(answer) {
  const texts = ["X-Leasehold-Warning", "X-Leasehold-Not-Covered"].map((name) => answer.headers.get(name));
  return inPlainWords(texts.filter(Boolean).join("; "));
}

// A 404 with an error text means that the path or namespace does not exist; one without is an empty list.
function none(answer) {
  const texts = answer.body?.errors ?? [];
  if (texts.length) throw new Failure(404, texts, warningOf(answer));
  return null;
}

// encode encodes the segments of a lease ID or prefix for a URL.
export const encode = (path) => path.split("/").map(encodeURIComponent).join("/");

const fresh = 20_000; // ms for which a permission is not requested again

let granted = { of: null, byPath: new Map() }; // of is the result of current; byPath has {at, capabilities}, by the full path

// capabilities requests the token's permissions on paths of a namespace, and returns a function: may(path, "update", "sudo").
export async function capabilities(paths, signal, namespace = session.current().namespace) {
  if (granted.of !== session.current()) granted = { of: session.current(), byPath: new Map() };
  const { byPath } = granted;
  const key = (path) => prefixFrom("", namespace) + path;

  const old = Date.now() - fresh;
  const missing = paths.filter((path) => !(byPath.get(key(path))?.at > old));
  if (missing.length) {
    const found = await requestCapabilities(missing, signal, namespace);
    for (const path of missing) byPath.set(key(path), { at: Date.now(), capabilities: found(path) });
  }

  const held = new Map(paths.map((path) => [path, byPath.get(key(path)).capabilities]));
  return (path, ...needs) => permits(held.get(path) ?? [], needs);
}

// requestCapabilities returns a function from each of the paths to its capabilities. It asks where the login was made, if it can: the
// policy "default" allows the question only in the token's own namespace.
async function requestCapabilities(paths, signal, namespace) {
  const from = [session.login().namespace, session.outermost()].find((outer) => within(namespace, outer));
  if (from === undefined) return () => [];

  const prefix = prefixFrom(from, namespace);
  const body = { paths: paths.map((path) => prefix + path) };
  const found = await data("POST", "sys/capabilities-self", { body, signal, namespace: from });
  return (path) => found?.[prefix + path] ?? [];
}

// permits reports whether the capabilities that a token has on a path include all that are needed.
function permits(has, needs) {
  return has.includes("root") || (!has.includes("deny") && needs.every((capability) => has.includes(capability)));
}
