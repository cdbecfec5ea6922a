// Revocation of many leases, which cannot be undone. The dialog shows what would end, asks for a confirmation to type, and then shows the
// progress and the result. All its requests go to its own namespace.

import { call, capabilities, data, dataAndWarning, encode, Failure, warningOf } from "./api.js";
import { closeButton, open, typed } from "./dialogs.js";
import { h, keep } from "./dom.js";
import { count, plural } from "./format.js";
import { refresh } from "./live.js";
import { note } from "./notes.js";
import { button, lacks, loading, meter, sentence } from "./parts.js";
import * as preview from "./preview.js";
import { note as noteProgress, pause, progress, rights } from "./progress.js";
import { href } from "./routes.js";

export const searchPath = "sys/leases/revoke-search"; // takes at_most, and does the same with a prefix as revoke-prefix

const poll = 500; // ms between requests for a job's state
const counted = 2 ** 19; // leases that the server counts to keep to at_most

// A selection is what a dialog revokes:
//
//   title, where, shown   its words: the leases are "below" or "with" what is shown
//   label, want           what has to be typed
//   criteria              those of the preview
//   count(self)           returns {found: {total, more, orphans}, warning}, for a token without previews
//   send(body, self)      begins the revocation. body has the criteria, with include_orphans and at_most where they apply
//   afterwards            a sentence for the result, about what was not covered

// prefix revokes all leases below a prefix, in the namespace that the page shows.
export function prefix(path) {
  const plain = path.replace(/\/$/, "");
  const send = (body, { namespace }) => {
    if (body.at_most) return call("PUT", searchPath, { body, namespace });
    return call("PUT", `sys/leases/revoke-prefix/${encode(plain)}`, { body: {}, namespace });
  };

  return begin({
    title: "Revoke a prefix", where: "below", shown: `${plain}/`,
    label: "To continue, type the prefix:", want: `${plain}/`,
    criteria: { prefix: plain },
    count: ({ namespace }) => dataAndWarning("GET", "sys/leases/stats", { query: { prefix: `${plain}/`, limit: 1 }, namespace }),
    send,
  });
}

// found revokes all leases that a search finds in a namespace. known is {total, more, orphans}: how many leases are known to meet its
// criteria there, and how many more depend on the holder's orphan tokens.
export function found(criteria, { namespace, known, afterwards }) {
  const shown = Object.entries(criteria).map(([name, value]) => `${name}=${value}`).join(" ");

  return begin({
    title: "Revoke what was found", where: "with", shown,
    label: "To continue, type this word:", want: "revoke",
    criteria,
    count: async () => ({ found: known }),
    send: (body, self) => call("PUT", searchPath, { body, namespace: self.namespace }),
    afterwards,
  }, namespace);
}

// The stages of the dialog, with what each shows.
const stages = { checking: () => loading("Checking what would end"), nothing, confirming, revoking, done, failed };

function begin(selection, namespace) {
  const state = {
    selection,
    stage: "checking",
    ahead: null, // the result of lookAhead
    withOrphans: false, // the user's choice
    form: null,
    retry: null, // after a refused attempt: {notice, shownBefore}
    fault: null,
    jobID: "",
    job: null,
    pauseLack: null, // the result of rights
    pauseFault: null,
    warning: "",
  };

  const draw = (self) => stages[state.stage](self, state);
  return open(selection.title, draw, { namespace, start: (self) => check(self, state) }).then(refresh);
}

function enter(self, state, stage, changes = {}) {
  Object.assign(state, changes, { stage });
  self.redraw();
}

const criteriaOf = ({ selection, withOrphans }) => ({ ...selection.criteria, include_orphans: withOrphans || undefined });

async function check(self, state, retry = null) {
  enter(self, state, "checking", { ahead: null, form: null, retry });

  try {
    const ahead = await lookAhead(self, state, retry ?? {});
    enter(self, state, ahead.total ? "confirming" : "nothing", { ahead });
  } catch (fault) {
    enter(self, state, "failed", { fault });
  }
}

// lookAhead returns what a revocation would end: {total, more, orphans, stats, found, most, reason, warning}. It may end at most so many;
// with most 0 there is no such limit, and reason says why.
async function lookAhead(self, state, { shownBefore }) {
  const [previewed, counts, may] = await Promise.all([
    preview.look(criteriaOf(state), self), state.selection.count(self), capabilities([searchPath], self.signal, self.namespace),
  ]);

  const stats = counts.found;
  const warning = previewed.warning || (stats?.total ? "" : counts.warning);
  if (!previewed.found) {
    const orphans = stats?.orphans ?? 0;
    const total = (stats?.total ?? 0) + (state.withOrphans ? orphans : 0);
    return { total, more: stats?.more, orphans, stats, found: null, most: 0, reason: previewed.reason, warning };
  }

  // Where leases are issued all the time, the number that is shown is outdated at once. So a second attempt has room for some more.
  const { leases: total, orphan_leases: orphans = 0 } = previewed.found;
  const most = total + (shownBefore ? Math.max(10, 2 * (total - shownBefore)) : 0);

  const reason = whyNoLimit(most, may);
  return { total, more: false, orphans, stats, found: previewed.found, most: reason ? 0 : most, reason, warning };
}

