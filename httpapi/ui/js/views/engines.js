// Engines: each mount with the state of its target, its rates, and what waits to be destroyed there. Here they are frozen,
// thawed, slowed down and tried again.

import { call, capabilities, data, encode } from "../api.js";
import { h } from "../dom.js";
import { count, isDuration, parseTime, perSecond, plural } from "../format.js";
import { ask } from "../dialogs.js";
import { body, button, commandLine, downFor, empty, head, icon, lacks, sentence, toast, when, why } from "../parts.js";
import * as rates from "../rates.js";
import { refresh } from "../live.js";
import { href } from "../routes.js";

const most = 200; // engines that are shown

export const title = () => "Engines";

const retryPath = "sys/leases/retry";
const path = (mount, verb) => `sys/mounts/${mount.path.replace(/\/$/, "")}/${verb}`;

export const needs = () => [retryPath];

export async function load(place, signal) {
  const stats = await data("GET", "sys/leases/stats", { query: { limit: 1, mounts: true }, signal });
  const all = engines(stats).sort(byTrouble), mounts = all.slice(0, most);
  for (const m of mounts) rates.note(stats.node, m.counters, m.path);
  const may = await capabilities(mounts.flatMap((m) => ["freeze", "thaw", "tune"].map((verb) => path(m, verb))), signal);
  return { mounts: stats.mounts ? mounts : null, more: all.length - mounts.length, changes: may };
}

// engines returns the mounts of an answer of sys/leases/stats, without auth methods and the system's own.
export const engines = (stats) => (stats.mounts ?? []).filter((m) => !m.path.startsWith("auth/") && m.type !== "system");

// Engines that need somebody come first, the others follow by name.
const trouble = (m) => (m.target_down ? 3 : m.frozen ? 2 : m.irrevocable || m.target?.last_call?.result === "failed" ? 1 : 0);
const byTrouble = (a, b) => trouble(b) - trouble(a) || (a.path < b.path ? -1 : 1);

// waiting is the number of leases whose credentials are still to be destroyed.
export const waiting = (m) => m.revoking + m.irrevocable;

// waitingAt is the address of the list of those leases.
export const waitingAt = (m) => href("leases", "", { mount: m.path, status: "ended" });

// stuck reports whether leases of an engine wait for a target that is down or frozen.
export const stuck = (m) => Boolean(m.target_down || m.frozen) && m.revoking > 0;

export const draw = (view) => [
  head("Engines", "The engines that issue credentials, and the state of their targets"),
  body(view, content, { needs: "Engines are shown to tokens with read and sudo on sys/leases/stats." }),
];

function content({ mounts, more, may, changes }) {
  if (!mounts) return empty("This node does not know", "It runs an earlier version, which does not report the state of its engines. Open the web UI of another node.");
  if (!mounts.length) return empty("No engines yet", "An engine creates the credentials that are leased.", h("pre", null, h("code", null, commandLine("secrets enable", "database"))));
  return h("div", { class: "stack tight", key: "content" }, mounts.map((m) => engine(m, may, changes)),
    more ? h("p", { class: "hint" }, `and ${plural(more, "more engine")} without trouble`) : null);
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
    last.error && !m.target_down ? [": ", h("span", { class: "mono breaks" }, last.error)] : ".");
}

function engine(m, may, changes) {
  const [word, tone, picture] = engineStatus(m);
  const waits = waiting(m);
  const figure = (name, value, kind = "") => h("div", { key: name }, h("dt", null, name), h("dd", { class: `num ${kind}`, "data-figure": name }, value));
  const rate = (name) => perSecond(rates.of(name, m.path).rate);
  return h("section", { class: "panel engine", key: m.path, "data-engine": m.path, "aria-label": m.path },
    h("header", { class: "group-head" },
      h("div", null, h("h2", null, h("a", { class: "mono", href: href("leases", m.path.replace(/\/$/, "")) }, m.path), " ", h("span", { class: "quiet" }, m.type), " ",
        h("span", { class: `badge ${tone}` }, icon(picture), word)), down(m), lastCall(m), frozen(m)),
      actions(m, may, changes)),
    h("dl", { class: "facts inline" }, figure("Active", count(m.active)),
      figure("Waiting", waits ? h("a", { href: waitingAt(m), "aria-label": `${plural(waits, "lease")} to be destroyed` }, count(waits)) : "0", m.irrevocable || m.target_down && waits ? "bad-text" : ""),
      figure("Issued / s", rate("issued")), figure("Ended / s", perSecond(sum(rates.of("revoked", m.path).rate, rates.of("expired", m.path).rate))),
      figure("Failed / s", rate("failed"))),
    m.revoke_rate ? h("p", { class: "hint", "data-figure": "limit" }, `At most ${plural(m.revoke_rate, "revocation")} ${m.revoke_rate === 1 ? "starts" : "start"} per second.`) : null);
}

