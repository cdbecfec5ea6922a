// Revocation by force: leases whose targets refuse the revocation are forgotten, one after the other.

import { call, encode } from "./api.js";
import { open, typed } from "./dialogs.js";
import { h, keep } from "./dom.js";
import { count, plural } from "./format.js";
import { refresh } from "./live.js";
import { button, meter, sentence } from "./parts.js";

const named = 5; // leases whose IDs the question shows

// giveUp asks whether to drop leases of the namespace that the page shows.
export function giveUp(ids) {
  const state = { stage: "confirming", form: null, dropped: 0, faults: [] };
  const draw = (self) => (state.stage === "confirming" ? confirming(self, state, ids) : dropping(self, state, ids));

  return open(ids.length === 1 ? "Give up on a lease" : `Give up on ${plural(ids.length, "lease")}`, draw).then(refresh);
}

function confirming(self, state, ids) {
  state.form ??= keep(typed(self, {
    want: "force", label: "To continue, type this word:", action: `Give up on ${plural(ids.length, "lease")}`,
    act: () => dropEach(self, state, ids),
  }));

  return h("div", { key: "confirm" },
    h("p", null, "The target is asked once more. If it refuses, the lease is forgotten, and its credential ",
      h("strong", null, "stays alive at the target"), " until somebody removes it there by hand."),
    h("ul", { class: "ids" }, ids.slice(0, named).map((id) => h("li", null, h("code", null, id)))),
    ids.length > named ? h("p", { class: "hint" }, `and ${count(ids.length - named)} more`) : null,
    state.form);
}

// dropEach goes on until the dialog is closed, or the token is refused.
async function dropEach(self, state, ids) {
  state.stage = "dropping";

  for (const id of ids) {
    if (self.closed) return;
    self.redraw();

    try {
      await call("PUT", `sys/leases/revoke-force/${encode(id)}`, { body: {}, namespace: self.namespace });
      state.dropped++;
    } catch (fault) {
      state.faults.push(fault);
      if (fault.status === 403) break;
    }
  }

  state.stage = "done";
  self.redraw();
}

function dropping(self, { stage, dropped, faults }, ids) {
  const isDone = stage === "done";

  return h("div", { key: "going" },
    h("p", { class: "big", role: "status", "data-done": isDone }, isDone ? `Gave up on ${plural(dropped, "lease")}.` : "Giving up …"),
    meter(dropped + faults.length, ids.length, "Given up"),
    faults.length ? h("p", { class: "error", role: "alert" }, `${plural(faults.length, "lease")} stayed: ${sentence(faults[0])}`) : null,
    h("div", { class: "dialog-actions" },
      button(isDone ? "Close" : "Stop here", { kind: isDone ? "primary" : "", click: self.close, key: "close" })));
}
