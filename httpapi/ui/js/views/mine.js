// The page for people without an operator's rights: the credentials that they may take, and the leases of this sign-in. Only a
// button issues anything.

import { call, data, encode } from "../api.js";
import { open } from "../dialogs.js";
import { h } from "../dom.js";
import { duration, forShell, parseTime } from "../format.js";
import { body, button, commandLine, copyable, empty, head, loading, panel, sentence, toast, when } from "../parts.js";
import { refresh } from "../live.js";
import * as revoke from "../revoke.js";

const most = 200; // leases that are shown
const firstFields = ["username", "password"];

export const title = () => "My access";

export const needs = () => ["sys/leases/renew", "sys/leases/revoke"];

export async function load(place, signal) {
  const [offers, own] = await Promise.all([
    data("GET", "sys/internal/ui/credentials", { signal }),
    data("GET", "sys/leases/own", { query: { limit: most }, accept: [403], signal }),
  ]);
  return { offers, own };
}

export const draw = (view) => [
  head("My access", "Credentials that you may take, and those that you hold."),
  body(view, content, { needs: "A policy of this token denies it the list of its own credentials." }),
];

function content({ offers, own, may }) {
  return h("div", { class: "stack", key: "mine" }, panel("Credentials", credentials(offers)), panel("Leases of this sign-in", leases(own, may)));
}

function credentials({ credentials: list, more }) {
  if (!list.length) return empty("None for you here", "Your policies let you take no credential in this namespace. Ask an operator for access.");
  return [
    h("ul", { class: "offers" }, list.map(offer)),
    more ? h("p", { class: "hint" }, "There are more than can be shown here.") : null,
  ];
}

function offer(o) {
  return h("li", { key: o.path, "data-offer": o.path },
    h("div", { class: "offer-head" },
      h("div", null, h("strong", { class: "mono breaks" }, o.path),
        h("span", { class: "sub quiet breaks" }, o.description ? `${o.description}. ` : "", `Lasts ${duration(o.max_ttl)} at most.`)),
      button("Take a credential", { key: "take", click: () => take(o.path) })),
    o.client_url ? copyable("In a terminal", connectLine(o.path)) : null);
}

// connectLine names no address. The login in the terminal has needed one, which may be that of all nodes and not only of this one.
function connectLine(path) {
  return commandLine("connect", forShell(path));
}

// take leases a credential and shows it. Only the dialog has it, so it is gone when that closes.
function take(path) {
  const state = { asked: null, secret: null, fault: null };
  return open("Your credential", (self) => {
    state.asked ??= call("GET", encode(path), { once: true })
      .then((answer) => (state.secret = answer.body), (fault) => (state.fault = fault))
      .finally(self.redraw);
    const close = h("div", { class: "dialog-actions" }, button("Close", { kind: "primary", click: self.close, key: "close" }));

    if (state.fault) {
      const unknown = [0, 504].includes(state.fault.status);
      return h("div", { key: "failed" }, h("p", { class: "error", role: "alert" }, sentence(state.fault)),
        unknown ? h("p", null, "If a credential was created all the same, it appears among your leases: revoke it there.") : null, close);
    }
    if (!state.secret) return loading("Creating it");
    return h("div", { class: "same", key: "secret" },
      h("p", null, h("strong", null, "It is shown only once."), ` It ends in ${duration(lifeOf(state.secret))}, or with your sign-in.`),
      (state.secret.warnings ?? []).map((text) => h("p", { class: "hint" }, text)),
      fields(state.secret.data ?? {}), close);
  }).then(refresh);
}

// lifeOf returns the seconds that a lease has left. A response has token_ttl only if the token ends first.
const lifeOf = (answer) => Math.min(answer.lease_duration, answer.token_ttl ?? Infinity);

function fields(values) {
  const names = [...new Set([...firstFields, ...Object.keys(values)])].filter((name) => (values[name] ?? "") !== "");
  return names.map((name) => copyable(name, typeof values[name] === "string" ? values[name] : JSON.stringify(values[name])));
}

function leases({ leases: list, next }, may) {
  if (!list) return empty("No permission", "A policy of this token denies it the list of its own leases.");
  const note = h("p", { class: "hint" }, "A login in a terminal has its own: ", h("code", null, commandLine("lease list", "-own")),
    ". Logging out here ends none of them.");
  if (!list.length) return [empty("No leases", "A credential that you take appears here."), note];
  return [
    h("ul", { class: "offers" }, list.map((l) => lease(l, may))),
    next ? h("p", { class: "hint" }, `Only the first ${most} are shown.`) : null, note,
  ];
}

function lease(l, may) {
  // A policy may allow the ID in the body, or in the path.
  const pathFor = (verb) => (may(`sys/leases/${verb}`, "update") ? `sys/leases/${verb}` : `sys/leases/${verb}/${encode(l.id)}`);
  return h("li", { key: l.id, "data-lease": l.id },
    h("div", { class: "offer-head" },
      h("div", null, h("span", { class: "mono breaks" }, l.id),
        h("span", { class: "sub quiet" }, "Ends ", when(parseTime(l.expire_time), { alone: true, coming: true }))),
      h("div", { class: "actions" },
        button("Renew", { key: "renew", reason: l.renewable ? "" : "This lease is not renewable.", click: () => renew(l.id, pathFor("renew")) }),
        button("Revoke …", { key: "revoke", kind: "danger", click: () => revoke.lease(l.id, pathFor("revoke")) }))));
}

async function renew(id, path) {
  try {
    // The lease ends with the token, which nothing else renews here. The lease's response says if that limits it.
    await call("POST", "auth/token/renew-self", { body: {}, accept: [400, 403] });
    const { body: renewed } = await call("PUT", path, { body: { lease_id: id } });
    toast([`Renewed: it lives ${duration(lifeOf(renewed))} from now.`, ...(renewed.warnings ?? [])].join(" "));
  } catch (fault) {
    toast(sentence(fault), true);
  }
  refresh();
}
