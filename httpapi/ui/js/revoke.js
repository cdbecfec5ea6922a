// Revocation, which cannot be undone. The dialogs show what would end, ask for a confirmation to type, and then show the progress
// and the result.

import { call, capabilities, data, dataAndWarning, encode, Failure, warningOf } from "./api.js";
import { h, keep } from "./dom.js";
import { count, plural } from "./format.js";
import { button, lacks, loading, meter, sentence, unsearched } from "./parts.js";
import { open, typed } from "./dialogs.js";
import { refresh } from "./live.js";
import * as preview from "./preview.js";
import { note, pause, progress, rights } from "./progress.js";
import { href } from "./routes.js";

const jobHeader = "X-Leasehold-Job";
const poll = 500; // ms between requests for a job's state
const limited = "sys/leases/revoke-search"; // takes at_most, and does the same with a prefix as revoke-prefix
const counted = 2 ** 19; // leases that the server counts to keep to at_most
const upgrading = /feature level/; // what the server says of at_most while some members run an earlier version

// prefix revokes all leases below a prefix.
export function prefix(path) {
  const plain = path.replace(/\/$/, "");
  return many(`${plain}/`, {
    title: "Revoke a prefix", where: "below", label: "To continue, type the prefix:", want: `${plain}/`, criteria: { prefix: plain }, older: true,
    count: () => dataAndWarning("GET", "sys/leases/stats", { query: { prefix: `${plain}/`, limit: 1 } }),
    send: (most) => (most ? call("PUT", limited, { body: { prefix: plain, at_most: most } }) : call("PUT", `sys/leases/revoke-prefix/${encode(plain)}`, { body: {} })),
  });
}

// found revokes all leases that a search finds. shown describes its criteria, and known how many leases are known to meet them.
export function found(criteria, shown, known) {
  return many(shown, {
    title: "Revoke what was found", where: "with", label: "To continue, type this word:", want: "revoke", criteria, count: async () => ({ found: { total: known.n, more: known.more } }),
    send: (most) => call("PUT", limited, { body: { ...criteria, at_most: most || undefined } }),
  });
}

function many(shown, way) {
  const state = { stage: "counting", ahead: null, before: 0, refused: "", unlimited: "", fault: null, refusal: null, job: null, rights: null, id: "", warning: "", form: null };
  return open(way.title, (self) => {
    if (state.stage === "counting") {
      state.stage = "wait";
      lookAhead(way, state)
        .then((ahead) => Object.assign(state, { stage: "confirm", ahead, form: null }))
        .catch((fault) => Object.assign(state, { stage: "failed", fault }))
        .finally(self.redraw);
    }
    const draw = { wait: () => loading("Checking what would end"), confirm, going, done, failed };
    return draw[state.stage]({ self, state, shown, way });
  }).then(refresh);
}

// lookAhead returns what a revocation would end: {total, more, stats, found, most, reason, warning}. It may end at most so many; with
// most 0 there is no such limit, and reason says why. before is the number that was shown earlier, if there were more when it began.
async function lookAhead(way, { before, unlimited }) {
  const [previewed, counts, may] = await Promise.all([preview.look(way.criteria), way.count(), capabilities([limited])]);
  const { found, reason } = previewed;
  const stats = counts.found;
  const warning = previewed.warning || (stats?.total ? "" : counts.warning);
  if (!found) return { total: stats?.total ?? 0, more: stats?.more, stats, found, most: 0, reason, warning };
  const total = found.leases;
  // Where leases are issued all the time, the number that is shown is outdated at once. So there is room for some more.
  const room = before ? Math.max(10, 2 * (total - before)) : 0;
  const lack = may(limited, "update", "sudo") ? "" : lacks(limited, "update", "sudo");
  const why = unlimited || lack || (total + room > counted ? "There are too many to limit their number." : "");
  return { total, more: false, stats, found, most: why ? 0 : total + room, reason: why, warning };
}

function confirm({ self, state, shown, way }) {
  const { total, more, stats, found, most, reason } = state.ahead;
  if (!total) return nothing({ self, state, shown, way });
  const action = more ? "Revoke them all" : `Revoke ${most > total ? "up to " : ""}${plural(Math.max(most, total), "lease")}`;
  state.form ??= keep(typed(self, { want: way.want, label: way.label, slash: true, value: state.refused ? way.want : "", action, act: () => send(self, state, way) }));
  return h("div", { key: "confirm" },
    state.refused ? h("p", { class: "error", role: "alert" }, state.refused) : null,
    h("p", { class: "big" }, h("strong", { "data-count": total }, more ? `At least ${plural(total, "lease")}` : plural(total, "lease")), ` ${way.where} `, h("code", null, shown)),
    found ? preview.draw(found) : stats?.active === undefined ? null : h("dl", { class: "facts inline" }, fact("active", stats.active), fact("being revoked", stats.revoking), fact("irrevocable", stats.irrevocable)),
    h("p", null, "They become invalid at once. Their credentials are destroyed right after, in the background. This cannot be undone."),
    h("p", { class: "hint", "data-most": most }, most ? `If there are more than ${count(most)} by then, none is revoked.` : `Leases that are issued until then end too. ${reason}`),
    state.form);
}

