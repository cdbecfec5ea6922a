// Which views the token may open. The others are left out of the navigation, but their addresses still say what is missing.

import { call, capabilities, Failure } from "./api.js";
import * as namespaces from "./namespaces.js";
import * as session from "./session.js";

const stats = ["sys/leases/stats", "read", "sudo"];

// A view opens with any one of its permissions: a path, and the capabilities on it.
const needs = {
  overview: [stats],
  leases: [stats, ["sys/leases/search", "read", "sudo"]],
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

// completeLogin adds the token's own namespace to the login. A team's token may log in without naming that, and then works in it.
export async function completeLogin() {
  const login = session.login();
  if (login.tokenNamespace !== undefined) return;

  const tokenNamespace = namespaces.parse((await lookUpToken()).namespace_path ?? "");
  if (login !== session.login()) return;

  const typed = namespaces.parse(login.namespace);
  session.replace({ ...login, tokenNamespace, namespace: namespaces.within(typed, tokenNamespace) ? typed : tokenNamespace });
}

// visibleNamespaces returns the token's own namespace, and those below it that it may see.
export async function visibleNamespaces(signal) {
  const own = session.outermost();

  // A node of an earlier version has no such list, and a policy may deny it.
  const answer = await call("GET", "sys/internal/ui/namespaces", { namespace: own, accept: [403, 404], signal });
  return [own, ...(answer.body?.data?.keys ?? []).map(namespaces.parse)];
}

// refusalOf returns why the page cannot show a namespace, "" if it can. Whether one exists is told only to a token that may see it.
export async function refusalOf(namespace) {
  const own = session.outermost();
  if (namespace === own || namespace === session.login().namespace) return "";
  if (!namespaces.within(namespace, own)) return `This token belongs to the namespace ${own}, and works only there and below.`;

  const answer = await call("GET", "sys/internal/ui/namespaces", { namespace: own, accept: [403, 404] });
  const visible = answer.body?.data?.keys?.map(namespaces.parse);

  // Without the list, each view reports what the server says.
  return !visible || visible.includes(namespace) ? "" : "It does not exist, or this token has no permission in it.";
}
