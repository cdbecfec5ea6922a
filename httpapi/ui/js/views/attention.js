// What needs attention in a namespace and those below it: the notices of the overview, and the troubles in the rows of the teams. Each
// leads to its page in the namespace that it is about.

import { call, capabilities } from "../api.js";
import { h } from "../dom.js";
import { count, plural } from "../format.js";
import * as namespaces from "../namespaces.js";
import { downFor, icon } from "../parts.js";
import { href } from "../routes.js";
import { current } from "../session.js";
import { targetError } from "../wording.js";
import { engines, stuck, waiting } from "./engines.js";
import { userName } from "./quotas.js";

const named = 3; // entries of a notice
const quotasPath = "sys/quotas/usage";
const rotationsPath = "sys/rotations";
const quotasFresh = 10_000; // ms; the node looks for the largest users of each quota

// loadRotations returns the failing rotations: {total, accounts, isWhole}. It returns null if they cannot be read, so that the rest of the
// overview still shows.
export async function loadRotations(signal) {
  const may = await capabilities([rotationsPath], signal);
  if (!may(rotationsPath, "read", "sudo")) return null;

  const query = { failing: true, limit: 500, include_child_namespaces: true };
  const list = (await call("GET", rotationsPath, { query, signal, accept: [403, 500] })).body?.data;
  if (!list) return null;

  const isWhole = !list.namespaces_left_out && !list.next;
  return { total: list.failing, accounts: list.accounts, isWhole };
}

let knownQuotas = { of: null, at: 0, quotas: null };

// loadQuotas returns the fullest quotas of leases: {list, isWhole}, or null if the token may not read them. They belong to the root
// namespace.
export async function loadQuotas(signal) {
  const of = current();
  if (knownQuotas.of === of && Date.now() - knownQuotas.at < quotasFresh) return knownQuotas.quotas;

  let usage = null;
  try {
    const may = await capabilities([quotasPath], signal, "");
    if (may(quotasPath, "read")) usage = (await call("GET", quotasPath, { root: true, signal })).body.data;
  } catch (fault) {
    if (fault.status !== 403) throw fault;
  }

  knownQuotas = { of, at: Date.now(), quotas: usage && { list: usage.quotas, isWhole: !usage.left_out } };
  return knownQuotas.quotas;
}

const namespaceOf = (entry) => namespaces.parse(entry.namespace);

// sums returns [namespace, sum] for each namespace in which the entries have a sum above 0, the largest first.
function sums(entries, numberOf) {
  const byNamespace = new Map();
  for (const entry of entries ?? []) {
    const namespace = namespaceOf(entry);
    byNamespace.set(namespace, (byNamespace.get(namespace) ?? 0) + numberOf(entry));
  }
  return [...byNamespace].filter(([, sum]) => sum > 0).sort((a, b) => b[1] - a[1]);
}

// irrevocableIn returns the number of irrevocable leases by namespace, as sums does.
export const irrevocableIn = (stats) => sums(stats.mounts, (m) => m.irrevocable);

const failingIn = (rotations) => sums(rotations?.accounts, () => 1);

const irrevocableAt = (namespace) => href("irrevocable", "", {}, namespace);
const failingAt = (namespace) => href("rotations", "", { failing: true }, namespace);

// troubles returns {namespace, urgency, text, address} for all that needs attention, the most urgent first.
export function troubles({ stats, rotations }) {
  const irrevocable = irrevocableIn(stats).map(([namespace, n]) => (
    { namespace, urgency: 4, text: `${count(n)} irrevocable`, address: irrevocableAt(namespace) }));

  const blocked = engines(stats).filter((m) => m.target_down || stuck(m)).map((m) => {
    const namespace = namespaceOf(m);
    const text = m.target_down ? `the target of ${m.path} is down` : `${plural(m.revoking, "waits", "wait")} for the frozen ${m.path}`;
    return { namespace, urgency: 3, text, address: href("engines", "", {}, namespace) };
  });

  // Such leases are still being retried, and are not irrevocable yet.
  const isRetrying = (m) => m.revoking > 0 && !m.target_down && !m.frozen && ["failed", "refused"].includes(m.target?.last_call?.result);
  const retrying = engines(stats).filter(isRetrying).map((m) => {
    const namespace = namespaceOf(m);
    const address = href("leases", "", { mount: m.path, status: "revoking" }, namespace);
    return { namespace, urgency: 3, text: `${plural(m.revoking, "waits", "wait")} for ${m.path}, whose last call has failed`, address };
  });

  const failing = failingIn(rotations).map(([namespace, n]) => (
    { namespace, urgency: 2, text: `${plural(n, "rotation fails", "rotations fail")}`, address: failingAt(namespace) }));

  return [...irrevocable, ...blocked, ...retrying, ...failing];
}

// notices returns what the overview shows above its figures.
export function notices({ stats, quotas, rotations }) {
  const here = current().namespace;
  return [targetsDown(stats, here), alarm(stats, here), fullQuotas(quotas, here), failingRotations(rotations, here)];
}

