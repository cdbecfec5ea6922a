// What the server says that a result does not cover. Without it, an empty one would read as an all-clear.

import { h } from "./dom.js";
import * as namespaces from "./namespaces.js";
import { icon } from "./parts.js";
import { otherNamespace } from "./wording.js";

// note shows the warning of a response, if there is one. If that places a name in another namespace, addressOf(name, namespace) returns
// the link to it there.
export function note(warning, addressOf = null) {
  if (!warning) return null;

  const other = addressOf && otherNamespace(warning);
  const text = `${warning.charAt(0).toUpperCase()}${warning.slice(1)}.`;
  return h("div", { class: "notice warn", key: "note", "data-unsearched": true }, icon("irrevocable"),
    h("p", { class: "breaks" }, text),
    other ? h("a", { class: "button", href: addressOf(other.name, namespaces.parse(other.namespace)) }, "Open it there") : null);
}
