// Modal dialogs. Escape closes them, and the focus returns to where it was.

import { h, keep, show, unique } from "./dom.js";
import { button, sentence } from "./parts.js";
import { refresh } from "./live.js";

// open shows a dialog. draw returns its content and gets {redraw, close}. The promise resolves when the dialog closes.
export function open(title, draw) {
  const id = unique("dialog");
  const box = h("div", { class: "dialog-body" });
  const dialog = h("dialog", { class: "dialog", tabindex: -1, "aria-labelledby": id }, h("h2", { id }, title), box);
  const before = document.activeElement;
  return new Promise((resolve) => {
    const self = {
      closed: false,
      redraw: () => {
        if (self.closed) return;
        show(box, draw(self));
        if (!dialog.open) return;
        const first = box.querySelector("[data-first]:not([data-had])");
        if (first) first.dataset.had = "";
        if (first) first.focus();
        else if (!dialog.contains(document.activeElement)) dialog.focus(); // the focused element was removed
      },
      close: () => dialog.close(),
    };
    dialog.addEventListener("close", () => {
      self.closed = true;
      dialog.remove();
      if (before?.isConnected) before.focus();
      else document.querySelector("h1")?.focus();
      resolve();
    });
    document.body.append(dialog);
    dialog.showModal();
    self.redraw();
    if (!dialog.contains(document.activeElement)) dialog.focus();
  });
}

// typed is a field that must contain an exact text before its button is enabled. With slash, the one at the end may be left out.
// value is what it contains at first.
export function typed(self, { want, label, action, kind = "danger", act, note = "", ready = true, slash = false, value = "" }) {
  const id = unique("typed");
  const state = { value, input: null };
  const field = h("input", {
    id, class: "field mono", type: "text", autocomplete: "off", autocapitalize: "off", spellcheck: "false", "data-first": true, key: "typed", value,
    on: {
      input: (event) => {
        state.value = event.target.value;
        paint();
      },
    },
  });
  const right = () => ready && (state.value === want || slash && state.value.trim().replace(/\/*$/, "/") === want);
  const go = () => right() && act();
  const done = h("div", { class: "dialog-actions" });
  const paint = () => show(done,
    h("button", { type: "button", class: "button", key: "cancel", on: { click: self.close } }, "Cancel"),
    button(action, { kind, key: "go", click: go, reason: right() ? "" : `Type ${want} first.` }));
  paint();
  return h("form", { class: "typed", on: { submit: (event) => (event.preventDefault(), go()) } },
    h("label", { for: id }, label), h("p", { class: "to-type" }, h("code", null, want)), field, note ? h("p", { class: "hint" }, note) : null, done);
}

// ask shows fields and sends their values: {name, label, hint, value, placeholder, most, mono, check}. check returns what is
// wrong with a value, "" if nothing is. The dialog closes after a success, and shows the error after a failure. kind is that
// of its button: "danger" for what cannot be undone.
export function ask(title, { text, fields, action, kind = "primary", send }) {
  const state = { busy: false, fault: "", values: Object.fromEntries(fields.map((f) => [f.name, f.value ?? ""])) };
  const inputs = fields.map((f, i) => ({ ...f, id: unique("ask"), first: i === 0 }));
  const wrong = () => fields.map((f) => f.check?.(state.values[f.name].trim()) ?? "").find(Boolean) ?? "";
  return open(title, (self) => {
    const submit = async (event) => {
      event.preventDefault();
      if (state.busy || wrong()) return;
      Object.assign(state, { busy: true, fault: "" });
      self.redraw();
      try {
        await send(Object.fromEntries(Object.entries(state.values).map(([name, value]) => [name, value.trim()])));
        self.close();
      } catch (fault) {
        Object.assign(state, { busy: false, fault: sentence(fault) });
        self.redraw();
      }
    };
    const input = (f) => keep(h("input", { id: f.id, class: f.mono ? "field mono" : "field", type: "text", key: f.name, autocomplete: "off", spellcheck: "false", maxlength: f.most,
      placeholder: f.placeholder, value: f.value ?? "", "data-first": f.first, on: { input: (event) => ((state.values[f.name] = event.target.value), self.redraw()) } }));
    return h("form", { class: "typed", key: "ask", on: { submit } }, h("p", { class: "breaks" }, text),
      inputs.map((f) => h("div", { class: "form-row", key: f.name }, h("label", { for: f.id }, f.label, h("span", { class: "quiet" }, ` ${f.hint}`)), input(f))),
      state.fault || wrong() ? h("p", { class: "error", role: "alert" }, state.fault || wrong()) : null,
      h("div", { class: "dialog-actions" }, button("Cancel", { click: self.close, key: "cancel" }),
        button(action, { kind, type: "submit", reason: wrong(), busy: state.busy, key: "go" })));
  }).then(refresh);
}
