// Health: nodes that are down, the problems that nodes report, and the members' disks, memory, certificates and backups.

import { h } from "../dom.js";
import { count, parseTime, plural } from "../format.js";
import { icon, panel, when } from "../parts.js";
import { href } from "../routes.js";

// nodesDown names the members that do not answer, and says how many more may fail.
export function nodesDown(cluster) {
  const down = cluster?.nodes?.filter((n) => !n.answered) ?? [];
  if (!down.length) return null;
  const voters = cluster.nodes.filter((n) => n.role !== "non-voter");
  const working = voters.filter((n) => n.answered && n.health?.healthy !== false && n.health?.votes !== false).length;
  const spare = working - Math.floor(voters.length / 2) - 1;
  const outlook = spare > 0 ? `${count(spare)} more may fail` : spare === 0 ? "one more failure stops the cluster" : "that is no majority";
  return h("section", { class: "notice bad", key: "nodes", "aria-label": "Nodes that are down" }, icon("cluster"),
    h("ul", { class: "down" }, down.map((n) => h("li", { key: n.node_id, class: "breaks", "data-node-down": n.node_id },
      h("strong", null, `Node ${n.node_id} is down or cannot be reached. `), parseTime(n.last_echo) > 0 ? ["Last contact: ", when(parseTime(n.last_echo), { alone: true }), "."] : null)),
    h("li", null, `${count(working)} of ${plural(voters.length, "voter")} ${working === 1 ? "works" : "work"}: ${outlook}.`)),
    h("a", { class: "button", href: href("cluster") }, "See the cluster"));
}

// lastBackup shows the newest backup that any member reports. Each knows only its own, from when it was the leader.
export function lastBackup(cluster) {
  const reports = cluster?.nodes?.map((n) => n.health).filter(Boolean) ?? [];
  if (!reports.length) return null;
  const newest = Math.max(...reports.map((r) => parseTime(r.last_backup) ?? 0));
  const leader = cluster.nodes.find((n) => n.active_node); // only it takes backups
  const fails = leader?.health?.problems?.some((p) => p.kind === "backup_fails" || p.kind === "upload_fails");
  return h("p", { class: "backup", key: "backup" }, "Last backup: ",
    newest ? when(newest, { alone: true }) : h("span", { class: "warn-text" }, "none known"),
    fails ? h("span", { class: "bad-text" }, ", and new ones fail") : null,
    reports.length < cluster.nodes.length ? h("span", { class: "quiet" }, " (of the nodes that answer)") : null);
}

// problems lists what is gravely wrong on any member. A token that may not see the members gets this node's problems, without details.
export function problems(cluster) {
  const { nodes, health } = cluster ?? {};
  const reports = nodes?.some((n) => n.health) ? nodes : [{ node_id: "This node", health: health?.health }];
  const found = reports.flatMap((n) => (n.health?.problems ?? []).map((p) => ({ ...p, node: n.node_id })));
  if (!found.length) return null;
  return h("section", { class: "notice bad", key: "problems", "aria-label": "Problems of the nodes" }, icon("irrevocable"),
    h("ul", { class: "down" }, found.map((p, i) => h("li", { key: `${p.node} ${p.kind} ${i}`, "data-problem": p.kind },
      h("strong", null, `${p.node}: ${p.summary}. `), p.detail ? h("span", { class: "mono breaks" }, p.detail) : null))));
}

const columns = [
  ["Disk free", (of) => outOf(of.disk_free_bytes, of.disk_size_bytes)],
  ["Memory used", (of) => outOf(of.memory_used_bytes, of.memory_limit_bytes)],
  ["Certificate ends", (of) => when(parseTime(of.certificate_ends), { none: "–" })],
  ["Last backup", (of) => when(parseTime(of.last_backup), { none: "–" })],
];

// resources shows what each member that answers may run out of.
export function resources(nodes) {
  const known = nodes?.filter((n) => n.health) ?? [];
  if (!known.length) return null;
  return panel("Resources", h("div", { class: "scroll" }, h("table", { class: "cards" },
    h("caption", { class: "hidden" }, "Disk, memory, certificates and backups of the members"),
    h("thead", null, h("tr", null, h("th", { scope: "col" }, "Node"), columns.map(([name]) => h("th", { scope: "col", class: "num" }, name)))),
    h("tbody", null, known.map((n) => h("tr", { key: n.node_id, "data-resources": n.node_id },
      h("th", { scope: "row" }, h("span", { class: "mono strong" }, n.node_id)),
      columns.map(([name, show]) => h("td", { class: "num", "data-label": name }, show(n.health)))))))));
}

const outOf = (part, whole) => (whole ? `${bytes(part ?? 0)} of ${bytes(whole)}` : "–");

function bytes(n) {
  const mib = n / 2 ** 20;
  return mib < 1024 ? `${Math.round(mib)} MiB` : `${(mib / 1024).toFixed(1)} GiB`;
}
