// Engines: each mount here and in the namespaces below, with the state of its target, its rates, and what waits to be destroyed there.
// Here they are frozen, thawed, slowed down and tried again.

import { call, capabilities, data, encode } from "../api.js";
import { ask } from "../dialogs.js";
import { h } from "../dom.js";
import { count, isDuration, parseTime, perSecond, plural } from "../format.js";
import { filterField } from "../lists.js";
import { refresh } from "../live.js";
import * as namespaces from "../namespaces.js";
import { note } from "../notes.js";
import { body, button, commandLine, downFor, empty, head, icon, lacks, sentence, toast, when, why } from "../parts.js";
import * as rates from "../rates.js";
import { href } from "../routes.js";
import { targetError } from "../wording.js";

const most = 200; // engines that are shown
const few = 8; // engines that need no filter

export const title = () => "Engines";

const retryPath = "sys/leases/retry";

// path returns where an engine is changed, within its namespace.
const path = (m, verb) => (verb === "retry" ? retryPath : `sys/mounts/${m.path.replace(/\/$/, "")}/${verb}`);

export async function load(place, signal) {
  const stats = await data("GET", "sys/leases/stats", { query: { limit: 1, mounts: true, include_child_namespaces: true }, signal });
  const all = engines(stats).map((m) => located(m, place.namespace));

  const sought = (place.query.filter ?? "").toLowerCase();
  const matching = all.filter((m) => m.name.toLowerCase().includes(sought)).sort(byTrouble);
  const mounts = matching.slice(0, most);
  for (const m of mounts) rates.note(stats.node, m.counters, m.name);

  // One request asks for the permissions in all namespaces.
  const paths = mounts.flatMap((m) => [m.frozen ? "thaw" : "freeze", "tune", "retry"].map((verb) => m.prefix + path(m, verb)));
  const changes = await capabilities([...new Set(paths)], signal);

  const isPartial = Boolean(stats.namespaces_left_out);
  return { mounts, total: all.length, more: matching.length - mounts.length, changes, isPartial };
}

// located adds to a mount its namespace, what paths there begin with as seen from here, and its name as seen from here.
function located(m, here) {
  const namespace = namespaces.parse(m.namespace);
  const prefix = namespaces.prefixFrom(here, namespace);
  return { ...m, namespace, prefix, name: prefix + m.path };
}

// engines returns the mounts of an answer of sys/leases/stats, without auth methods and the system's own.
export const engines = (stats) => (stats.mounts ?? []).filter((m) => !m.path.startsWith("auth/") && m.type !== "system");

// Engines that need somebody come first, the others follow by name: those of this namespace, then the teams'.
const trouble = (m) => (m.target_down ? 3 : m.frozen ? 2 : m.irrevocable || m.target?.last_call?.result === "failed" ? 1 : 0);
const byTrouble = (a, b) => trouble(b) - trouble(a) || Boolean(a.prefix) - Boolean(b.prefix) || (a.name < b.name ? -1 : 1);

// waiting is the number of leases whose credentials are still to be destroyed.
export const waiting = (m) => m.revoking + m.irrevocable;

// waitingAt is the address of the list of those leases.
const waitingAt = (m) => href("leases", "", { mount: m.path, status: "ended" }, m.namespace);

// stuck reports whether leases of an engine wait for a target that is down or frozen.
export const stuck = (m) => Boolean(m.target_down || m.frozen) && m.revoking > 0;

export const draw = (view, place) => [
  head("Engines", "The engines that issue credentials here and in the namespaces below, and the state of their targets"),
  body(view, (found) => content(found, place), { needs: "Engines are shown to tokens with read and sudo on sys/leases/stats." }),
];

function content({ mounts, total, more, changes, isPartial }, place) {
  return h("div", { class: "stack tight", key: "content" },
    isPartial ? note("this token may not see the engines of some namespaces below") : null,
    total > few || place.query.filter ? filterField(place, `Filter ${count(total)} engines`) : null,
    mounts.length ? mounts.map((m) => engine(m, changes)) : none(total, isPartial),
    more ? h("p", { class: "hint" }, `and ${plural(more, "more engine")}: use the filter to find one`) : null);
}

function none(total, isPartial) {
  if (total) return empty("No match", "No engine or namespace has that in its name.");
  if (isPartial) return empty("No engines where this token may look", "");

  const command = h("pre", null, h("code", null, commandLine("secrets enable", "database")));
  return empty("No engines yet", "An engine creates the credentials that are leased.", command);
}

const byResult = {
  ok: ["last call succeeded", "good", "active"],
  refused: ["last call was refused", "warn", "pending"],
  failed: ["last call failed", "bad", "irrevocable"],
  canceled: ["last call was canceled", "warn", "pending"],
};

// engineStatus returns a word, a tone and a picture for the state of an engine.
function engineStatus(m) {
  if (m.target_down) return ["target is down", "bad", "irrevocable"];
  if (m.frozen) return ["frozen", "warn", "pending"];
  if (!m.target) return ["has no target", "quiet", "active"];
  return byResult[m.target.last_call?.result] ?? ["no call yet", "quiet", "pending"];
}

function lastCall(m) {
  const last = m.target?.last_call;
  if (!last) return null;
  return h("p", { class: "hint", "data-last-call": last.result }, `Last call: ${last.kind}${last.connection ? ` at ${last.connection}` : ""}, ${last.result} `,
    when(parseTime(last.time), { alone: true }),
    last.error && !m.target_down ? [": ", h("span", { class: "mono breaks" }, targetError(last.error))] : ".");
}

