// Components that all views use.

import { h, keep, show } from "./dom.js";
import { count, duration, forShell, now, parseTime, relative } from "./format.js";
import { current, Failure } from "./api.js";
import { refresh } from "./live.js";

// The browser caches logo as long as this version is served.
export const logo = new URL("../icon.svg", import.meta.url);

// icon draws one of the page's icons. Beside a text it is hidden from screen readers.
const icons = {
  overview: "M2.5 9.5h4v4h-4zM2.5 2.5h4v4h-4zM9.5 2.5h4v4h-4zM9.5 9.5h4v4h-4z",
  leases: "M2.5 3.5h11M5.5 8h8M5.5 12.5h8M2.5 3.5v9M2.5 8h1M2.5 12.5h1",
  irrevocable: "M8 2.2 14.2 13.5H1.8zM8 6.3v3.4M8 11.4v.3",
  jobs: "M8 1.8a6.2 6.2 0 1 0 6.2 6.2M8 4.6V8l2.4 1.6M11 2.6l2.8 2",
  cluster: "M8 2.2a1.8 1.8 0 1 0 0 3.6 1.8 1.8 0 0 0 0-3.6M3.4 10.2a1.8 1.8 0 1 0 0 3.6 1.8 1.8 0 0 0 0-3.6M12.6 10.2a1.8 1.8 0 1 0 0 3.6 1.8 1.8 0 0 0 0-3.6M7.1 5.5l-2.8 5M8.9 5.5l2.8 5M5.2 12h5.6",
  engines: "M8 2.2c2.9 0 5.2.9 5.2 2S10.9 6.2 8 6.2s-5.2-.9-5.2-2 2.3-2 5.2-2M2.8 4.2v7.6c0 1.1 2.3 2 5.2 2s5.2-.9 5.2-2V4.2M2.8 8c0 1.1 2.3 2 5.2 2s5.2-.9 5.2-2",
  quotas: "M2 12.2a6.2 6.2 0 1 1 12 0M8 10.6l3-4.2M8 9.9a.9.9 0 1 0 0 1.8.9.9 0 0 0 0-1.8",
  locks: "M3.2 7.2h9.6v6.6H3.2zM5.2 7.2V5a2.8 2.8 0 0 1 5.6 0v2.2M8 9.8v1.4",
  rotations: "M2.6 7a5.5 5.5 0 0 1 10-2.1M13 2v3.2H9.8M13.4 9a5.5 5.5 0 0 1-10 2.1M3 14v-3.2h3.2",
  mine: "M8 2.2a2.7 2.7 0 1 0 0 5.4 2.7 2.7 0 0 0 0-5.4M2.8 13.8c0-2.4 2.3-3.9 5.2-3.9s5.2 1.5 5.2 3.9",
  folder: "M1.8 4.2c0-.7.4-1.1 1.1-1.1h3l1.5 1.7h5.7c.7 0 1.1.4 1.1 1.1v6c0 .7-.4 1.1-1.1 1.1H2.9c-.7 0-1.1-.4-1.1-1.1z",
  lease: "M4 2.2h8v11.6l-4-2.4-4 2.4z",
  active: "M3 8.4l3.2 3.1L13 4.8",
  pending: "M8 3.2a4.8 4.8 0 1 0 0 9.6 4.8 4.8 0 0 0 0-9.6",
  revoking: "M13 8a5 5 0 1 1-1.7-3.8M13 2.2v2.6h-2.6",
  dead: "M4 4l8 8M12 4l-8 8",
  copy: "M5.5 5.5h7v8h-7zM3.5 10.5v-8h7",
  back: "M9.8 3.4 5.2 8l4.6 4.6",
  next: "M6.2 3.4 10.8 8l-4.6 4.6",
  system: "M2.2 3h11.6v7.6H2.2zM5.6 13.4h4.8M8 10.6v2.8",
  light: "M8 5.2a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 0 0 0-5.6M8 1.6v1.2M8 13.2v1.2M1.6 8h1.2M13.2 8h1.2M3.5 3.5l.8.8M11.7 11.7l.8.8M12.5 3.5l-.8.8M4.3 11.7l-.8.8",
  dark: "M13.4 9.6A5.6 5.6 0 0 1 6.4 2.6a5.6 5.6 0 1 0 7 7z",
  leave: "M6.5 2.5h-4v11h4M6 8h7.5M10.8 5.3 13.5 8l-2.7 2.7",
};

export const icon = (name) =>
  h("svg", { class: "icon", viewBox: "0 0 16 16", width: 16, height: 16, "aria-hidden": "true", focusable: "false" }, h("path", { d: icons[name] }));