const sum = (a, b) => (a === null || b === null ? null : a + b);

function down(m) {
  if (!m.target_down) return null;
  const connections = m.target?.down_connections ? ` (${m.target.down_connections.join(", ")})` : "";
  return h("p", { class: "said" }, `The target${connections} `, downFor(m.target_down), ": ",
    h("span", { class: "mono breaks" }, m.target_down.error || "no error was reported"));
}

function frozen(m) {
  if (!m.frozen) return null;
  const until = parseTime(m.frozen.until);
  return h("p", { class: "hint" }, "Frozen ", when(parseTime(m.frozen.since), { alone: true }), m.frozen.reason ? `: ${m.frozen.reason}. ` : ". ",
    until ? ["It thaws automatically ", when(until, { alone: true, coming: true }), "."] : "It stays frozen until somebody thaws it.");
}

function actions(m, may, changes) {
  const lack = (verb, ...needs) => (changes(path(m, verb), ...needs) ? "" : lacks(path(m, verb), ...needs));
  const freeze = lack(m.frozen ? "thaw" : "freeze", "update", "sudo"), tune = lack("tune", "update");
  const again = may(retryPath, "update", "sudo") ? "" : lacks(retryPath, "update", "sudo");
  return h("div", { class: "actions-said" }, h("div", { class: "actions" },
    waiting(m) ? button("Try again", { kind: "small", key: "retry", picture: "revoking", reason: again, click: () => retry(m) }) : null,
    button("Rate …", { kind: "small", key: "rate", reason: tune, click: () => setRate(m) }),
    m.frozen ? button("Thaw", { kind: "small primary", key: "thaw", reason: freeze, click: () => thaw(m) })
      : button("Freeze …", { kind: "small", key: "freeze", reason: freeze, click: () => stop(m) })), why(freeze, tune, waiting(m) ? again : ""));
}

async function act(said, send) {
  try {
    const answer = await send();
    toast([said(answer.body), ...(answer.body?.warnings ?? [])].join(" "));
  } catch (fault) {
    toast(sentence(fault), true);
  }
  refresh();
}

const retry = (m) => act((found) => `${plural(found?.data?.lease_count ?? 0, "lease")} of ${m.path} tried again now.`, () => call("PUT", retryPath, { body: { mount: m.path } }));

const thaw = (m) => act(() => `${m.path} is thawed.`, () => call("PUT", encode(path(m, "thaw")), { body: {} }));

const stop = (m) => ask(`Freeze ${m.path}`, {
  text: "None of this engine's credentials is destroyed until it is thawed. Leases still end for their holders.",
  fields: [
    { name: "reason", label: "Reason", hint: "shown with the engine", most: 240 },
    { name: "duration", label: "For", hint: "empty: until somebody thaws it", placeholder: "1h", mono: true, check: (text) => (!text || isDuration(text) ? "" : "Write a duration: 600, 30m, 1h30m, 1d.") },
  ],
  action: "Freeze",
  send: ({ reason, duration }) => call("PUT", encode(path(m, "freeze")), { body: { reason, duration: duration.replace(/\s+/g, "") || undefined } }),
});

const setRate = (m) => ask(`Revocations of ${m.path}`, {
  text: "How many revocations may start per second. A low rate protects a target that is just coming back.",
  fields: [{ name: "rate", label: "Per second", hint: "empty: no limit", value: m.revoke_rate ? String(m.revoke_rate) : "", mono: true, check: (text) => (/^\d*$/.test(text) ? "" : "Write a whole number.") }],
  action: "Set",
  send: ({ rate }) => call("PUT", encode(path(m, "tune")), { body: { revoke_rate: Number(rate) } }),
});
