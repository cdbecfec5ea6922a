// The dialogs of a role in "My access": a new credential, and the commands that take one in a terminal.

import { call, encode } from "../api.js";
import { closeButton, open } from "../dialogs.js";
import { h } from "../dom.js";
import { forShell, now } from "../format.js";
import { refresh } from "../live.js";
import { commandLine, copyable, loading, sentence, when } from "../parts.js";
import { tlsMode } from "../tlsmode.js";

// These fields come first, in the order of a client's form, and have labels for people.
const labels = {
  client_host: "Host", client_port: "Port", client_database: "Database", tls_mode: "TLS mode",
  username: "User", password: "Password", client_url: "URL",
};

// An engine may return anything, so all other fields are masked.
const harmless = new Set(["client_host", "client_port", "client_database", "username", "access_key", "arn", "ttl"]);

const stages = { creating: () => loading("Creating it"), created, failed };

// take leases a credential and shows it. Only the dialog has it, so it is gone when that closes.
export function take(offer) {
  const state = { stage: "creating", offer, secret: null, fault: null, ends: 0, latest: 0 };

  const start = async (self) => {
    try {
      const { body } = await call("GET", encode(offer.path), { once: true, namespace: self.namespace });

      // The offer also knows when the token expires, which nothing renews here. The response says only when that ends at the latest.
      const expiry = now() + 1000 * Math.min(body.lease_duration, body.token_ttl ?? Infinity, offer.ttl ?? Infinity);
      const latest = body.renewable ? now() + 1000 * offer.max_ttl : expiry;
      Object.assign(state, { stage: "created", secret: body, ends: expiry, latest });
    } catch (fault) {
      Object.assign(state, { stage: "failed", fault });
    }
    self.redraw();
  };

  return open(`Your credential for ${offer.path}`, (self) => stages[state.stage](self, state), { start }).then(refresh);
}

function created(self, state) {
  const { offer, secret } = state;

  return h("div", { class: "same", key: "secret" },
    h("p", null, h("strong", null, "It is shown only once."), " ", ends(state)),
    (secret.warnings ?? []).map((text) => h("p", { class: "hint" }, text)),
    fields(secret.data ?? {}, offer.client_url ? tlsMode(offer.client_url) : ""),
    offer.client_url ? h("p", { class: "hint" }, "For one that renews itself, choose Terminal … beside the role.") : null,
    closeButton(self, "primary"));
}

function ends({ ends: expiry, latest }) {
  const at = (ms) => when(ms, { alone: true, coming: true });
  if (latest - expiry < 2000) return ["It ends ", at(expiry), "."];
  return ["It ends ", at(expiry), " unless you renew it under What you hold, and ", at(latest), " at the latest."];
}

function failed(self, { fault }) {
  const isUnknown = [0, 504].includes(fault.status);

  return h("div", { key: "failed" },
    h("p", { class: "error", role: "alert" }, sentence(fault)),
    isUnknown ? h("p", null, "If a credential was created all the same, it appears among your leases: revoke it there.") : null,
    closeButton(self, "primary"));
}

// fields shows the data of a credential, with the TLS mode of its URL if it has one.
function fields(data, mode) {
  const values = mode ? { ...data, tls_mode: mode } : data;
  const names = [...new Set([...Object.keys(labels), ...Object.keys(values)])].filter((name) => (values[name] ?? "") !== "");

  return h("div", { class: "secret-fields" }, names.map((name) => {
    const text = typeof values[name] === "string" ? values[name] : JSON.stringify(values[name]);
    const isPlain = harmless.has(name) || (mode && name === "tls_mode");
    return copyable(Object.hasOwn(labels, name) ? labels[name] : name, text, { masked: !isPlain });
  }));
}

// connectLine names no address. The login in the terminal has needed one, which may be that of all nodes and not only of this one.
const connectLine = (offer, flag = "") => commandLine("connect", flag, forShell(offer.path));

// commands shows how to use a role from a terminal. kind is the name of its database.
export function commands(offer, kind) {
  return open(`${offer.path} in a terminal`, (self) => h("div", { class: "same" },
    h("p", null, "Each of these takes a user, renews it while it runs, and drops it at the end."),
    copyable("A session", connectLine(offer)),
    copyable("A password for a graphical client", connectLine(offer, "-print")),
    kind === "PostgreSQL" ? copyable("Another tool", `${connectLine(offer, "-exec")} -- pg_dump --schema-only`) : null,
    closeButton(self, "primary")));
}