// when shows a relative time, and the exact one on hover or focus. It is focusable only if no element around it is. A
// coming event is never shown as past, but as "now", even if the data is old.
export function when(ms, { alone = false, none = "never", coming = false } = {}) {
  if (ms === null || ms === undefined) return h("span", { class: "quiet" }, none);
  return h("time", {
    class: "when", datetime: new Date(ms).toISOString(), "data-at": ms, "data-coming": coming, tabindex: alone ? 0 : null,
  }, away(ms, coming));
}

const away = (ms, coming) => relative(coming ? Math.max(ms, now()) : ms);

// endOf shows when a lease of a list ends. One that was revoked has ended before its expiry.
export function endOf(lease) {
  // Only a record of the history has a time.
  if (lease.time) return when(parseTime(lease.end_time ?? lease.time));

  const ms = parseTime(lease.expire_time);
  const endedEarly = ["revoking", "irrevocable"].includes(lease.status) && (ms === null || ms > now());
  return endedEarly ? h("span", { class: "quiet" }, "ended") : [when(ms, { coming: lease.status === "active" }), earlierEnd(lease)];
}

// earlierEnd goes beside the expiry of a lease that will not reach it.
export function earlierEnd(lease) {
  const latest = parseTime(lease.max_expire_time);
  const expiry = parseTime(lease.expire_time);
  const isEarlier = latest !== null && latest < expiry && relative(latest) !== relative(expiry);
  return isEarlier ? h("span", { class: "sub" }, "its token: ", when(latest, { coming: true })) : null;
}

const limits = {
  role: "its role's limit, as of the last renewal", mount: "its mount's limit", explicit_max_ttl: "its explicit maximum",
  token: "its token's limit", not_renewable: "it is not renewable",
};

// limitOf says what decides how long a lease can be renewed.
export const limitOf = (lease) => limits[lease.limited_by] ?? lease.limited_by;

// downFor completes "The target …" for a mount's target_down. Such a target may well respond, but only with errors.
export const downFor = (down) => ["has been down for ", elapsed(parseTime(down.since))];

// elapsed is like when, but shows the time that has passed as a duration: "17s".
function elapsed(ms) {
  if (ms === null) return "an unknown time";
  return h("time", { class: "when", datetime: new Date(ms).toISOString(), "data-at": ms, "data-elapsed": true, tabindex: 0 }, age(ms));
}

const age = (ms) => duration((now() - ms) / 1000);

// tick updates all relative times.
export function tick() {
  for (const el of document.querySelectorAll("time[data-at]")) {
    const ms = Number(el.dataset.at);
    const text = "elapsed" in el.dataset ? age(ms) : away(ms, "coming" in el.dataset);
    if (el.textContent !== text) el.textContent = text;
  }
}

const statuses = {
  active: ["active", "active"],
  pending: ["pending", "quiet"],
  revoking: ["revoking", "warn"],
  irrevocable: ["irrevocable", "bad"],
  "possibly existing": ["irrevocable", "bad"],
};

// badge shows a lease's status by shape, text and colour.
export function badge(status) {
  const [picture, tone] = statuses[status] ?? ["pending", "quiet"];
  return h("span", { class: `badge ${tone}` }, icon(picture), status);
}

export const head = (title, lead, ...actions) =>
  h("header", { class: "head" }, h("div", { class: "head-text" }, h("h1", { id: "title", tabindex: -1 }, title), lead ? h("p", { class: "lead" }, lead) : null),
    actions.some(Boolean) ? h("div", { class: "actions" }, actions) : null);

export const panel = (title, ...body) => linked(title, null, ...body);

// linked is a panel with a link to more of the same beside its title.
export const linked = (title, link, ...body) => {
  const id = `panel-${String(title).toLowerCase().replace(/[^a-z0-9]+/g, "-")}`;
  return h("section", { class: "panel", "aria-labelledby": id, key: id }, link ? h("div", { class: "panel-head" }, h("h2", { id }, title), link) : h("h2", { id }, title), body);
};

// button performs an action. With a reason it is disabled and gives the reason as text, to screen readers and on hover.
export function button(label, { kind = "", reason = "", click, type = "button", busy = false, picture = null, key } = {}) {
  return h("button", {
    type, class: `button ${kind}`, "aria-disabled": reason || busy ? "true" : null, "data-tip": reason || null, "aria-busy": busy ? "true" : null, key,
    "aria-description": reason || null,
    on: { click: (event) => (reason || busy ? event.preventDefault() : click?.(event)) },
  }, picture ? icon(picture) : null, label);
}

