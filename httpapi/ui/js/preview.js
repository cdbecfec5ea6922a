// What a revocation would end, before it happens.

import { dataAndWarning, Failure } from "./api.js";
import { h } from "./dom.js";
import { count, duration, parseTime, plural } from "./format.js";
import { icon, lacks, when } from "./parts.js";
import * as who from "./who.js";

const path = "sys/leases/preview"; // earlier versions do not know it, and revoke nothing instead
const named = 3; // groups of a kind, and examples

// look returns what revoking the leases of a namespace that meet criteria would end: {found, reason, warning}. found is null if that
// cannot be told, and reason says why. warning is the server's, if it has found nothing.
export async function look(criteria, { namespace, signal }) {
  try {
    const { found, warning } = await dataAndWarning("POST", path, { body: criteria, namespace, signal });
    if (found) return { found, reason: "", warning };
  } catch (fault) {
    if (!(fault instanceof Failure) || ![403, 404].includes(fault.status)) throw fault;
    if (fault.status === 403) return { found: null, reason: lacks(path, "update", "sudo") };
  }

  return { found: null, reason: "This node runs an earlier version, which cannot tell what exactly would end." };
}

// draw shows what look has found.
export function draw(found) {
  const { mounts, roles, logins, owners, examples, waiting = [] } = found;
  const roleName = (g) => (mounts.length > 1 ? `${g.key} of ${below(g, g.mount)}` : g.key);
  const ownerName = (g) => g.key || "not known";

  // Earlier versions send no logins.
  const requesters = logins
    ? [groups("Who", logins, (g) => who.login(g.key) || "not known"), groups("Display names", owners, ownerName)]
    : groups("Who", owners, ownerName);
  const sampled = `There are so many that only ${count(found.looked_at)} of them were sampled for the details.`;

  return h("div", { class: "preview", key: "preview" },
    h("dl", { class: "facts" },
      groups("Engines", mounts, (g) => below(g, g.key)),
      groups("Roles", roles, roleName),
      requesters,
      issued(found),
      found.seconds ? fact("Takes", `about ${duration(found.seconds)}, until all credentials are destroyed`) : null,
      fact("Examples", h("ul", { class: "ids" }, examples.slice(0, named).map((id) => h("li", null, h("code", null, id)))))),
    found.looked_at < found.leases ? h("p", { class: "hint" }, sampled) : null,
    waiting.length ? h("div", { class: "notice warn" }, icon("irrevocable"), h("ul", { class: "down" }, waiting.map(waits))) : null);
}

// below returns the path of a mount with its namespace, if that is below this one: the leases of a token may be there.
const below = (entry, mount) => (entry.namespace ?? "") + mount;

const fact = (name, ...value) => h("div", { key: name, "data-preview": name }, h("dt", null, name), h("dd", { class: "breaks" }, value));

function issued({ oldest, newest }) {
  if (!oldest) return null;
  if (oldest === newest) return fact("Issued", when(parseTime(oldest)));
  return fact("Issued", "first ", when(parseTime(oldest)), ", last ", when(parseTime(newest)));
}

function groups(name, list, nameOf) {
  if (!list?.length) return null;

  // The server sends at most ten groups.
  const rest = list.length - named;
  const others = `and ${plural(rest, "other")}${list.length === 10 ? " or more" : ""}`;

  return fact(name, h("ul", null,
    list.slice(0, named).map((g) => h("li", null, nameOf(g), " ", h("span", { class: "quiet num" }, count(g.total)))),
    rest > 0 ? h("li", { class: "quiet" }, others) : null));
}

// waits says why the credentials of a mount are not destroyed at the moment.
function waits(m) {
  const mount = below(m, m.path);
  const at = h("span", { class: "mono" }, mount);
  const item = (...text) => h("li", { class: "breaks", key: mount, "data-waiting": mount }, text);

  if (m.frozen) {
    const reason = m.frozen.reason ? `: ${m.frozen.reason}` : "";
    return item(h("strong", null, at, " is frozen"), reason, ". Its credentials are destroyed when it is thawed.");
  }

  const error = m.target_down?.error ? [": ", h("span", { class: "mono" }, m.target_down.error)] : null;
  return item(h("strong", null, "The target of ", at, " is down"), error, ". Its credentials are destroyed when it recovers.");
}
