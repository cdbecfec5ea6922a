// The leases whose credentials existed at a time: those that are still there, and those that only the history knows. The steps and the
// refusals are those of "lease search -all-namespaces -existed-at".

import { data, Failure } from "./api.js";
import { columns } from "./csv.js";

const page = 1000; // the most that a page of the history has

const leftOut = "some namespaces were left out, where this token may not search the leases or their history; " +
  "of those, the list may still have the leases that are not gone yet";

// The history has none of these, by what the page calls them.
const notInHistory = {
  label: "a label", status: "a status", sort: "an order",
  expires_before: "a time of expiry", expires_after: "a time of expiry", issued_before: "a time of issue", issued_after: "a time of issue",
};

// pages yields what meets criteria that have existed_at, a page at a time: {leases, at, warning}. at is how the server has understood that
// time. The options are those of a request.
export async function* pages({ existed_at, ...criteria }, options) {
  const refused = Object.keys(notInHistory).find((name) => criteria[name]);
  if (refused) throw new Failure(400, [`a time in the past cannot be combined with ${notInHistory[refused]}, which the history lacks`]);

  const everywhere = { ...criteria, include_child_namespaces: true };
  const ask = (path, query) => data("GET", path, { ...options, query: { ...everywhere, ...query } });

  // The history is asked first, so that nothing is shown if it cannot answer. It also fixes a time such as -2h for all requests.
  const { existed_at: at } = await ask("sys/leases/history", { existed_at, limit: 1 });

  const seen = new Set();
  const pageOf = (leases, found) => {
    const unseen = leases.filter((lease) => !seen.has(lease.id));
    for (const lease of unseen) seen.add(lease.id);
    return { leases: unseen, at, warning: found.namespaces_left_out ? leftOut : "" };
  };

  // A lease moves from the first list to the second, so in this order none is missed.
  let noMount = null;
  try {
    const query = { issued_before: justAfter(at), fields: [...columns, "accessor"].join(",") };
    for await (const found of responses(ask, "sys/leases/search", query)) yield pageOf(found.leases, found);
  } catch (fault) {
    // The history still has the leases of a mount or an auth method that was disabled.
    if (!/^(mount: no mount|auth: no auth method) at/.test(fault.message)) throw fault;
    noMount = fault;
  }
  for await (const found of responses(ask, "sys/leases/history", { existed_at: at })) yield pageOf(found.leases.map(leaseOf), found);

  // A mount that neither list knows is more likely mistyped than unused.
  if (noMount && !seen.size) throw noMount;
}

async function* responses(ask, path, query) {
  let after = "";
  do {
    const found = await ask(path, { ...query, after, limit: page });
    yield found;
    after = found.next;
  } while (after);
}

// justAfter returns a time of the server plus a nanosecond, which a Date is too coarse for.
function justAfter(time) {
  const [, seconds, fraction = "", zone] = /^(.*T[\d:]+)(?:\.(\d+))?(.+)$/.exec(time);
  const nanoseconds = Number(fraction.padEnd(9, "0")) + 1;
  const whole = new Date(Date.parse(seconds + zone) + 1000 * Math.floor(nanoseconds / 1e9));
  return whole.toISOString().replace(".000", `.${String(nanoseconds % 1e9).padStart(9, "0")}`);
}

// leaseOf returns a record of the history in the form of a lease that a search has found.
export const leaseOf = (record) => ({ ...record, id: record.lease_id, status: record.type === "forgotten" ? "possibly existing" : "gone" });