// why shows the reasons of disabled buttons as text, each one once.
export function why(...reasons) {
  const said = [...new Set(reasons.filter(Boolean))];
  return said.length ? h("p", { class: "hint" }, said.join(" ")) : null;
}

// lacks names the permission that a token would need.
export const lacks = (path, ...needs) => `This token lacks ${needs.join(" and ")} on ${path}.`;

// copyable is a line with a button that copies it completely. A masked text is in the page only while its reader asks to see it.
export function copyable(label, text, { masked = false } = {}) {
  const code = h("code");
  const said = h("span", { class: "copied", role: "status" });
  const toggle = h("button", { type: "button", class: "button small", on: { click: () => reveal(!revealed) } });

  let revealed;
  const reveal = (wanted) => {
    revealed = wanted;
    show(code, revealed ? text : "••••••••••••");
    toggle.textContent = revealed ? "Hide" : "Show";
    toggle.setAttribute("aria-label", `${toggle.textContent} ${label}`);
  };
  reveal(!masked);

  const press = async () => {
    try {
      await navigator.clipboard.writeText(text);
      said.textContent = "Copied";
    } catch {
      reveal(true);
      getSelection().selectAllChildren(code);
      said.textContent = "Selected: press Ctrl+C";
    }
    setTimeout(() => (said.textContent = ""), 2500);
  };

  return keep(h("div", { class: "copyable", key: `${label} ${text}` },
    h("div", { class: "copyable-head" }, h("span", null, label), said, masked ? toggle : null,
      h("button", { type: "button", class: "button small", "aria-label": `Copy for ${label}`, on: { click: press } }, icon("copy"), "Copy")),
    h("pre", { tabindex: 0 }, code)));
}

// loading reserves the space of the coming data, so that the layout does not move.
export const loading = (what = "Loading") =>
  h("div", { class: "state loading", role: "status", key: "loading" }, h("span", { class: "pulse", "aria-hidden": "true" }), `${what} …`);

export const empty = (title, text, ...more) =>
  h("div", { class: "state", key: "empty" }, h("p", { class: "state-title" }, title), text ? h("p", null, text) : null, more);

// commandLine returns a command for the namespace that the page shows. Without the flag, it would act on another mount of the same name.
export function commandLine(name, ...args) {
  const namespace = current()?.namespace;
  const flag = namespace ? `-namespace=${forShell(namespace)}` : "";
  return ["leasehold", name, flag, ...args].filter(Boolean).join(" ");
}

// trouble is shown instead of data after a failed request.
export function trouble(fault, needs = "") {
  if (fault.status === 403) {
    return h("div", { class: "state denied", key: "denied" },
      h("p", { class: "state-title" }, "No permission"),
      h("p", null, needs || "This token may not read what is shown here."),
      fault.texts?.[1] ? h("p", { class: "quiet" }, `The server says: ${fault.texts[1]}`) : null);
  }
  return h("div", { class: "state failed", role: "alert", key: "failed" },
    h("p", { class: "state-title" }, fault.status === 404 ? "Not found" : fault.away ? "Temporarily unavailable" : "This did not work"),
    h("p", null, sentence(fault)),
    button("Try again", { click: refresh }));
}

// sentence describes a failure in words.
export function sentence(fault) {
  if (!(fault instanceof Failure)) return "The web UI failed: reload it. The browser's console shows the error.";
  const text = fault.message;
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? "" : ".");
}

// body shows a view's data, or its state if there is none. Old data remains while requests fail.
export function body(view, draw, { needs } = {}) {
  if (view.fault && (view.data === null || !view.fault.away)) return trouble(view.fault, needs);
  if (view.data === null) return loading();
  return draw(view.data);
}

// meter shows a proportion, with the numbers as text beside it. tone is "warn" or "bad".
export function meter(done, total, label, tone = "") {
  const share = total > 0 ? Math.min(1, done / total) : 1;
  return h("div", { class: `meter ${tone}`, role: "progressbar", "aria-label": label, "aria-valuemin": 0, "aria-valuemax": total, "aria-valuenow": done,
    "aria-valuetext": `${count(done)} of ${count(total)}` }, h("div", { class: "meter-fill", style: { width: `${(share * 100).toFixed(1)}%` } }));
}

// toast shows the result of an action for a while.
export function toast(text, bad = false) {
  const el = h("div", { class: `toast ${bad ? "bad" : ""}`, role: bad ? "alert" : null }, text);
  const box = document.getElementById("toasts");
  box.append(el);
  setTimeout(() => el.remove(), bad ? 9000 : 5000);
}
