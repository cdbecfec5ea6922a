// Addresses of the views, in the part of the URL after the "#", which is not sent to the server. Each names its namespace.

import { encode } from "./api.js";
import * as namespaces from "./namespaces.js";
import { current, login } from "./session.js";

// split returns the path and the query of the address.
function split() {
  const [, path, search] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash);
  return { path, query: Object.fromEntries(new URLSearchParams(search)) };
}

// namedNamespace returns the namespace of the address, null if it has none. Links to Vault's UI have it before the "#".
export function namedNamespace() {
  const name = split().query.namespace || new URLSearchParams(location.search).get("namespace");
  return name ? namespaces.parse(name) : null;
}

// read returns the view in the current address: {name, rest, query, namespace}. name is "" for the first page. rest never ends in a slash,
// however it was typed. An address without a namespace means that of the login.
export function read() {
  const { path, query: { namespace, ...query } } = split();
  const [name, ...rest] = path.split("/");

  return {
    name,
    rest: decode(rest.join("/")).replace(/\/+$/, ""),
    query,
    namespace: namedNamespace() ?? login().namespace,
  };
}

function decode(path) {
  try {
    return path.split("/").map(decodeURIComponent).join("/");
  } catch {
    return path;
  }
}

// href returns the address of a view, by default in the namespace that the page shows.
export function href(name, rest = "", query = {}, namespace = current().namespace) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null && value !== "");
  const search = new URLSearchParams([["namespace", namespaces.name(namespace)], ...given]);
  return `#/${name}${rest ? `/${encode(rest)}` : ""}?${search}`;
}

// completeAddress adds the namespace to an address that has none, so that a copy of it opens the same page for a colleague.
export function completeAddress(place) {
  if (split().query.namespace && !location.search) return;
  history.replaceState(null, "", location.pathname + href(place.name, place.rest, place.query, place.namespace));
}

// go opens a view. With instead, it replaces the current entry of the browser's history.
export function go(address, instead = false) {
  if (instead) {
    history.replaceState(null, "", address);
    dispatchEvent(new HashChangeEvent("hashchange"));
  } else {
    location.hash = address;
  }
}
