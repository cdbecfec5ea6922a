// What happened to a lease, also after it is gone.

import { dataAndWarning, encode, Failure } from "../api.js";
import { h } from "../dom.js";
import { parseTime, plural } from "../format.js";
import { icon, panel, when } from "../parts.js";
import * as who from "../who.js";
import { targetError } from "../wording.js";

// load returns what is known of a lease as {found, warning}. found is null if nothing is, or if this node or token has no history.
export async function load(id, signal) {
  try {
    return await dataAndWarning("GET", `sys/leases/history/${encode(id)}`, { signal });
  } catch (fault) {
    if (fault instanceof Failure && !fault.away) return { found: null, warning: fault.warning };
    throw fault;
  }
}

const causes = {
  expired: "it expired", revoked: "it was revoked", "revoke-prefix": "its prefix was revoked", "revoke-force": "it was revoked by force", "token-revoked": "its token was revoked",
  "revoke-search": "it matched a revocation", "token-expired": "its token ended", "token-spent": "its token was used up", "mount-disabled": "its engine was disabled", "mount-moved": "its engine was moved", tidy: "its token was gone",
  "namespace-deleted": "its namespace was deleted", unwrapped: "it was unwrapped", "lock-broken": "its lock was broken", abandoned: "its issuance was not completed",
  restored: "an older snapshot was restored", orphan: "nobody had it",
};

// why says in words why a lease ended.
export const why = (cause) => causes[cause] ?? cause ?? "";

const kinds = {
  issued: ["Issued", "active"], renewed: ["Renewed", "active"], expiring: ["Ends soon", "pending"], revoking: ["Ended", "revoking"], revoke_failed: ["Could not be destroyed", "irrevocable"],
  irrevocable: ["Became irrevocable", "irrevocable"], revoked: ["Destroyed", "dead"], forgotten: ["Dropped by force", "irrevocable"],
};
const bad = new Set(["revoke_failed", "irrevocable", "forgotten"]);

function detail(e) {
  switch (e.type) {
    case "issued": return e.requester ? ["to ", h("span", { class: "breaks" }, who.inFull(e.requester))] : null;
    case "renewed": return e.renewals ? plural(e.renewals, "renewal") : null;
    case "revoking": return why(e.cause);
    case "revoked": return e.attempts ? `after ${plural(e.attempts, "failed attempt")}` : why(e.cause);
    case "forgotten": return "its credential may still exist";
    default: return e.revoke_error ? h("span", { class: "mono breaks" }, targetError(e.revoke_error)) : null;
  }
}

// draw shows the events, the latest first. Renewals are in them as a number, since each one is not kept.
export function draw(known) {
  if (!known) return null;
  const events = known.events.length ? known.events : [{ ...known, type: known.living ? "issued" : known.type, time: known.living ? known.issue_time : known.time }];
  const renewed = known.renewals && !events.some((e) => e.type === "renewed") ? [{ type: "renewed", time: known.last_renewal, renewals: known.renewals }] : [];
  const all = [...events, ...renewed].sort((a, b) => parseTime(b.time) - parseTime(a.time));
  return panel("What happened", h("ol", { class: "timeline" }, all.map((e, i) => {
    const [word, picture] = kinds[e.type] ?? [e.type, "pending"];
    return h("li", { key: `${all.length - i} ${e.type}`, "data-event": e.type, class: bad.has(e.type) ? "bad" : "" }, icon(picture),
      h("span", null, h("strong", null, word), " ", detail(e)), when(parseTime(e.time), { alone: true }));
  })));
}
