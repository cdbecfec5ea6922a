// The frame around every view: the namespace, navigation, the state of the connection, and the current user.

import { call } from "./api.js";
import { h, keep, show } from "./dom.js";
import { count, duration, plural } from "./format.js";
import { link, onLink } from "./live.js";
import * as namespaces from "./namespaces.js";
import { button, icon, logo } from "./parts.js";
import { href } from "./routes.js";
import { login } from "./session.js";
import { switcher } from "./switcher.js";

const places = [
  ["overview", "Overview"], ["leases", "Leases"], ["irrevocable", "Irrevocable"], ["jobs", "Jobs"], ["cluster", "Cluster"],
  ["engines", "Engines"], ["quotas", "Quotas"], ["locks", "Locks"], ["rotations", "Rotations"], ["mine", "My access"],
];

const owner = { lease: "leases" }; // the place in the navigation for views that have none

// make builds the frame. Its button calls logout. It returns:
//
//   main             the element for the views
//   enter()          shows the namespace to which the page has switched, and forgets what was known of the one before
//   mark(name)       draws the navigation, with this view as the current one
//   hide(names)      leaves views out of it; offered() returns the names of the others
//   irrevocable(n, isPartial)
//                    shows the number of irrevocable leases, and whether it leaves out namespaces
//   remove()         ends its updates
export function make(root, { logout }) {
  const state = { at: "overview", irrevocable: null, isPartial: false, drill: false, places };
  const main = keep(h("main", { id: "main", tabindex: -1 }));
  const top = h("div", { class: "side-top" });
  const nav = h("ul", { class: "nav" });
  const foot = h("div", { class: "foot" });
  const banner = h("div", { class: "banner-slot" });

  root.replaceChildren(
    skipLink(main),
    h("div", { class: "frame" },
      h("aside", { class: "side" }, top, h("nav", { "aria-label": "Main" }, nav), foot),
      h("div", { class: "content" }, banner, main)),
    h("div", { id: "toasts", role: "status" }),
    h("div", { id: "tip", role: "tooltip", hidden: true }));

  const paintNav = () => show(nav, state.places.map((place) => navItem(place, state)));
  const paintLink = () => {
    show(banner, state.drill ? drill() : null, warning());
    show(foot, status(), who(), h("div", { class: "foot-buttons" }, themeButtons(paintLink),
      button(h("span", { class: "word" }, "Log out"), { kind: "small", picture: "leave", click: logout, key: "logout" })));
  };

  paintLink();
  const unwatch = onLink(paintLink);
  const timer = setInterval(paintLink, 1000);

  return {
    main,
    enter() {
      Object.assign(state, { irrevocable: null, isPartial: false, places });
      show(top, brand(), switcher());
      show(nav);
      document.getElementById("toasts").replaceChildren();
    },
    mark(name) {
      state.at = name;
      paintNav();

      // On a phone the navigation is one row that scrolls.
      const current = nav.querySelector("[aria-current]");
      if (current) nav.scrollLeft = current.offsetLeft - nav.clientWidth / 2;

      // Nothing ends a drill, so one that was seen is not asked for again.
      if (!state.drill) noteDrill(state).catch(() => {});
    },
    hide(closed) {
      state.places = places.filter(([name]) => !closed.includes(name));
    },
    offered: () => state.places.map(([name]) => name),
    irrevocable(n, isPartial = false) {
      if (n === state.irrevocable && isPartial === state.isPartial) return;
      Object.assign(state, { irrevocable: n, isPartial });
      paintNav();
    },
    remove() {
      clearInterval(timer);
      unwatch();
    },
  };
}

function skipLink(main) {
  const click = (event) => {
    event.preventDefault();
    main.focus();
  };
  return h("a", { class: "skip", href: "#main", on: { click } }, "Skip to the content");
}

const brand = () => h("a", { class: "brand", href: href(""), key: "brand" },
  h("img", { src: logo, alt: "", width: 24, height: 24 }), h("span", { class: "word" }, "Leasehold"));

function navItem([name, title], state) {
  const isCurrent = (owner[state.at] ?? state.at) === name;
  const badge = name === "irrevocable" ? irrevocableBadge(state) : null;

  return h("li", { key: name },
    h("a", { href: href(name), "aria-current": isCurrent ? "page" : null }, icon(name), h("span", null, title), badge));
}

// irrevocableBadge shows a count that leaves out namespaces as a lower bound. Even a 0 is shown then, or it would read as an all-clear.
function irrevocableBadge({ irrevocable: n, isPartial }) {
  if (!isPartial) return n ? h("span", { class: "nav-count num", "aria-label": plural(n, "lease") }, count(n)) : null;

  const label = `${n ? `at least ${plural(n, "lease")}` : "unknown"}: this token may not count some namespaces`;
  return h("span", { class: `nav-count num ${n ? "" : "unknown"}`, "aria-label": label, "data-tip": label }, n ? `${count(n)}+` : "?");
}

const words = { live: "Live", waiting: "Loading", paused: "Paused", lost: "Reconnecting", leaderless: "No leader" };

function connectionState() {
  if (link.leaderless && link.state !== "paused") return "leaderless";

  // Without events the data is still up to date, but later.
  if (link.state === "live" && link.events === "lost") return "lost";
  return link.state;
}

function status() {
  const state = connectionState();
  return h("p", { class: `link ${state}`, key: "link" },
    h("span", { class: "link-dot", "aria-hidden": "true" }), h("span", { class: "word" }, words[state]),
    h("span", { class: "quiet host" }, location.host));
}

// warning is shown above the data while no new data arrives.
function warning() {
  if (link.state !== "lost") return null;

  const cause = link.fault?.message ? `${link.fault.message}. ` : "";
  const age = link.good ? `What you see is ${duration((Date.now() - link.good) / 1000)} old.` : "";
  return h("div", { class: "banner", role: "status", key: "lost" }, h("strong", null, "Reconnecting …"), " ", cause, age);
}

async function noteDrill(state) {
  const answer = await call("GET", "sys/leader", { root: true, as: null });
  state.drill ||= Boolean(answer.body?.drill);
}

// drill is shown above every view of a cluster that was restored as a drill, which looks just like the real one.
function drill() {
  return h("div", { class: "banner", role: "status", key: "drill" }, h("strong", null, "This cluster is a drill."), " ",
    "It is a copy that never calls a target: no credential is created, renewed or destroyed from here.");
}

function who() {
  const user = login();
  if (!user) return null;

  return h("p", { class: "who", key: "who" },
    h("span", { class: "who-name" }, user.name || "token"),
    h("span", { class: "quiet" }, `logged in at ${namespaces.name(user.namespace)}`));
}

const themes = [["system", "The system's theme"], ["light", "Light theme"], ["dark", "Dark theme"]];

function themeButtons(repaint) {
  const chosen = document.documentElement.dataset.theme ?? "system";
  const themeButton = ([theme, label]) => {
    const click = () => {
      choose(theme);
      repaint();
    };
    return h("button", {
      type: "button", key: theme, "data-theme-button": theme, "aria-label": label, "data-tip": label,
      "aria-pressed": String(theme === chosen), on: { click },
    }, icon(theme));
  };

  return h("div", { class: "themes", role: "group", "aria-label": "Theme", key: "themes" }, themes.map(themeButton));
}

function choose(theme) {
  if (theme === "system") delete document.documentElement.dataset.theme;
  else document.documentElement.dataset.theme = theme;

  try {
    if (theme === "system") localStorage.removeItem("leasehold.theme");
    else localStorage.setItem("leasehold.theme", theme);
  } catch {
    // The setting lasts until the page is reloaded.
  }
}
