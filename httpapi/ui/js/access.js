// Which views the token may open. The others are left out of the navigation, but their addresses still say what is missing.

import { call, capabilities, Failure } from "./api.js";
import * as namespaces from "./namespaces.js";
import * as session from "./session.js";

const searchPath = "sys/leases/search";
const stats = ["sys/leases/stats", "read", "sudo"];

// A view opens with any one of its permissions: a path, and the capabilities on it.
const needs = {
  overview: [stats],
  leases: [stats, [searchPath, "read", "sudo"]],
  irrevocable: [["sys/leases", "read", "sudo"]],
  jobs: [["sys/leases/jobs", "read", "sudo"]],
  engines: [stats],
  locks: [["sys/locks", "read", "sudo"]],
  rotations: [["sys/rotations", "read", "sudo"]],
};

// These views are about the whole cluster, and ask the root namespace wherever the user works.
const needsInRoot = {
  cluster: [["sys/ha-status", "read"]],
  quotas: [["sys/quotas/usage", "read"]],
};

// closedViews returns the names of the views that the token may not open in a namespace. It fails if that cannot be told at the moment.
export async function closedViews(namespace) {
  if (!namespace) return closedOf({ ...needs, ...needsInRoot }, "");

  const [here, inRoot] = await Promise.all([closedOf(needs, namespace), closedOf(needsInRoot, "").catch((fault) => {
    if (fault instanceof Failure && fault.status === 403) return Object.keys(needsInRoot); // the token may not even ask there
    throw fault;
  })]);
  return [...here, ...inRoot];
}

async function closedOf(views, namespace) {
  const paths = [...new Set(Object.values(views).flat().map(([path]) => path))];
  const may = await capabilities(paths, undefined, namespace);
  return Object.keys(views).filter((name) => !views[name].some((need) => may(...need)));
}

// lookUpToken returns what the server knows of the session's token. It asks where the login was made, whatever the page shows.
export async function lookUpToken() {
  const answer = await call("GET", "auth/token/lookup-self", { namespace: session.login().namespace });
  return answer.body.data;
}

// widestSearch returns the namespace from which a search finds the most of a person: that of the login, if the page shows one below it and
// the token may search there.
export async function widestSearch(signal) {
  const [here, home] = [session.current().namespace, session.login().namespace];
  if (here === home || !namespaces.within(here, home)) return here;

  const may = await capabilities([searchPath], signal, home);
  return may(searchPath, "read", "sudo") ? home : here;
}

// listedNamespaces returns those below a namespace that the token may see. It returns null if a policy denies the list.
async function listedNamespaces(namespace, signal) {
  const query = { include_child_namespaces: true };
  const answer = await call("GET", "sys/internal/ui/namespaces", { query, namespace, accept: [403, 404], signal });
  return answer.body?.data?.keys?.map(namespaces.parse) ?? null;
}

// visibleNamespaces returns the token's own namespace, and those below it that it may see.
export async function visibleNamespaces(signal) {
  const own = session.outermost();
  return [own, ...(await listedNamespaces(own, signal) ?? [])];
}

let below = { of: null, exists: false }; // of is the result of current

// hasNamespacesBelow reports whether the token may see a namespace below that of the page. It asks once for each visit.
export async function hasNamespacesBelow(signal) {
  const of = session.current();
  if (below.of !== of) {
    const listed = await listedNamespaces(of.namespace, signal);
    below = { of, exists: listed?.length > 0 };
  }
  return below.exists;
}

// refusalOf returns why the page cannot show a namespace, "" if it can. Whether one exists is told only to a token that may see it.
export async function refusalOf(namespace) {
  const own = session.outermost();
  if (namespace === own || namespace === session.login().namespace) return "";
  if (!namespaces.within(namespace, own)) return `This token belongs to the namespace ${own}, and works only there and below.`;

  // Without the list, each view reports what the server says.
  const listed = await listedNamespaces(own);
  return !listed || listed.includes(namespace) ? "" : "It does not exist, or this token has no permission in it.";
}
