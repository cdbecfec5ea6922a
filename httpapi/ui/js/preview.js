// What a revocation would end, before it happens.

import { dataAndWarning } from "./api.js";
import { h } from "./dom.js";
import { count, duration, parseTime, plural } from "./format.js";
import { leaseID } from "./leasename.js";
import * as namespaces from "./namespaces.js";
import { icon, lacks, when } from "./parts.js";
import * as who from "./who.js";
import { targetError } from "./wording.js";

const path = "sys/leases/preview";
const mostGroups = 10; // of a kind, that the server sends
const named = 5; // groups of a kind
const examples = 3;

// look returns what revoking the leases of a namespace that meet criteria would end: {found, reason, warning}. found is null if the token
// may not ask, and reason says why. warning is the server's, if it has found nothing.
export async function look(criteria, { namespace, signal }) {
  try {
    const { found, warning } = await dataAndWarning("POST", path, { body: criteria, namespace, signal });
    return { found, reason: "", warning };
  } catch (fault) {
    if (fault.status !== 403) throw fault;
    return { found: null, reason: lacks(path, "update", "sudo") };
  }
}

// subjects says whose leases look has found in a namespace, which tokens of other names have them, and what they are for.
export function subjects(found, namespace) {
  return h("dl", { class: "facts preview", key: "subjects" },
    fact("Who", groups(holders(found, namespace), found.owners.length)),
    found.tokens?.length ? fact("With", groups(found.tokens.map((g) => ({ text: g.key, total: g.total })))) : null,
    fact("What", groups(secretsFirst(found.mounts).map((m) => ({ text: leasedAt(m, found.roles), total: m.total })))));
}

// secretsFirst puts the mounts of tokens last, so that they do not push a database out of a short list.
const secretsFirst = (mounts) => [...mounts].sort((a, b) => a.key.startsWith("auth/") - b.key.startsWith("auth/"));

// holders returns the groups of holders. Where all logins of a method have one name, their roles take its place.
function holders({ owners, logins }, namespace) {
  return owners.flatMap((owner) => {
    const holder = who.holderOfGroup(owner);
    const hasNamesake = owners.some((other) => other !== owner && other.key === owner.key);

    // The groups of logins do not tell namespaces apart.
    const roles = who.sharesName(holder) && !hasNamesake ? logins.filter((g) => g.key.startsWith(owner.auth)) : [];
    const shown = roles.length ? roles.map((g) => ({ ...g, key: who.login(g.key) })) : [owner];

    const isElsewhere = ![null, namespace].includes(who.home(holder));
    const origin = owner.auth_namespace && (hasNamesake || isElsewhere) ? ` (${originOf(holder)})` : "";
    return shown.map((g) => ({ text: `${g.key || "unknown"}${origin}`, total: g.total }));
  });
}

function originOf(holder) {
  const namespace = namespaces.name(namespaces.parse(holder.auth_namespace));
  return who.isLogin(holder) ? `${who.login(holder.auth)} at ${namespace}` : `created in ${namespace}`;
}

// leasedAt says what the leases of a mount are.
function leasedAt(mount, roles) {
  if (mount.key === "auth/token/") return mount.namespace ? `tokens in ${namespaces.parse(mount.namespace)}` : "tokens";
  if (mount.key.startsWith("auth/")) return `logins at ${who.login(below(mount, mount.key))}`;

  const names = roles.filter((role) => below(role, role.mount) === below(mount, mount.key)).map((role) => role.key);
  return `${names.join(", ") || "leases"} at ${below(mount, mount.key)}`;
}

// details shows the rest of what look has found.
export function details(found) {
  const { waiting = [] } = found;
  const sampled = `There are so many that only ${count(found.looked_at)} of them were sampled for the details.`;

  return h("div", { class: "preview", key: "details" },
    h("dl", { class: "facts" },
      issued(found),
      found.seconds ? fact("Takes", `about ${duration(found.seconds)}, until all credentials are destroyed`) : null,
      fact("Examples", h("ul", { class: "ids" }, found.examples.slice(0, examples).map((id) => h("li", null, leaseID(id)))))),
    found.looked_at < found.leases ? h("p", { class: "hint" }, sampled) : null,
    waiting.length ? h("div", { class: "notice warn" }, icon("irrevocable"), h("ul", { class: "down" }, waiting.map(waits))) : null);
}

// orphans lists the orphan tokens that look has found, each with the number of leases that depend on it.
export function orphans(found) {
  const text = (g) => (g.namespace ? `${g.key} in ${namespaces.parse(g.namespace)}` : g.key);
  return groups((found.orphans ?? []).map((g) => ({ text: text(g), total: g.total })));
}

// below returns the path of a mount with its namespace, if that is below this one: the leases of a token may be there.
const below = (entry, mount) => (entry.namespace ?? "") + mount;

const fact = (name, ...value) => h("div", { key: name, "data-preview": name }, h("dt", null, name), h("dd", { class: "breaks" }, value));

function issued({ oldest, newest }) {
  if (!oldest) return null;
  if (oldest === newest) return fact("Issued", when(parseTime(oldest)));
  return fact("Issued", "first ", when(parseTime(oldest)), ", last ", when(parseTime(newest)));
}

// groups lists the first of some {text, total}. sent is the number of groups that the server has sent for them.
function groups(list, sent = list.length) {
  const rest = list.length - named;
  const others = `and ${plural(rest, "other")}${sent === mostGroups ? " or more" : ""}`;

  return h("ul", { class: "breaks" },
    list.slice(0, named).map((g) => h("li", null, h("strong", null, g.text), " ", h("span", { class: "quiet num" }, count(g.total)))),
    rest > 0 ? h("li", { class: "quiet" }, others) : null);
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

  const error = m.target_down?.error ? [": ", h("span", { class: "mono" }, targetError(m.target_down.error))] : null;
  return item(h("strong", null, "The target of ", at, " is down"), error, ". Its credentials are destroyed when it recovers.");
}