// nothing is shown if no living lease would end.
function nothing({ self, state, shown, way }) {
  const { revoking = 0, irrevocable = 0 } = state.ahead.stats ?? {};
  const undestroyed = state.ahead.found?.undestroyed ?? revoking + irrevocable;
  return h("div", { key: "nothing" }, h("p", null, `There are no leases ${way.where} `, h("code", null, shown), " in this namespace: nothing is left to revoke here."),
    unsearched(state.ahead.warning),
    undestroyed ? h("p", { class: "hint" }, `${plural(undestroyed, "lease")} ended earlier, with credentials still to be destroyed. `,
      irrevocable ? h("a", { href: href("irrevocable"), on: { click: self.close } }, "See what is irrevocable") : null) : null,
    h("div", { class: "dialog-actions" }, button("Close", { click: self.close })));
}

const fact = (name, n) => h("div", null, h("dt", null, name), h("dd", { class: "num" }, count(n)));

async function send(self, state, way) {
  const { most, total } = state.ahead;
  Object.assign(state, { stage: "going", job: null });
  self.redraw();
  try {
    const answer = await way.send(most);
    state.id = answer.headers.get(jobHeader) ?? "";
    state.warning = warningOf(answer);
    if (!state.id) Object.assign(state, { stage: "done" });
    else await follow(self, state);
  } catch (fault) {
    const again = (why) => Object.assign(state, { stage: "counting", ahead: null, ...why });
    if (state.id) Object.assign(state, { stage: "done", fault });
    else if (most && fault.status === 409) again({ before: total, refused: "There are now more leases than were shown, so nothing was revoked." });
    else if (most && way.older && upgrading.test(fault.message)) again({ unlimited: "Members of an earlier version cannot limit the number.", refused: "Nothing was revoked yet." });
    else Object.assign(state, { stage: "failed", fault });
  }
  self.redraw();
}

// follow requests a job's state until it is done or the dialog is closed.
async function follow(self, state) {
  while (!self.closed) {
    try {
      state.job = await data("GET", `sys/leases/jobs/${state.id}`);
      state.fault = null;
      note(state.job);
      if (state.job.state === "finished") break;
      state.rights ??= await rights([state.job]).catch(() => null);
    } catch (fault) {
      if (!(fault instanceof Failure) || !fault.away) throw fault;
      state.fault = fault; // for example during a change of leaders: the job continues
    }
    self.redraw();
    await new Promise((wake) => setTimeout(wake, poll));
  }
  state.stage = "done";
}

function going({ self, state, shown }) {
  const { job } = state;
  const said = state.fault ? `${sentence(state.fault)} The job continues.`
    : job?.paused ? "Paused: nothing more is destroyed until the job is resumed. The leases are invalid either way."
      : "The leases are already invalid. You may close this: the job continues in the background.";
  const changed = (next) => (Object.assign(state, { job: next, refusal: null }), self.redraw());
  const refused = (refusal) => (Object.assign(state, { refusal }), self.redraw());
  return h("div", { key: "going" },
    h("p", null, "Revoking ", h("code", null, shown), state.id ? [" as job ", h("code", null, state.id)] : null),
    job ? progress(job) : meter(0, state.ahead.total, "Revoked"),
    h("p", { class: "hint", role: "status" }, said),
    state.refusal ? h("p", { class: "error", role: "alert" }, sentence(state.refusal)) : null,
    h("div", { class: "dialog-actions" }, job && state.rights ? pause(job, state.rights(job), changed, refused) : null,
      state.id ? h("a", { class: "button", key: "jobs", href: href("jobs"), on: { click: self.close } }, "See all jobs") : null,
      button("Close", { click: self.close, key: "close" })));
}

function done({ self, state, shown, way }) {
  const { job, fault } = state;
  const text = fault
    ? [`The leases ${way.where} `, h("code", null, shown), " are invalid. The job's progress is unavailable: ", sentence(fault)]
    : [`All leases ${way.where} `, h("code", null, shown), " are revoked."];
  return h("div", { key: "done" },
    job?.failed
      ? h("p", { class: "big" }, `${plural(job.failed, "lease")} could not be destroyed at the target yet.`)
      : h("p", { class: "big", role: "status", "data-done": true }, text),
    unsearched(state.warning),
    job ? progress(job) : null,
    job?.failed ? h("p", null, "They are retried with increasing delays. ", h("a", { href: href("irrevocable"), on: { click: self.close } }, "See what is irrevocable")) : null,
    h("div", { class: "dialog-actions" }, button("Close", { kind: "primary", click: self.close, key: "close" })));
}

