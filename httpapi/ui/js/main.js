// The page's entry point: it selects the namespace and the view for the address and the user, and handles keys.

import { closedViews, hasNamespacesBelow, lookUpToken, refusalOf } from "./access.js";
import { call, capabilities, Failure } from "./api.js";
import { closeAll } from "./dialogs.js";
import { h, show } from "./dom.js";
import { returned } from "./identity.js";
import * as live from "./live.js";
import * as namespaces from "./namespaces.js";
import * as rates from "./rates.js";
import { head, loading, tick } from "./parts.js";
import { completeAddress, go, href, namedNamespace, read } from "./routes.js";
import * as session from "./session.js";
import { make } from "./shell.js";
import { tips } from "./tips.js";
import * as login from "./views/login.js";
import * as overview from "./views/overview.js";
import * as leases from "./views/leases.js";
import * as lease from "./views/lease.js";
import * as irrevocable from "./views/irrevocable.js";
import * as jobs from "./views/jobs.js";
import * as cluster from "./views/cluster.js";
import * as engines from "./views/engines.js";
import * as quotas from "./views/quotas.js";
import * as locks from "./views/locks.js";
import * as rotations from "./views/rotations.js";
import * as mine from "./views/mine.js";

const views = { overview, leases, lease, irrevocable, jobs, cluster, engines, quotas, locks, rotations, mine };
const ofOneNamespace = [jobs, locks, rotations]; // the views that neither cover nor mention the namespaces below
const root = document.getElementById("app");
const patience = 1500; // ms for which the first view of a namespace waits to learn what the token may open
const loggedOut = "You are logged out. This page has only forgotten the token: it and its leases last until they expire or are revoked.";

let frame = null;

// visit is the stay in one namespace: {namespace, state, refusal}. Its state is "entering", "open" or "refused".
let visit = null;
let shown = ""; // the name and the rest of the view that is drawn

function route() {
  const back = returned(); // ignored if the user is already logged in, for example after a step back
  if (!session.login()) {
    logIn(aboutLink(), back);
    return;
  }
  frame ??= make(root, { logout: () => logOut(loggedOut) });

  const place = read();
  completeAddress(place);
  if (place.namespace !== visit?.namespace) enter(place.namespace);
  else if (visit.state === "open") open(place);
}

// aboutLink returns a hint for somebody who has followed a link into a namespace. The link itself never decides where they log in.
function aboutLink() {
  const namespace = namedNamespace();
  return namespace ? `This link leads to ${namespace}. If your account is in that namespace, enter it above.` : "";
}

// inTime waits for a promise, but not for long, and ignores its failure. Without a leader, answers take long or fail. All views are
// offered then, and say what is wrong.
function inTime(promise) {
  return Promise.race([promise.catch(() => {}), new Promise((resolve) => setTimeout(resolve, patience))]);
}

// enter switches to a namespace. Nothing of the one before may remain, or a click would act on what it has shown.
async function enter(namespace) {
  leave();
  session.switchTo(namespace);
  const entered = { namespace, state: "entering" };
  visit = entered;
  frame.enter();
  frame.main.setAttribute("aria-busy", "true");
  show(frame.main, loading());

  const checks = Promise.all([refusalOf(namespace).catch(() => ""), closedViews(namespace).catch(() => [])]);
  await inTime(checks.then(([refusal, closed]) => {
    if (visit !== entered) return;

    frame.hide(closed);
    if (refusal) refuse(refusal);
    else if (entered.state === "open") route(); // the answer is late, and may change the first view
  }));

  if (visit === entered && entered.state === "entering") {
    entered.state = "open";
    route();
  }
}

function leave() {
  closeAll();
  live.stop();
  rates.clear();
  shown = "";
}

// refuse shows why the namespace of the address cannot be opened. The page never shows another one in its place.
function refuse(reason) {
  leave();
  visit.state = "refused";
  frame.hide(Object.keys(views));
  frame.mark("");

  const home = session.login().namespace;
  const title = `The namespace ${namespaces.name(visit.namespace)} cannot be opened`;
  document.title = `${title} · Leasehold`;
  show(frame.main, head(title, ""), h("div", { class: "state failed", role: "alert", key: "refused" },
    h("p", null, reason),
    h("a", { class: "button", href: href("", "", {}, home) }, `Go to ${namespaces.name(home)}`)));
  frame.main.setAttribute("aria-busy", "false");
}

