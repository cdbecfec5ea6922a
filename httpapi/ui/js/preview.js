// What a revocation would end, before it happens.

import { dataAndWarning, Failure } from "./api.js";
import { h } from "./dom.js";
import { count, duration, parseTime, plural } from "./format.js";
import { icon, lacks, when } from "./parts.js";
import * as who from "./who.js";

const path = "sys/leases/preview"; // earlier versions do not know it, and revoke nothing instead
const named = 3; // groups of a kind, and examples

// look returns what revoking the leases that meet criteria would end: {found, reason, warning}. found is null if that cannot be
// told, and reason says why. warning is the server's, if it has found nothing.
export async function look(criteria) {
  try {
    const { found, warning } = await dataAndWarning("POST", path, { body: criteria });
    if (found) return { found, reason: "", warning };
  } catch (fault) {
    if (!(fault instanceof Failure) || fault.status !== 403 && fault.status !== 404) throw fault;
    if (fault.status === 403) return { found: null, reason: lacks(path, "update", "sudo") };
  }
  return { found: null, reason: "This node runs an earlier version, which cannot tell what exactly would end." };
}

// draw shows what look has found.
export function draw(found) {
  const { mounts, roles, logins, owners, oldest, newest, examples, waiting = [] } = found;
  const several = mounts.length > 1;
  return h("div", { class: "preview", key: "preview" },
    h("dl", { class: "facts" },
      groups("Engines", mounts, (g) => below(g, g.key)), groups("Roles", roles, (g) => (several ? `${g.key} of ${below(g, g.mount)}` : g.key)),
      groups("Who", logins ?? owners, (g) => (logins ? who.login(g.key) : g.key) || "not known"), // earlier versions send no logins
      logins ? groups("Display names", owners, (g) => g.key || "not known") : null,
      oldest ? fact("Issued", oldest === newest ? when(parseTime(oldest)) : ["first ", when(parseTime(oldest)), ", last ", when(parseTime(newest))]) : null,
      found.seconds ? fact("Takes", `about ${duration(found.seconds)}, until all credentials are destroyed`) : null,
      fact("Examples", h("ul", { class: "ids" }, examples.slice(0, named).map((id) => h("li", null, h("code", null, id)))))),
    found.looked_at < found.leases ? h("p", { class: "hint" }, `There are so many that only ${count(found.looked_at)} of them were sampled for the details.`) : null,
    waiting.length ? h("div", { class: "notice warn" }, icon("irrevocable"), h("ul", { class: "down" }, waiting.map(waits))) : null);
}

// below returns the path of a mount with its namespace, if that is below this one: the leases of a token may be there.
const below = (entry, path) => (entry.namespace ?? "") + path;

const fact = (name, ...value) => h("div", { key: name, "data-preview": name }, h("dt", null, name), h("dd", { class: "breaks" }, value));

function groups(name, list, word) {
  if (!list?.length) return null;
  const rest = list.length - named;
  return fact(name, h("ul", null, list.slice(0, named).map((g) => h("li", null, word(g), " ", h("span", { class: "quiet num" }, count(g.total)))),
    rest > 0 ? h("li", { class: "quiet" }, `and ${plural(rest, "other")}${list.length === 10 ? " or more" : ""}`) : null));
}

// waits says why the credentials of a mount are not destroyed at the moment.
function waits(m) {
  const path = below(m, m.path);
  const at = h("span", { class: "mono" }, path);
  return h("li", { class: "breaks", key: path, "data-waiting": path }, m.frozen
    ? [h("strong", null, at, " is frozen"), m.frozen.reason ? `: ${m.frozen.reason}. ` : ". ", "Its credentials are destroyed when it is thawed."]
    : [h("strong", null, "The target of ", at, " is down"), m.target_down?.error ? [": ", h("span", { class: "mono" }, m.target_down.error), ". "] : ". ",
      "Its credentials are destroyed when it recovers."]);
}
