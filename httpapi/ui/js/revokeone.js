// Revocation of one lease. For that of a token, the dialog first shows what depends on the token and ends too.

import { call } from "./api.js";
import { open } from "./dialogs.js";
import { h } from "./dom.js";
import { plural } from "./format.js";
import { leaseID } from "./leasename.js";
import { refresh } from "./live.js";
import { button, sentence } from "./parts.js";
import * as preview from "./preview.js";
import * as who from "./who.js";

// revokeOne asks whether to revoke a lease of the namespace that the page shows. path is where the token may do that.
export function revokeOne(lease, path) {
  const state = { stage: lease.id.startsWith("auth/") ? "checking" : "confirming", found: null, fault: null };

  const start = async (self) => {
    if (state.stage !== "checking") return;

    // It can be revoked without a preview, too.
    const previewed = await preview.look({ prefix: lease.id }, self).catch(() => ({ found: null }));
    Object.assign(state, { stage: "confirming", found: previewed.found });
    self.redraw();
  };

  const send = async (self) => {
    Object.assign(state, { stage: "revoking", fault: null });
    self.redraw();

    try {
      await call("PUT", path, { body: { lease_id: lease.id }, namespace: self.namespace });
      self.close();
    } catch (fault) {
      Object.assign(state, { stage: "confirming", fault });
      self.redraw();
    }
  };

  return open("Revoke this lease?", (self) => draw(self, lease, state, () => send(self)), { start }).then(refresh);
}

function draw(self, lease, { stage, found, fault }, send) {
  const others = Math.max(0, (found?.leases ?? 0) - 1);
  const dependents = () => [
    preview.subjects(found, self.namespace),
    h("p", { class: "big" }, "It is a token's lease. With it ", others === 1 ? "ends " : "end ",
      h("strong", { "data-with": others }, plural(others, "other lease")), "."),
    preview.details(found),
  ];

  return h("div", { key: "one" },
    h("p", { class: "breaks" }, h("strong", null, who.title(lease)),
      lease.username ? h("code", { class: "sub" }, lease.username) : null, h("span", { class: "sub quiet" }, leaseID(lease.id))),
    others ? dependents() : null,
    h("p", null, "It becomes invalid at once. Its credential is destroyed right after, if its target allows that. ",
      "This cannot be undone."),
    fault ? h("p", { class: "error", role: "alert" }, sentence(fault)) : null,
    h("div", { class: "dialog-actions" },
      button("Cancel", { click: self.close, key: "cancel" }),
      button(others ? `Revoke ${plural(others + 1, "lease")}` : "Revoke", {
        kind: "danger", key: "go", click: send, busy: stage === "revoking",
        reason: stage === "checking" ? "Checking what would end with it …" : "",
      })));
}
