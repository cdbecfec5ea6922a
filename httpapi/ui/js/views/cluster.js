// Cluster: its members, the leader, and the progress of each member.

import { call, data, Failure } from "../api.js";
import { h } from "../dom.js";
import { count, duration, parseTime, plural } from "../format.js";
import { body, empty, head, icon, panel, when } from "../parts.js";
import { problems, resources } from "./health.js";

export const title = () => "Cluster";

// members requests the information about the cluster that this token may read. The paths exist only in the root namespace.
export async function members(signal) {
  const [health, found] = await Promise.all([
    call("GET", "sys/health", { query: { standbyok: true, uninitcode: 200 }, accept: [503], signal, root: true, as: null }).then((a) => a.body),
    data("GET", "sys/ha-status", { signal, root: true }).then((ha) => ({ nodes: sorted(ha?.nodes ?? []), alone: Boolean(ha?.no_leader) })).catch(refusal),
  ]);
  return { health, ...found };
}

// hasNoLeader reports whether the node knows of no leader. The health check alone cannot tell: it also fails on a follower that is behind.
export async function hasNoLeader(signal) {
  // Not standbyok, with which a node passes while it holds calls for the next leader.
  const health = await call("GET", "sys/health", { query: { standbycode: 200, uninitcode: 200 }, accept: [503], signal, root: true, as: null });
  if (health.status !== 503) return false;
  const leader = await call("GET", "sys/leader", { signal, root: true, as: null });
  return !leader.body.leader_address;
}

// leaderless returns what the node knows of the members while the cluster has no leader, null if there is one.
export async function leaderless(signal) {
  if (!(await hasNoLeader(signal))) return null;
  return data("GET", "sys/ha-status", { signal, root: true }).then((ha) => ({ nodes: sorted(ha?.nodes ?? []) }), (fault) => ({ nodes: null, denied: fault.status === 403 }));
}

// refusal returns a refused request as a part of the data. If the node did not respond, it throws the failure again.
function refusal(fault) {
  if (!(fault instanceof Failure) || fault.away) throw fault;
  return fault.status === 403 ? { nodes: null, denied: true } : { nodes: null, fault };
}

const sorted = (nodes) => [...nodes].sort((a, b) => (a.node_id < b.node_id ? -1 : 1));

export async function load(place, signal) {
  const [cluster, pilot, leader] = await Promise.all([
    members(signal),
    data("GET", "sys/storage/raft/autopilot/state", { signal, root: true }).catch((fault) => {
      if (!(fault instanceof Failure)) throw fault;
      return fault.away ? { fault } : null;
    }),
    call("GET", "sys/leader", { signal, root: true, as: null }).then((a) => a.body),
  ]);
  if (pilot?.fault && !cluster.alone) throw pilot.fault;
  return { ...cluster, pilot: pilot?.fault ? null : pilot, leader };
}

// tone returns the text and the severity for a member's state.
export function tone(node) {
  if (!node.answered) return ["not answering", "bad"];
  if (node.health?.healthy === false) return ["unhealthy", "bad"];
  if (node.health?.problems.length) return [plural(node.health.problems.length, "problem"), "warn"];
  if (node.lag > 1000) return ["catching up", "warn"];
  if (Math.abs(node.clock_skew_ms) > 1000) return ["clock is off", "warn"];
  return ["healthy", "good"];
}

export const draw = (view) => [
  head("Cluster", view.data?.health ? `${view.data.health.cluster_name || "Not initialised"}, seen from ${location.host}` : ""),
  body(view, content),
];

// helpsElect reports whether a voter may vote and can store its vote. One that reports no health is assumed to be able to.
const helpsElect = (health) => !health || (health.votes && !health.problems?.some((p) => ["disk_full", "not_storing"].includes(p.kind)));

// remedy says what ends the time without a leader.
function remedy(nodes) {
  const voters = nodes.filter((n) => n.role !== "non-voter"), answer = voters.filter((n) => n.answered).length;
  const need = Math.floor(voters.length / 2) + 1;
  const answering = `${count(answer)} of ${plural(voters.length, "voter")} ${answer === 1 ? "answers" : "answer"}`;
  const unable = voters.filter((n) => n.answered && !helpsElect(n.health));
  if (answer - unable.length >= need) return `${answering}, which is enough if they reach each other at their cluster_addr. Their logs say more.`;
  if (answer >= need) {
    return `${answering}, but ${unable.map((n) => n.node_id).join(", ")} cannot vote, and ${count(need)} votes are needed. ` +
      `If no more voters can be started with their data and a working disk, see docs/operate/lost-majority.md.`;
  }
  return [`${answering}, and ${count(need)} are needed. Start the others with their data: `, voters.filter((n) => !n.answered).map((n, i) => [i ? ", " : "", h("strong", { class: "mono" }, n.node_id)]),
    ". If they are lost for good, see “When the majority is lost” in the manual (docs/operate/lost-majority.md)."];
}

// outage says that there is no leader, what that means, and what to do.
export function outage({ nodes, denied }) {
  return h("section", { class: "notice bad", key: "outage", role: "alert", "aria-label": "No leader" }, icon("irrevocable"),
    h("div", { class: "outage" }, h("p", null, h("strong", null, "The cluster has no leader. "), "Nothing is issued, renewed, revoked or destroyed until there is one."),
      h("p", null, nodes ? remedy(nodes) : denied ? "The members are shown to tokens with read on sys/ha-status, in the root namespace."
        : "This node cannot report the state of the members. Start those that are down, with their data.")));
}

