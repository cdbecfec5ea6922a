// Modal dialogs. Escape closes them, and the focus returns to where it was. Each belongs to one namespace, which it names.

import { h, keep, show, unique } from "./dom.js";
import { refresh } from "./live.js";
import * as namespaces from "./namespaces.js";
import { button, sentence } from "./parts.js";
import { current } from "./session.js";

const opened = new Set();

// closeAll closes the dialogs at once. The page calls it before it shows another view or namespace.
export function closeAll() {
  for (const self of opened) self.close();
}

// open shows a dialog, and returns a promise that resolves when it closes. draw returns its content, and start begins its work. Both get
// {namespace, closed, signal, redraw, close}. Every request of the dialog must go to that namespace, by default the one that is shown now.
export function open(title, draw, { namespace = current().namespace, start } = {}) {
  const id = unique("dialog");
  const box = h("div", { class: "dialog-body" });
  const dialog = h("dialog", { class: "dialog", tabindex: -1, "aria-labelledby": id },
    h("h2", { id }, title),
    h("p", { class: "dialog-place breaks" }, "Namespace ", h("strong", null, namespaces.name(namespace))),
    box);

  const before = document.activeElement;
  const abort = new AbortController();
  const self = {
    namespace,
    closed: false,
    signal: abort.signal,
    redraw() {
      if (self.closed) return;
      show(box, draw(self));
      placeFocus(dialog);
    },
    close() {
      if (self.closed) return;
      self.closed = true;
      opened.delete(self);
      dialog.close();
      dialog.remove();

      if (before?.isConnected) before.focus();
      else document.querySelector("h1")?.focus();
      abort.abort();
    },
  };

  opened.add(self);
  dialog.addEventListener("close", self.close);
  document.body.append(dialog);
  dialog.showModal();
  self.redraw();
  start?.(self);

  return new Promise((resolve) => abort.signal.addEventListener("abort", resolve));
}

// placeFocus gives the focus to a field that has just appeared, and keeps it in the dialog if the focused element was removed.
function placeFocus(dialog) {
  const first = dialog.querySelector("[data-first]:not([data-had])");
  if (first) {
    first.dataset.had = "";

    // On a small screen, the top of a dialog must be read before the field at its end is filled in.
    first.focus({ preventScroll: true });
  } else if (!dialog.contains(document.activeElement)) {
    dialog.focus();
  }
}

// closeButton is the last row of a dialog that offers nothing else.
export const closeButton = (self, kind = "") =>
  h("div", { class: "dialog-actions" }, button("Close", { kind, click: self.close, key: "close" }));

// typed is a field that must contain an exact text before its button calls act. With slash, the one at the end may be left out.
// value is what it contains at first.
export function typed(self, { want, label, action, act, slash = false, value = "" }) {
  const id = unique("typed");
  const actions = h("div", { class: "dialog-actions" });

  const input = () => show(actions,
    button("Cancel", { key: "cancel", click: self.close }),
    button(action, { kind: "danger", key: "go", click: act, reason: isRight() ? "" : `Type ${want} first.` }));
  const field = h("input", {
    id, class: "field mono", type: "text", key: "typed", value, "data-first": true,
    autocomplete: "off", autocapitalize: "off", spellcheck: "false", on: { input },
  });
  const isRight = () => field.value === want || (slash && field.value.trim().replace(/\/*$/, "/") === want);

  const submit = (event) => {
    event.preventDefault();
    if (isRight()) act();
  };

  input();
  return h("form", { class: "typed", on: { submit } },
    h("label", { for: id }, label), h("p", { class: "to-type" }, h("code", null, want)), field, actions);
}

// ask shows fields and sends their values: {name, label, hint, value, placeholder, most, mono, check}. check returns what is
// wrong with a value, "" if nothing is. The dialog closes after a success, and shows the error after a failure. kind is that
// of its button: "danger" for what cannot be undone. send may use the namespace of the page, since a switch closes the dialog first.
// namespace is the one that the dialog names, if send acts in another.
export function ask(title, { text, fields, action, kind = "primary", send, namespace }) {
  const state = { busy: false, fault: "", values: Object.fromEntries(fields.map((f) => [f.name, f.value ?? ""])) };
  const inputs = fields.map((f, i) => ({ ...f, id: unique("ask"), first: i === 0 }));
  const mistake = () => fields.map((f) => f.check?.(state.values[f.name].trim())).find(Boolean) ?? "";

  const submit = async (event, self) => {
    event.preventDefault();
    if (state.busy || mistake()) return;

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

  const draw = (self) => h("form", { class: "typed", key: "ask", on: { submit: (event) => submit(event, self) } },
    h("p", { class: "breaks" }, text),
    inputs.map((f) => askedRow(f, state.values, self)),
    state.fault || mistake() ? h("p", { class: "error", role: "alert" }, state.fault || mistake()) : null,
    h("div", { class: "dialog-actions" },
      button("Cancel", { click: self.close, key: "cancel" }),
      button(action, { kind, type: "submit", reason: mistake(), busy: state.busy, key: "go" })));

  return open(title, draw, { namespace }).then(refresh);
}

function askedRow(f, values, self) {
  const input = (event) => {
    values[f.name] = event.target.value;
    self.redraw();
  };

  return h("div", { class: "form-row", key: f.name },
    h("label", { for: f.id }, f.label, h("span", { class: "quiet" }, ` ${f.hint}`)),
    keep(h("input", {
      id: f.id, class: f.mono ? "field mono" : "field", type: "text", key: f.name, value: f.value ?? "", placeholder: f.placeholder,
      maxlength: f.most, autocomplete: "off", spellcheck: "false", "data-first": f.first, on: { input },
    })));
}
