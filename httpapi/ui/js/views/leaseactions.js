// The buttons of a single lease: renew and revoke.

import { call, encode } from "../api.js";
import { h, keep } from "../dom.js";
import { duration, isDuration } from "../format.js";
import { redraw, refresh } from "../live.js";
import { button, lacks, sentence, toast, why } from "../parts.js";
import { lastGranted } from "../renewal.js";
import { revokeOne } from "../revokeone.js";

// A policy may allow the ID in the body, or in the path. The request has it in the body either way.
const pathsFor = (id, verb) => [`sys/leases/${verb}`, `sys/leases/${verb}/${id}`];

// paths returns those on which the buttons need a permission.
export const paths = (id) => [...pathsFor(id, "renew"), ...pathsFor(id, "revoke")];

// allowed returns the path on which the token may do something, "" if there is none.
const allowed = (may, id, verb) => encode(pathsFor(id, verb).find((path) => may(path, "update")) ?? "");

export function draw(lease, may) {
  const renewPath = allowed(may, lease.id, "renew");
  const revokePath = allowed(may, lease.id, "revoke");
  const cannotRevoke = revokePath ? "" : lacks("sys/leases/revoke", "update");
  const label = lease.status === "active" ? "Revoke …" : "Revoke again …";

  return h("div", { class: "actions-panel" },
    renewForm(lease, renewPath),
    h("div", { class: "divided" },
      button(label, { kind: "danger", key: "revoke", reason: cannotRevoke, click: () => revokeOne(lease, revokePath) }),
      why(cannotRevoke || "Its holder loses it at once; its credential is destroyed right after.")));
}

let form = { id: "", typed: "", busy: false, fault: "" };

// obstacle says why a lease cannot be renewed with what is typed, "" if it can.
function obstacle(lease, path) {
  if (lease.status !== "active") return "Only an active lease can be renewed.";
  if (!lease.renewable) return "This lease is not renewable.";
  if (!path) return lacks("sys/leases/renew", "update");
  return form.typed && !isDuration(form.typed) ? "Write a duration: 600, 30m, 1h30m, 1d." : "";
}

async function renew(lease, path) {
  const sent = form;
  Object.assign(sent, { busy: true, fault: "" });
  redraw();

  try {
    const increment = sent.typed.replace(/\s+/g, "") || lastGranted(lease);
    const { body } = await call("PUT", path, { body: { lease_id: lease.id, increment } });
    toast([`Renewed: it lives ${duration(body.lease_duration)} from now.`, ...(body.warnings ?? [])].join(" "));
  } catch (fault) {
    sent.fault = sentence(fault);
  }

  sent.busy = false;
  refresh();
  redraw();
}

function type(text) {
  Object.assign(form, { typed: text, fault: "" });
  redraw();
}

function renewForm(lease, path) {
  // A field that was drawn anew is empty, so what was typed into an earlier one no longer counts.
  if (form.id !== lease.id || !document.getElementById("increment")) form = { id: lease.id, typed: "", busy: false, fault: "" };

  const reason = obstacle(lease, path);
  const submit = (event) => {
    event.preventDefault();
    if (!reason && !form.busy) renew(lease, path);
  };
  const field = keep(h("input", {
    id: "increment", class: "field mono", key: `increment ${lease.id}`, type: "text", placeholder: "as long as last time",
    autocomplete: "off", spellcheck: "false", "aria-describedby": "renew-said", on: { input: (event) => type(event.target.value) },
  }));

  return h("form", { class: "renew", key: "renew", on: { submit } },
    h("label", { for: "increment" }, "Renew for ", h("span", { class: "quiet" }, "(counted from now)")),
    h("div", { class: "with-button" }, field, button("Renew", { kind: "primary", type: "submit", reason, busy: form.busy, key: "go" })),
    h("div", { class: "presets", role: "group", "aria-label": "Common times" }, presets(lease)),
    h("div", { id: "renew-said" }, form.fault ? h("p", { class: "error", role: "alert" }, form.fault) : null, why(reason)));
}

const commonTimes = [["10m", 600], ["1h", 3600], ["8h", 8 * 3600], ["1d", 24 * 3600]];

// presets offers the common times that would not shorten a lease.
function presets(lease) {
  const choose = (text) => {
    document.getElementById("increment").value = text;
    type(text);
  };

  return commonTimes.filter(([, seconds]) => seconds >= lease.ttl)
    .map(([text]) => h("button", { type: "button", class: "chip", key: text, on: { click: () => choose(text) } }, text));
}
