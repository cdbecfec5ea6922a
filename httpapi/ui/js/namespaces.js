// Paths of namespaces. In the page they have no slash at either end, and that of the root namespace is "".

// parse returns the path of a namespace as people type it or responses name it: "shop/eu/", "/shop", "root".
export const parse = (text) => text.trim().replace(/^\/+|\/+$/g, "").replace(/^root(\/+|$)/, "");

// name returns what a namespace is called on the screen and in links.
export const name = (path) => path || "root";

// within reports whether a namespace is another one, or lies below it.
export const within = (path, outer) => outer === "" || path === outer || path.startsWith(`${outer}/`);

// prefixFrom returns what the paths of a namespace begin with, as seen from one that it is within.
export function prefixFrom(outer, path) {
  if (path === outer) return "";
  return outer ? `${path.slice(outer.length + 1)}/` : `${path}/`;
}

// teamOf returns the namespace directly below outer that a path is within, or outer itself for outer.
export function teamOf(path, outer) {
  if (path === outer) return outer;

  const [first] = prefixFrom(outer, path).split("/");
  return outer ? `${outer}/${first}` : first;
}