// open shows a view of the namespace that was entered.
function open(place) {
  const first = frame.offered().includes("overview") ? "overview" : "mine";
  const name = Object.hasOwn(views, place.name) ? place.name : first;
  const view = views[name];
  frame.mark(name);
  document.title = [view.title(place), place.namespace, "Leasehold"].filter(Boolean).join(" · ");

  const same = shown === `${name}/${place.rest}`; // another page of the same view, or another filter
  const moved = shown !== "" && !same;
  shown = `${name}/${place.rest}`;
  if (!same) frame.main.replaceChildren();
  if (moved) scrollTo(0, 0);

  frame.main.setAttribute("aria-busy", "true");
  live.start({
    load: (signal, part) => load(view, place, signal, part),
    draw: (state) => draw(view, place, state),
    denied: checkToken,
    calm: same,
    events: view.events?.(place),
  });

  // After a navigation, screen readers start with the new title.
  if (moved) focusTitle();
}

const focusTitle = () => frame.main.querySelector("h1")?.focus({ preventScroll: true });

async function load(view, place, signal, part) {
  const rights = capabilities(view.needs?.(place) ?? [], signal);
  const first = (data) => rights.then((may) => part({ ...data, may }), () => {}); // failures are handled below

  try {
    const [data, may, leavesOutBelow] = await Promise.all([
      view.load(place, signal, first), rights, ofOneNamespace.includes(view) && hasNamespacesBelow(signal), countIrrevocable(signal),
    ]);
    return { ...data, may, leavesOutBelow };
  } catch (fault) {
    if (fault instanceof Failure && fault.away) fault.leaderless = await cluster.leaderless(signal).catch(() => null);
    throw fault;
  }
}

function draw(view, place, state) {
  const hadFocus = frame.main.contains(document.activeElement);
  const members = state.fault?.leaderless;
  const onlyMembers = members && !state.data;
  const [top, ...rest] = onlyMembers ? [] : view.draw(state, place);
  const scope = h("p", { class: "hint scope", key: "scope" }, "This page is about this namespace alone. Each one below it has its own.");
  show(frame.main, members ? cluster.missing(members, !state.data) : null, top, state.data?.leavesOutBelow ? scope : null, rest);

  // The focused element may be gone, for example with a revoked lease. Keyboard navigation then continues from the title.
  if (hadFocus && !frame.main.contains(document.activeElement)) focusTitle();
  frame.main.setAttribute("aria-busy", String(!state.whole && !state.fault));
}

// countIrrevocable updates the number in the navigation on every view. It is hidden if the user may not read it.
async function countIrrevocable(signal) {
  if (!frame?.offered().includes("irrevocable")) return;

  try {
    const answer = await call("GET", "sys/leases/count", { query: { type: "irrevocable", include_child_namespaces: true }, signal });
    const counted = answer.body?.data;
    frame?.irrevocable(counted?.total_count ?? null, Boolean(counted?.namespaces_left_out));
  } catch (fault) {
    if (!(fault instanceof Failure)) throw fault;
    if (!fault.away) frame?.irrevocable(null);
  }
}

// checkToken logs out if a denial means that the token has ended.
async function checkToken() {
  const asked = session.login();
  const fault = await lookUpToken().then(() => null, (failure) => failure);
  if (fault?.status === 403 && session.login() === asked) logOut("Your token has ended: log in with another.");
}

function logOut(message) {
  session.end();
  logIn(message);
}

function logIn(message, back = null) {
  leave();
  frame?.remove();
  frame = null;
  visit = null;

  document.title = "Log in · Leasehold";
  login.draw(root, { message, back, entered: route });
}

function key(event) {
  if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey || !frame) return;
  if (event.target instanceof Element && event.target.closest("input, textarea, select, dialog")) return;

  const field = document.getElementById("search") ?? document.getElementById("filter");
  const numbered = /^[1-9]$/.test(event.key) && frame.offered()[event.key - 1];
  if (event.key === "/" && field) {
    event.preventDefault();
    field.focus();
    field.select();
  } else if (numbered) {
    go(href(numbered));
  }
}

// A dialog belongs to the page that it was opened on, so a step back closes it too.
addEventListener("hashchange", () => {
  closeAll();
  route();
});
addEventListener("keydown", key);

// A step back from an identity provider may restore the old form although the user is already logged in.
addEventListener("pageshow", (event) => event.persisted && !session.login() && location.reload());

setInterval(() => !document.hidden && tick(), 1000);
tips();
route();
