// How a list names a lease: by its holder, its role and its user at the target. The ID only stands in where there is no such user.

import { h, keep } from "./dom.js";
import { icon, toast } from "./parts.js";
import { href } from "./routes.js";
import * as who from "./who.js";

// shortID returns a lease ID, or its last segment, with the hash of a token cut short.
export const shortID = (id) => id.replace(/(^|\/)(h?[0-9a-f]{8})[0-9a-f]{32,}(\.\w+)?$/, "$1$2…");

// leaseID shows an ID, or the part of it that is given as shown. One that is cut short has a button that copies all of it.
export function leaseID(id, shown = id) {
  const text = h("span", { class: "mono breaks" }, shortID(shown));
  if (shortID(shown) === shown) return text;

  const click = async () => {
    try {
      await navigator.clipboard.writeText(id);
      toast("The lease ID is copied.");
    } catch {
      // Browsers have no clipboard for a page that came over plain HTTP.
      text.textContent = id;
      getSelection().selectAllChildren(text);
      toast("Selected: press Ctrl+C");
    }
  };

  const label = "Copy the lease ID";
  return keep(h("span", { key: id }, text,
    h("button", { type: "button", class: "copy-id", "aria-label": label, "data-tip": label, on: { click } }, icon("copy"))));
}

// leaseName links to a lease of a namespace. shownID is the part of its ID that the page around it does not show yet.
export function leaseName(lease, namespace, shownID = lease.id) {
  const detail = lease.username
    ? h("span", { class: "sub mono breaks", "data-username": true }, lease.username)
    : h("span", { class: "sub quiet lease-id" }, leaseID(lease.id, shownID));

  return h("div", { class: "lease-name" },
    h("a", { href: href("lease", lease.id, {}, namespace) }, h("span", { class: "name" }, who.title(lease))), detail);
}