function failed({ self, state }) {
  const unknown = state.ahead && [0, 504].includes(state.fault.status); // it was sent, and no answer came
  return h("div", { key: "failed" }, h("p", { class: "big" }, unknown ? "Whether anything was revoked is not known." : "Nothing was revoked."), h("p", { role: "alert" }, sentence(state.fault)),
    h("div", { class: "dialog-actions" }, button("Close", { click: self.close })));
}

// lease revokes one lease. If it is that of a token, it shows first what depends on the token and ends too.
export function lease(id, path) {
  const state = { fault: null, busy: false, looking: id.startsWith("auth/") ? null : false, with: 0, found: null };
  return open("Revoke this lease?", (self) => {
    state.looking ??= preview.look({ prefix: id }).then(({ found }) => Object.assign(state, { found, with: Math.max(0, (found?.leases ?? 0) - 1) }))
      .catch(() => {}) // it can be revoked without a preview, too
      .finally(() => ((state.looking = false), self.redraw()));
    const go = async () => {
      Object.assign(state, { busy: true, fault: null });
      self.redraw();
      try {
        await call("PUT", path, { body: { lease_id: id } });
        self.close();
      } catch (fault) {
        Object.assign(state, { busy: false, fault });
        self.redraw();
      }
    };
    return h("div", { key: "one" },
      h("p", null, h("code", { class: "id" }, id)),
      state.with ? [h("p", { class: "big" }, "It is a token's lease. With it ", state.with === 1 ? "ends " : "end ", h("strong", { "data-with": state.with }, plural(state.with, "other lease")), ":"), preview.draw(state.found)] : null,
      h("p", null, "It becomes invalid at once. Its credential is destroyed right after. This cannot be undone."),
      state.fault ? h("p", { class: "error", role: "alert" }, sentence(state.fault)) : null,
      h("div", { class: "dialog-actions" }, button("Cancel", { click: self.close, key: "cancel" }),
        button(state.with ? `Revoke ${plural(state.with + 1, "lease")}` : "Revoke", { kind: "danger", key: "go", click: go, busy: state.busy,
          reason: state.looking ? "Checking what would end with it …" : "" })));
  }).then(refresh);
}

// force removes leases whose targets refuse the revocation, one after the other.
export function force(ids) {
  const state = { stage: "confirm", form: null, done: 0, failed: [], stopped: false };
  const act = async (self) => {
    state.stage = "going";
    for (const id of ids) {
      if (self.closed || state.stopped) break;
      self.redraw();
      try {
        await call("PUT", `sys/leases/revoke-force/${encode(id)}`, { body: {} });
        state.done++;
      } catch (fault) {
        state.failed.push({ id, fault });
        if (fault.status === 403) break;
      }
    }
    state.stage = "done";
    self.redraw();
  };
  return open(ids.length === 1 ? "Give up on a lease" : `Give up on ${plural(ids.length, "lease")}`, (self) => {
    if (state.stage !== "confirm") return forcing(self, state, ids);
    state.form ??= keep(typed(self, { want: "force", label: "To continue, type this word:", action: `Give up on ${plural(ids.length, "lease")}`, act: () => act(self) }));
    return h("div", { key: "confirm" },
      h("p", null, "The target is asked once more. If it refuses, the lease is forgotten, and its credential ",
        h("strong", null, "stays alive at the target"), " until somebody removes it there by hand."),
      h("ul", { class: "ids" }, ids.slice(0, 5).map((id) => h("li", null, h("code", null, id)))),
      ids.length > 5 ? h("p", { class: "hint" }, `and ${count(ids.length - 5)} more`) : null, state.form);
  }).then(refresh);
}

function forcing(self, state, ids) {
  const finished = state.stage === "done";
  return h("div", { key: "going" },
    h("p", { class: "big", role: "status", "data-done": finished ? true : null }, finished ? `Gave up on ${plural(state.done, "lease")}.` : "Giving up …"),
    meter(state.done + state.failed.length, ids.length, "Given up"),
    state.failed.length ? h("p", { class: "error", role: "alert" }, `${plural(state.failed.length, "lease")} stayed: ${sentence(state.failed[0].fault)}`) : null,
    h("div", { class: "dialog-actions" }, button(finished ? "Close" : "Stop here", { kind: finished ? "primary" : "", click: self.close, key: "close" })));
}