function whyNoLimit(most, may) {
  if (!may(searchPath, "update", "sudo")) return lacks(searchPath, "update", "sudo");
  return most > counted ? "There are too many to limit their number." : "";
}

const selected = ({ where, shown }) => [`${where} `, h("code", null, shown)];

function confirming(self, state) {
  const { selection, ahead, retry } = state;
  state.form ??= keep(typed(self, {
    want: selection.want, label: selection.label, slash: true, value: retry ? selection.want : "",
    action: actionOf(ahead), act: () => send(self, state),
  }));

  const number = `${ahead.more ? "At least " : ""}${plural(ahead.total, "lease")}`;
  const limit = ahead.most
    ? `If there are more than ${count(ahead.most)} by then, none is revoked.`
    : `Leases that are issued until then end too. ${ahead.reason}`;

  const effect = ahead.total === 1 && !ahead.more
    ? "It becomes invalid at once. Its credential is"
    : "They become invalid at once. Their credentials are";

  return h("div", { key: "confirm" },
    retry ? h("p", { class: "error", role: "alert" }, retry.notice) : null,
    ahead.found ? preview.subjects(ahead.found, self.namespace) : null,
    h("p", { class: "total breaks" }, h("strong", { "data-count": ahead.total }, number), " ", selected(selection)),
    ahead.found ? preview.details(ahead.found) : byStatus(ahead.stats),
    h("p", null, `${effect} destroyed right after, in the background. This cannot be undone.`),
    h("p", { class: "hint", "data-most": ahead.most }, limit),
    orphanChoice(self, state),
    state.form);
}

// orphanChoice shows the holder's orphan tokens apart. Services live on them, so they end only if the user says so.
function orphanChoice(self, state) {
  const { found, orphans } = state.ahead;
  if (!orphans && !state.withOrphans) return null;

  // Other leases would end then, so the preview and the confirmation begin anew.
  const change = (event) => {
    state.withOrphans = event.target.checked;
    check(self, state);
  };
  const fate = state.withOrphans ? "end too, and are counted above." : "stay valid. Services may depend on them.";

  return h("section", { class: "orphans", key: "orphans", "aria-label": "Orphan tokens" },
    h("p", null, `The holder's orphan tokens ${fate}`),
    found ? preview.orphans(found) : null,
    h("label", null, h("input", { type: "checkbox", checked: state.withOrphans, on: { change } }),
      ` End these too: ${plural(orphans, "lease")}`));
}

function actionOf({ total, more, most }) {
  if (more) return "Revoke them all";
  return most > total ? `Revoke up to ${plural(most, "lease")}` : `Revoke ${plural(total, "lease")}`;
}

function byStatus(stats) {
  if (stats?.active === undefined) return null;

  const fact = (name, n) => h("div", null, h("dt", null, name), h("dd", { class: "num" }, count(n)));
  return h("dl", { class: "facts inline" },
    fact("active", stats.active), fact("being revoked", stats.revoking), fact("irrevocable", stats.irrevocable));
}

// linkOut leaves the dialog for a view of its namespace.
const linkOut = (self, view, text, attributes = {}) =>
  h("a", { ...attributes, href: href(view, "", {}, self.namespace), on: { click: self.close } }, text);

// nothing is shown if no living lease would end.
function nothing(self, state) {
  const { selection, ahead } = state;
  const verdict = ahead.orphans ? ", except those of orphan tokens." : ": nothing is left to revoke here.";
  const { revoking: waiting = 0, irrevocable = 0 } = ahead.stats ?? {};
  const undestroyed = ahead.found?.undestroyed ?? waiting + irrevocable;
  const earlier = h("p", { class: "hint" }, `${plural(undestroyed, "lease")} ended earlier, with credentials still to be destroyed. `,
    irrevocable ? linkOut(self, "irrevocable", "See what is irrevocable") : null);

  return h("div", { key: "nothing" },
    h("p", null, "There are no leases ", selected(selection), ` in this namespace${verdict}`),
    ahead.orphans ? orphanChoice(self, state) : note(ahead.warning),
    undestroyed ? earlier : null,
    closeButton(self));
}

