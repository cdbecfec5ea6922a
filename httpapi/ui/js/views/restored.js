// The connections that do not work after a restore: a notice of the overview.

import { capabilities, current, data } from "../api.js";
import { h } from "../dom.js";
import { plural } from "../format.js";
import { icon } from "../parts.js";
import { refresh } from "../live.js";

const path = "sys/storage/raft/hold";
const fresh = 30_000; // ms; each request makes the node log in at every target
const named = 10;
let last = null; // {restore, session, at, failing}

// load returns the failing connections as far as they are known, and asks again in the background: a target may be slow.
export function load(hold) {
  if (!hold) return [];
  if (last?.restore !== hold.restore || last.session !== current()) last = { restore: hold.restore, session: current(), at: 0, failing: [] };
  if (Date.now() - last.at > fresh) ask(last).catch(() => {}); // the notice of the hold stays without it
  return last.failing;
}

async function ask(known) {
  known.at = Date.now();
  if (current()?.namespace) return; // the hold is a matter of the root namespace
  const may = await capabilities([path]);
  known.failing = may(path, "read", "sudo") ? (await data("GET", path))?.connections?.failing ?? [] : [];
  refresh();
}

export function draw(failing) {
  if (!failing?.length) return null;
  return h("section", { class: "notice bad", key: "connections", "aria-label": "Connections that do not work" }, icon("irrevocable"),
    h("ul", { class: "down" },
      failing.slice(0, named).map((c) => h("li", { key: c.namespace + c.path, "data-connection": c.namespace + c.path },
        h("strong", null, "The connection ", h("span", { class: "mono breaks" }, c.namespace + c.path), " does not work. "),
        h("span", { class: "mono breaks" }, c.error))),
      failing.length > named ? h("li", { key: "more" }, `And ${plural(failing.length - named, "more connection")}.`) : null,
      h("li", { key: "advice" }, "If credentials were rotated after the snapshot, set new ones at the target and write them here before you release the hold.")));
}
