// The button that names the namespace of the page, and the dialog that chooses another.

import { visibleNamespaces } from "./access.js";
import { open } from "./dialogs.js";
import { h, keep } from "./dom.js";
import { plural } from "./format.js";
import * as namespaces from "./namespaces.js";
import { button, icon, loading, sentence } from "./parts.js";
import { go, href, read } from "./routes.js";
import { current } from "./session.js";

const most = 50; // namespaces that are listed at a time

export function switcher() {
  const name = namespaces.name(current().namespace);
  return h("button", {
    type: "button", class: "switcher", key: "switcher", "aria-haspopup": "dialog", "aria-label": `Namespace ${name}: switch`,
    on: { click: choose },
  }, h("span", { class: "quiet" }, "Namespace"), h("strong", null, name), icon("next"));
}

// addressIn returns the current view in another namespace. Its prefix, lease and filters belong to this one, and are dropped.
function addressIn(namespace) {
  const { name } = read();
  return href(name === "lease" ? "leases" : name, "", {}, namespace);
}

// matching returns the namespaces whose names contain a text: that with exactly this name first, then those that begin with it.
function matching(all, typed) {
  const sought = typed.trim().replace(/^\/+|\/+$/g, "").toLowerCase();
  const rank = (path) => {
    if (sought && path === namespaces.parse(typed)) return 0;
    return namespaces.name(path).toLowerCase().startsWith(sought) ? 1 : 2;
  };

  const found = all.filter((path) => namespaces.name(path).toLowerCase().includes(sought));
  return found.sort((a, b) => rank(a) - rank(b));
}

function choose() {
  const state = { all: null, fault: null, typed: "" };

  // Enter opens the first of the list, or else the name as it was typed.
  const submit = (event, self) => {
    event.preventDefault();
    if (!state.typed.trim()) return;

    const [first] = matching(state.all ?? [], state.typed);
    self.close();
    go(addressIn(first ?? namespaces.parse(state.typed)));
  };

  const start = async (self) => {
    try {
      state.all = await visibleNamespaces(self.signal);
    } catch (fault) {
      Object.assign(state, { all: [], fault });
    }
    self.redraw();
  };

  open("Switch the namespace", (self) => h("form", { class: "typed", key: "switch", on: { submit: (event) => submit(event, self) } },
    h("label", { for: "namespace-sought", class: "hidden" }, "Namespace"),
    field(self, state),
    state.fault ? h("p", { class: "error", role: "alert" }, sentence(state.fault)) : null,
    state.all ? list(self, state) : loading(),
    h("div", { class: "dialog-actions" }, button("Cancel", { click: self.close, key: "cancel" }))), { start });
}

function field(self, state) {
  const input = (event) => {
    state.typed = event.target.value;
    self.redraw();
  };

  return keep(h("input", {
    id: "namespace-sought", class: "field", type: "text", key: "field", placeholder: "Search, or type a name", "data-first": true,
    autocomplete: "off", autocapitalize: "off", spellcheck: "false", on: { input },
  }));
}

function list(self, { all, typed }) {
  const item = (path, text) => h("li", { key: `/${path}` }, h("a", {
    class: "breaks", href: addressIn(path), "aria-current": path === current().namespace ? "true" : null, on: { click: self.close },
  }, text));

  const found = matching(all, typed);
  const asTyped = namespaces.parse(typed);
  const isUnlisted = asTyped !== "" && !all.includes(asTyped);

  return [
    h("ul", { class: "choices", key: "choices" },
      found.slice(0, most).map((path) => item(path, namespaces.name(path))),
      isUnlisted && !found.length ? item(asTyped, `Open “${asTyped}”, which is not in the list`) : null),
    found.length > most ? h("p", { class: "hint" }, `${plural(found.length - most, "more namespace")}: type a part of the name.`) : null,
  ];
}
