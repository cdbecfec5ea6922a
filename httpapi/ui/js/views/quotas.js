// Quotas: how many leases may live, how many do and whose they are, and the limits of requests.

import { call, current, data, encode } from "../api.js";
import { h } from "../dom.js";
import { count, duration, plural } from "../format.js";
import { body, copyable, head, icon, meter, panel } from "../parts.js";
import { href } from "../routes.js";
import * as who from "../who.js";

const most = 50; // quotas of a kind that are shown
const named = 3; // users of a quota
const calm = 10_000; // ms for which the rate limits are not requested again
const usualWarning = 80; // percent

export const title = () => "Quotas";

// The paths of quotas exist in the root namespace only.
const get = (path, signal, query) => data("GET", path, { query, signal, root: true });

export async function load(place, signal) {
  const [usage, settings, rates] = await Promise.all([
    get("sys/quotas/usage", signal, { limit: most }),
    call("GET", "sys/quotas/config", { signal, root: true, accept: [403] }),
    rateLimits(signal),
  ]);
  return { usage, warnAt: settings.body?.data?.warn_at ?? usualWarning, rates };
}

let kept = { session: null, at: 0, rates: null };

// rateLimits returns the limits of requests: {list, more}, or null if the token may not read them.
async function rateLimits(signal) {
  if (kept.session === current() && Date.now() - kept.at < calm) return kept.rates;
  const session = current();
  const read = async () => {
    const names = await get("sys/quotas/rate-limit", signal, { list: true, limit: most });
    const list = await Promise.all((names?.keys ?? []).map((name) => get(`sys/quotas/rate-limit/${encode(name)}`, signal)));
    return { list: list.filter(Boolean), more: Boolean(names?.next) };
  };
  const rates = await read().catch((fault) => {
    if (fault.status !== 403) throw fault;
    return null;
  });
  kept = { session, at: Date.now(), rates };
  return rates;
}

export const draw = (view) => [
  head("Quotas", "What each team may use, and what it uses"),
  body(view, content, { needs: "Quotas are shown to tokens with read on sys/quotas/usage, in the root namespace." }),
];

function content({ usage, warnAt, rates }) {
  return h("div", { class: "stack", key: "content" },
    panel("Leases", usage.quotas.length ? [leases(usage.quotas, warnAt), rest(usage.left_out)]
      : none("Nothing limits how many leases there are: a job in a loop can fill the store for everybody. A quota prevents that:", "leasehold quota write database path=database max_leases=5000")),
    panel("Requests", !rates ? h("p", { class: "quiet" }, "Rate limits are shown to tokens with list and read on sys/quotas/rate-limit.")
      : rates.list.length ? [limits(rates.list), rates.more ? h("p", { class: "hint" }, `The first ${count(most)} are shown.`) : null]
        : none("Nothing limits how many requests a client sends. A rate limit does:", "leasehold quota write -rate logins path=auth/kubernetes rate=50 interval=1m")));
}

const rest = (n) => (n ? h("p", { class: "hint" }, `${plural(n, "quota")} with lower usage ${n === 1 ? "is" : "are"} left out.`) : null);

const none = (text, command) => h("div", { class: "same", key: "none" }, h("p", null, text), copyable("Command line", command));

// scope says for what a quota is.
function scope(q) {
  const path = q.path ? h("span", { class: "mono" }, q.path) : null;
  if (q.role) return ["logins with the role ", h("span", { class: "mono" }, q.role), " at ", path, q.include_secrets ? ", with their leases" : null];
  if (!path) return "the whole cluster";
  return [path, q.inheritable ? " and the namespaces below" : null];
}

const name = (q) => h("th", { scope: "row", class: "breaks" }, q.name, h("p", { class: "quota-place" }, scope(q)));

function table(caption, titles, rows) {
  return h("div", { class: "scroll" }, h("table", { class: "cards quotas" }, h("caption", { class: "hidden" }, caption),
    h("thead", null, h("tr", null, titles.map((word) => h("th", { scope: "col" }, word)))), h("tbody", null, rows)));
}

const leases = (quotas, warnAt) => table("Quotas of leases", ["Quota", "Use", "Used most by"], quotas.map((q) => {
  const share = q.used_ratio * 100;
  const [tone, word] = share >= 100 ? ["bad", "full"] : share >= warnAt ? ["warn", "nearly full"] : ["", ""];
  return h("tr", { key: q.name, "data-quota": q.name }, name(q),
    h("td", { "data-label": "Use" }, meter(q.counter, q.max_leases, `Use of ${q.name}`, tone),
      h("p", { class: "quota-use" }, h("span", { class: "num" }, `${count(q.counter)} of ${plural(q.max_leases, "lease")}`), h("span", { class: "quiet num" }, percent(share)),
        word ? h("span", { class: `badge ${tone}` }, icon("irrevocable"), word) : null)),
    h("td", { "data-label": "Used most by" }, q.logins.length ? h("ul", null, q.logins.slice(0, named).map((u) => user(u, q))) : h("span", { class: "quiet" }, "nobody")));
}));

// percent rounds neither to 0 nor to 100, which would mean that nothing is used, or nothing left.
const percent = (share) => (share > 0 && share < 1 ? "<1%" : `${share > 99 && share < 100 ? 99 : Math.round(share)}%`);

// userName returns what the user of a quota is called. Quotas count by login, and plain tokens by their display name.
export const userName = (u) => (u?.auth_role ? who.loginOf(u) : u?.display_name || who.login(u?.auth));

// criteriaOf returns the search for the leases of such a user. It is null if a search would find all logins of a method instead.
function criteriaOf(u) {
  if (u.auth_role) return { auth: who.loginOf(u) };
  return u.display_name && u.auth && !who.isLogin(u) ? { auth: who.login(u.auth), display_name: u.display_name } : null;
}

// user links to the leases of a login that the quota counts. A search stays in this namespace, where the same name is another
// login.
function user(u, q) {
  const namespace = u.namespace ?? "";
  const its = bare(namespace) === bare(current()?.namespace ?? "") ? criteriaOf(u) : null;
  const prefix = !q.include_secrets && q.path.startsWith(namespace) ? bare(q.path.slice(namespace.length)) : "";
  const words = userName(u) || "unknown";
  return h("li", { class: "breaks" }, its ? h("a", { href: href("leases", prefix, its) }, words) : words,
    namespace ? ` in ${namespace}` : null, h("span", { class: "quiet num" }, ` ${q.estimated ? "about " : ""}${count(u.leases)}`));
}

const bare = (path) => path.replace(/^\/+|\/+$/g, "");

const number = (n) => (Number.isInteger(n) ? count(n) : String(n)); // a rate may be a fraction

const groups = { ip: "for each address", none: "for all together", role: "for each role of a login" };

const limits = (list) => table("Rate limits", ["Rate limit", "Allows", "Details"], list.map((q) => h("tr", { key: q.name, "data-rate": q.name }, name(q),
  h("td", { "data-label": "Allows" }, `${number(q.rate)} ${q.rate === 1 ? "request" : "requests"} ${q.interval === 1 ? "per second" : `in ${duration(q.interval)}`}, ${groups[q.group_by] ?? "for each token"}`),
  h("td", { "data-label": "Details" }, besides(q).join("; ") || h("span", { class: "quiet" }, "–")))));

function besides(q) {
  return [
    q.secondary_rate ? `${number(q.secondary_rate)} for callers without one` : "",
    q.block_interval ? `a refused client waits ${duration(q.block_interval)}` : "",
    q.cluster ? "all nodes count together" : "",
    q.additive ? "applies in addition to other limits" : "",
  ].filter(Boolean);
}