async function send(self, state) {
  if (self.closed || state.stage !== "confirming") return;
  enter(self, state, "revoking");

  let answer;
  try {
    answer = await state.selection.send({ ...criteriaOf(state), at_most: state.ahead.most || undefined }, self);
  } catch (fault) {
    refused(self, state, fault);
    return;
  }

  state.jobID = answer.headers.get("X-Leasehold-Job") ?? "";
  state.warning = warningOf(answer);
  try {
    if (state.jobID) await follow(self, state);
    enter(self, state, "done");
  } catch (fault) {
    enter(self, state, "done", { fault });
  }
}

// refused asks again if the revocation was only refused because of its limit.
function refused(self, state, fault) {
  const { most, total } = state.ahead;

  if (most && fault.status === 409) {
    check(self, state, { notice: "There are now more leases than were shown, so nothing was revoked.", shownBefore: total });
  } else {
    enter(self, state, "failed", { fault });
  }
}

// follow requests a job's state until it is done or the dialog is closed.
async function follow(self, state) {
  while (!self.closed) {
    try {
      state.job = await data("GET", `sys/leases/jobs/${state.jobID}`, { namespace: self.namespace });
      state.fault = null;
      noteProgress(state.job);
      if (state.job.state === "finished") return;
      state.pauseLack ??= await rights([state.job], self).catch(() => null);
    } catch (fault) {
      if (!(fault instanceof Failure) || !fault.away) throw fault;
      state.fault = fault; // for example during a change of leaders: the job continues
    }

    self.redraw();
    await new Promise((wake) => setTimeout(wake, poll));
  }
}

function revoking(self, state) {
  const { selection, job, jobID } = state;
  const pauseButton = () => pause(job, {
    namespace: self.namespace,
    reason: state.pauseLack(job),
    changed: (next) => enter(self, state, state.stage, { job: next, pauseFault: null }),
    failed: (pauseFault) => enter(self, state, state.stage, { pauseFault }),
  });

  return h("div", { key: "going" },
    h("p", null, "Revoking ", h("code", null, selection.shown), jobID ? [" as job ", h("code", null, jobID)] : null),
    job ? progress(job) : meter(0, state.ahead.total, "Revoked"),
    h("p", { class: "hint", role: "status" }, outlook(state)),
    state.pauseFault ? h("p", { class: "error", role: "alert" }, sentence(state.pauseFault)) : null,
    h("div", { class: "dialog-actions" },
      job && state.pauseLack ? pauseButton() : null,
      jobID ? linkOut(self, "jobs", "See all jobs", { class: "button", key: "jobs" }) : null,
      button("Close", { click: self.close, key: "close" })));
}

function outlook({ fault, job, jobID }) {
  if (!jobID) return "Waiting for the cluster …";
  if (fault) return `${sentence(fault)} The job continues.`;
  if (job?.paused) return "Paused: nothing more is destroyed until the job is resumed. The leases are invalid either way.";
  if (job?.failed) return "Some credentials could not be destroyed yet, and may still work at their target. The job keeps trying.";
  return "The leases are already invalid. You may close this: the job continues in the background.";
}

function done(self, state) {
  const { selection, job } = state;
  const retried = h("p", null, "They are retried with increasing delays. ", linkOut(self, "irrevocable", "See what is irrevocable"));

  return h("div", { key: "done" },
    result(state),
    note(state.warning),
    job ? progress(job) : null,
    job?.failed ? retried : null,
    selection.afterwards ? h("p", { class: "breaks", "data-afterwards": true }, selection.afterwards) : null,
    closeButton(self, "primary"));
}

function result({ selection, job, fault, ahead, withOrphans }) {
  if (job?.failed) return h("p", { class: "big" }, `${plural(job.failed, "lease")} could not be destroyed at the target yet.`);

  const spared = ahead.orphans && !withOrphans ? ", except those of orphan tokens" : "";
  const text = fault
    ? ["The leases ", selected(selection), " are invalid. The job's progress is unavailable: ", sentence(fault)]
    : ["All leases ", selected(selection), ` are revoked in this namespace${spared}.`];
  return h("p", { class: "big", role: "status", "data-done": true }, text);
}

function failed(self, { ahead, fault }) {
  const wasSentInVain = ahead && [0, 504].includes(fault.status);

  return h("div", { key: "failed" },
    h("p", { class: "big" }, wasSentInVain ? "Whether anything was revoked is not known." : "Nothing was revoked."),
    h("p", { role: "alert" }, sentence(fault)),
    closeButton(self));
}