// missing is shown above the last data of a view, or instead of it if there is none.
export const missing = (found, alone) => [alone ? head("No leader", `Seen from ${location.host}`) : null,
  h("div", { class: "stack missing", key: "missing" }, outage(found), problems(found), found.nodes ? panel("Members", table(found.nodes)) : null)];

function content({ nodes, denied, fault, pilot, leader, health, alone }) {
  return h("div", { class: "stack", key: "content" }, alone ? outage({ nodes }) : null, problems({ nodes, health }), summary({ nodes, pilot, leader, health }),
    nodes ? panel("Members", table(nodes)) : denied
      ? h("div", { class: "state denied", key: "denied" }, h("p", { class: "state-title" }, "No permission"), h("p", null, "The members are shown to tokens with read on sys/ha-status, in the root namespace."))
      : empty("The members cannot be shown", fault?.message ?? ""),
    resources(nodes));
}

function summary({ nodes, pilot, leader, health }) {
  const lead = nodes?.find((n) => n.active_node);
  const silent = nodes?.filter((n) => !n.answered).length ?? 0;
  const fact = (name, value, note = "", kind = "") => h("div", { class: `figure ${kind}`, key: name }, h("dt", null, name),
    h("dd", { class: "figure-text" }, value), h("dd", { class: "quiet note" }, note));
  const { feature_level: level, feature_level_held_by: holders, feature_level_waits_for: awaited } = health?.health ?? {};
  const levelNote = [holders && `held by ${holders.join(", ")}`, awaited && `waits for ${awaited.join(", ")}`].filter(Boolean).join(", ");
  const tolerates = pilot ? pilot.failure_tolerance : null;
  return h("dl", { class: "figures" },
    fact("Leader", lead?.node_id ?? (leader.leader_address ? hostOf(leader.leader_address) : "none"), lead ? `term ${count(lead.term)}` : leader.is_self ? "this node" : "", lead || leader.leader_address ? "" : "bad"),
    fact("Members", nodes ? `${count(nodes.length - silent)} of ${count(nodes.length)}` : "unknown", silent ? `${count(silent)} not answering` : "all answer", silent ? "bad" : ""),
    fact("May still fail", tolerates === null ? "unknown" : count(tolerates), tolerates === 0 ? "one more failure stops the cluster" : "without loss of service", tolerates === 0 && nodes?.length > 1 ? "warn" : ""),
    fact("Version here", health?.leasehold_version ?? "unknown", `entry ${count(leader.raft_applied_index)} of ${count(leader.raft_committed_index)}`),
    levelNote ? fact("Feature level", count(level), levelNote, "warn") : null);
}

function hostOf(address) {
  try {
    return new URL(address).host;
  } catch {
    return address;
  }
}

function table(nodes) {
  const columns = [["Node"], ["State"], ["Role"], ["Term", "num"], ["Applied", "num"], ["Lag", "num"], ["Last contact", "num"], ["Version", "num"]];
  return [h("div", { class: "scroll" }, h("table", { class: "cards" },
    h("caption", { class: "hidden" }, "Members of the cluster"),
    h("thead", null, h("tr", null, columns.map(([name, kind]) => h("th", { scope: "col", class: kind }, name)))),
    h("tbody", null, nodes.map(row)))),
    nodes.some((n) => !n.answered && n.applied_index) ? h("p", { class: "hint" }, "For members that do not answer, the table shows their last report.") : null];
}

function row(n) {
  const [state, kind] = tone(n);
  const cell = (name, value, extra = "num") => h("td", { class: extra, "data-label": name }, value);
  return h("tr", { key: n.node_id, "data-node": n.node_id, class: n.answered ? "" : "gone" },
    h("th", { scope: "row" }, h("span", { class: "mono strong" }, n.node_id), h("span", { class: "quiet sub mono" }, hostOf(n.api_address))),
    h("td", { "data-label": "State" }, h("span", { class: `badge ${kind}` }, h("span", { class: `dot ${kind}`, "aria-hidden": "true" }), state)),
    h("td", { "data-label": "Role" }, n.role === "leader" ? h("strong", null, "leader") : n.role),
    cell("Term", figure(n, n.term)), cell("Applied", figure(n, n.applied_index)),
    cell("Lag", figure(n, n.lag), n.lag > 1000 ? "num warn-text" : "num"), cell("Last contact", contact(n)), cell("Version", n.version || "–"));
}

// figure is a number that a member reported. If it does not answer, it is the last one, if that is known.
const figure = (n, value) => (n.answered ? count(value) : n.applied_index ? h("span", { "data-tip": "as last reported" }, count(value), h("span", { class: "hidden" }, " as last reported")) : "–");

// contact is the time since a member and the leader last heard from each other.
function contact(n) {
  if (n.role === "leader") return h("span", { class: "quiet" }, "itself");
  if (!n.answered && n.last_echo) return when(parseTime(n.last_echo));
  if (n.last_contact === "never" || !n.last_contact) return "never";
  const ms = goDuration(n.last_contact);
  return ms === null ? n.last_contact : ms < 1000 ? `${Math.round(ms)} ms ago` : `${duration(ms / 1000)} ago`;
}

const scales = { ns: 1e-6, "µs": 1e-3, us: 1e-3, ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

// goDuration parses a duration such as "1m2.5s" and returns ms, or null if it is invalid.
export function goDuration(text) {
  let ms = 0, used = 0;
  for (const [all, n, unit] of text.matchAll(/(\d+(?:\.\d+)?)(ns|µs|us|ms|s|m|h)/g)) {
    ms += Number(n) * scales[unit];
    used += all.length;
  }
  return used === text.length && used > 0 ? ms : null;
}