function engine(m, changes) {
  const [word, tone, picture] = engineStatus(m);
  const name = h("h2", null,
    h("a", { class: "mono", href: href("leases", m.path.replace(/\/$/, ""), {}, m.namespace) }, m.name), " ",
    h("span", { class: "quiet" }, m.type), " ",
    h("span", { class: `badge ${tone}` }, icon(picture), word));
  const limit = `At most ${plural(m.revoke_rate, "revocation starts", "revocations start")} per second.`;

  return h("section", { class: "panel engine", key: m.name, "data-engine": m.name, "aria-label": m.name },
    h("header", { class: "group-head" }, h("div", null, name, down(m), lastCall(m), frozen(m)), actions(m, changes)),
    figures(m),
    m.revoke_rate ? h("p", { class: "hint", "data-figure": "limit" }, limit) : null);
}

function figures(m) {
  const figure = (name, value, kind = "") => h("div", { key: name },
    h("dt", null, name), h("dd", { class: `num ${kind}`, "data-figure": name }, value));
  const rate = (name) => rates.of(name, m.name).rate;

  const waits = waiting(m);
  const waiters = waits ? h("a", { href: waitingAt(m), "aria-label": `${plural(waits, "lease")} to be destroyed` }, count(waits)) : "0";
  const isStuck = m.irrevocable || (m.target_down && waits);

  return h("dl", { class: "facts inline" },
    figure("Active", count(m.active)),
    figure("Waiting", waiters, isStuck ? "bad-text" : ""),
    figure("Issued / s", perSecond(rate("issued"))),
    figure("Ended / s", perSecond(sum(rate("revoked"), rate("expired")))),
    figure("Failed / s", perSecond(rate("failed"))));
}

const sum = (a, b) => (a === null || b === null ? null : a + b);

function down(m) {
  if (!m.target_down) return null;
  const connections = m.target?.down_connections ? ` (${m.target.down_connections.join(", ")})` : "";
  return h("p", { class: "said" }, `The target${connections} `, downFor(m.target_down), ": ",
    h("span", { class: "mono breaks" }, targetError(m.target_down.error ?? "") || "no error was reported"));
}

function frozen(m) {
  if (!m.frozen) return null;
  const until = parseTime(m.frozen.until);
  return h("p", { class: "hint" }, "Frozen ", when(parseTime(m.frozen.since), { alone: true }), m.frozen.reason ? `: ${m.frozen.reason}. ` : ". ",
    until ? ["It thaws automatically ", when(until, { alone: true, coming: true }), "."] : "It stays frozen until somebody thaws it.");
}

function actions(m, changes) {
  const lack = (verb, ...needs) => (changes(m.prefix + path(m, verb), ...needs) ? "" : lacks(m.prefix + path(m, verb), ...needs));
  const freeze = lack(m.frozen ? "thaw" : "freeze", "update", "sudo");
  const tune = lack("tune", "update");
  const again = waiting(m) ? lack("retry", "update", "sudo") : "";

  const freezeButton = m.frozen
    ? button("Thaw", { kind: "small primary", key: "thaw", reason: freeze, click: () => thaw(m) })
    : button("Freeze …", { kind: "small", key: "freeze", reason: freeze, click: () => stop(m) });

  return h("div", { class: "actions-said" },
    h("div", { class: "actions" },
      waiting(m) ? button("Try again", { kind: "small", key: "retry", picture: "revoking", reason: again, click: () => retry(m) }) : null,
      button("Rate …", { kind: "small", key: "rate", reason: tune, click: () => setRate(m) }),
      freezeButton),
    why(freeze, tune, again));
}

const change = (m, verb, parameters) => call("PUT", encode(path(m, verb)), { body: parameters, namespace: m.namespace });

async function act(said, send) {
  try {
    const answer = await send();
    toast([said(answer.body), ...(answer.body?.warnings ?? [])].join(" "));
  } catch (fault) {
    toast(sentence(fault), true);
  }
  refresh();
}

function retry(m) {
  const said = (found) => `${plural(found?.data?.lease_count ?? 0, "lease")} of ${m.name} tried again now.`;
  return act(said, () => change(m, "retry", { mount: m.path }));
}

const thaw = (m) => act(() => `${m.name} is thawed.`, () => change(m, "thaw", {}));

const stop = (m) => ask(`Freeze ${m.path}`, {
  namespace: m.namespace,
  text: "None of this engine's credentials is destroyed until it is thawed. Leases still end for their holders.",
  fields: [
    { name: "reason", label: "Reason", hint: "shown with the engine", most: 240 },
    { name: "duration", label: "For", hint: "empty: until somebody thaws it", placeholder: "1h", mono: true, check: (text) => (!text || isDuration(text) ? "" : "Write a duration: 600, 30m, 1h30m, 1d.") },
  ],
  action: "Freeze",
  send: ({ reason, duration }) => change(m, "freeze", { reason, duration: duration.replace(/\s+/g, "") || undefined }),
});

const setRate = (m) => ask(`Revocations of ${m.path}`, {
  namespace: m.namespace,
  text: "How many revocations may start per second. A low rate protects a target that is just coming back.",
  fields: [{ name: "rate", label: "Per second", hint: "empty: no limit", value: m.revoke_rate ? String(m.revoke_rate) : "", mono: true, check: (text) => (/^\d*$/.test(text) ? "" : "Write a whole number.") }],
  action: "Set",
  send: ({ rate }) => change(m, "tune", { revoke_rate: Number(rate) }),
});