const notice = (key, label, picture, ...content) => h("section", { class: "notice bad", key, "aria-label": label }, icon(picture), content);

// places links to the first few namespaces of a result of sums. It returns null if that has only the namespace of the page.
export function places(counts, here, addressOf) {
  if (counts.every(([namespace]) => namespace === here)) return null;

  const links = counts.slice(0, named).map(([namespace, n], i) =>
    [i ? ", " : " ", h("a", { href: addressOf(namespace) }, `${count(n)} in ${namespaces.name(namespace)}`)]);
  return [links, counts.length > named ? `, and more in ${plural(counts.length - named, "other namespace")}.` : "."];
}

// targetsDown names the targets that are down, with the error and the number of leases that wait for them.
function targetsDown(stats, here) {
  const down = engines(stats).filter((m) => m.target_down).sort((a, b) => waiting(b) - waiting(a));
  if (!down.length) return null;

  const rest = down.length - named;
  return notice("down", "Targets that are down", "irrevocable",
    h("ul", { class: "down" },
      down.slice(0, named).map((m) => target(m, here)),
      rest > 0 ? h("li", { key: "more" }, `${plural(rest, "more target is", "more targets are")} down.`) : null),
    h("a", { class: "button", href: href("engines", "", {}, namespaceOf(down[0])) }, "See the engines"));
}

function target(m, here) {
  const namespace = namespaceOf(m);
  const where = namespace === here ? null : [" in ", h("a", { href: href("engines", "", {}, namespace) }, namespace)];

  const n = waiting(m);
  const list = href("leases", "", { mount: m.path, status: "ended" }, namespace);
  const waiters = [h("a", { href: list }, plural(n, "lease")), ` ${n === 1 ? "waits" : "wait"} to be destroyed there. `];

  return h("li", { key: `${namespace} ${m.path}`, class: "breaks", "data-down": m.path },
    h("strong", null, "The target of ", h("span", { class: "mono" }, m.path), where, " ", downFor(m.target_down), ". "),
    n ? waiters : null,
    m.target?.down_connections ? `${m.target.down_connections.join(", ")}: ` : null,
    m.target_down.error ? h("span", { class: "mono" }, targetError(m.target_down.error)) : null);
}

// irrevocableAddress returns the page that shows all the irrevocable leases of these counts.
export function irrevocableAddress(stats, here) {
  const counts = irrevocableIn(stats);
  return counts.length > 1 ? href("leases", "", { status: "irrevocable" }) : irrevocableAt(counts[0]?.[0] ?? here);
}

function alarm(stats, here) {
  if (!stats.irrevocable) return null;

  return notice("alarm", "Irrevocable leases", "irrevocable",
    h("p", { class: "breaks" }, h("strong", null, `${plural(stats.irrevocable, "lease")} could not be revoked. `),
      `${stats.irrevocable === 1 ? "Its credential" : "Their credentials"} may still work at the target.`,
      places(irrevocableIn(stats), here, irrevocableAt)),
    h("a", { class: "button", href: irrevocableAddress(stats, here) }, "Look at them"));
}

// isInherited reports whether a quota is that of a namespace, or of one above it, and also counts the leases below.
export const isInherited = (q, here) => Boolean(q.inheritable && q.path) && namespaces.within(here, namespaces.parse(q.path));

// fullQuotas names the quotas that refuse new leases in a namespace or below it.
function fullQuotas(quotas, here) {
  const applies = (q) => !q.path || namespaces.within(namespaces.parse(q.path), here) || isInherited(q, here);
  const full = quotas?.list.filter((q) => q.used_ratio >= 1 && applies(q)) ?? [];
  if (!full.length) return null;

  return notice("quotas", "Quotas that are full", "quotas",
    h("ul", { class: "down" }, full.slice(0, named).map(quota), full.length > named ? h("li", { key: "" }, "More quotas are full.") : null),
    h("a", { class: "button", href: href("quotas") }, "See the quotas"));
}

function quota(q) {
  const largest = userName(q.logins[0]);

  return h("li", { class: "breaks", key: q.name, "data-full": q.name },
    h("strong", null, "The quota ", h("span", { class: "mono" }, q.name), " is full: new leases are refused. "),
    `It allows ${plural(q.max_leases, "lease")}`, largest ? `, and its largest user is ${largest}.` : ".");
}

function failingRotations(rotations, here) {
  if (!rotations?.total) return null;

  const counts = failingIn(rotations);
  return notice("rotations", "Rotations that fail", "rotations",
    h("p", { class: "breaks" }, h("strong", null, `${plural(rotations.total, "rotation is", "rotations are")} failing or overdue. `),
      "Old passwords may still work.", places(counts, here, failingAt)),
    h("a", { class: "button", href: failingAt(counts[0]?.[0] ?? here) }, "See which"));
}
