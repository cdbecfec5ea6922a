// Login with a token, with a name and password, or through an identity provider.

import { begin, call, Failure } from "../api.js";
import { h, show } from "../dom.js";
import { byPassword, finish, habit, leave, listed, remember } from "../identity.js";
import { button, logo, sentence } from "../parts.js";
import { hasNoLeader } from "./cluster.js";

const general = [
  { kind: "token", mount: "", words: "Token" },
  { kind: "userpass", mount: "", words: "Name and password" },
  { kind: "oidc", mount: "", words: "Identity provider (OIDC)" },
];

const plain = { class: "field", type: "text", autocomplete: "off", autocapitalize: "off", spellcheck: "false" };

// fields are the fields of the form. They are kept when the rest is redrawn.
function fields() {
  const secret = { ...plain, type: "password", "aria-describedby": "login-said" };
  return {
    method: h("select", { id: "method", class: "field" }),
    token: h("input", { ...secret, id: "token", class: "field mono" }),
    username: h("input", { ...plain, id: "username", autocomplete: "username" }),
    password: h("input", { ...secret, id: "password", autocomplete: "current-password" }),
    role: h("input", { ...plain, id: "role" }),
    mount: h("input", { ...plain, id: "mount" }),
    namespace: h("input", { ...plain, id: "namespace", placeholder: "root" }),
  };
}

const row = (field, name, hint, shown = field) =>
  h("div", { class: "form-row" }, h("label", { for: field.id }, name, hint ? h("span", { class: "quiet" }, ` ${hint}`) : null), shown);

// methods manages the choice of login methods: the general ones, and the mounts that a namespace lists publicly. holder
// contains only the fields of the chosen method, because browsers would otherwise confuse the passwords.
// offer gets each new list, and whether the user has begun to type.
function methods(field, holder, rows, say, offer) {
  let all = general;
  let asked = null;
  const now = () => all[field.method.selectedIndex] ?? general[0];
  const arrange = () => {
    const { kind, mount } = now();
    const needs = { token: [rows.token], userpass: [rows.username, rows.password], oidc: [rows.role] }[kind];
    if (kind !== "token" && !mount) needs.push(rows.mount);
    if (needs.length !== holder.childElementCount || needs.some((r, i) => r !== holder.children[i])) holder.replaceChildren(...needs);
    field.mount.placeholder = kind;
  };
  const fill = (list, choice) => {
    all = [...list, ...general];
    field.method.replaceChildren(...all.map(({ words }) => h("option", null, words)));
    field.method.selectedIndex = Math.max(0, all.findIndex((m) => m.kind === choice.kind && m.mount === choice.mount));
    arrange();
  };
  field.method.addEventListener("change", () => {
    arrange();
    say("");
  });
  return {
    now,
    // fresh requests the list of a namespace. It does not change the form once the user has begun to type.
    fresh: async (namespace, wanted) => {
      asked?.abort();
      asked = new AbortController();
      const { signal } = asked;
      let list = [];
      try {
        list = await listed(namespace, signal);
      } catch (fault) {
        if (signal.aborted) return;
        if (!(fault instanceof Failure)) throw fault; // without a list, the general methods remain
      }
      const typed = [field.token, field.username, field.password, field.role, field.mount].some((f) => f.value);
      const before = now();
      const had = document.activeElement;
      const first = wanted && list.find((m) => m.kind === wanted.kind && m.mount === wanted.mount);
      fill(list, first ?? (typed || wanted || before !== general[0] ? before : list[0] ?? before));
      if (!had?.isConnected) field.method.focus();
      offer(list, typed);
    },
    fill,
  };
}

// draw shows the form. entered is called after a login. back is what an identity provider has returned through the browser.
export function draw(root, { message, entered, back = null }) {
  const state = { busy: false, fault: "", outage: "", shown: false, providers: [], chosen: false };
  const usual = habit();
  const providers = h("div", { class: "providers" });
  const others = h("details", { class: "other-ways", open: true, "aria-label": "Ways to log in" });
  const field = fields();
  const said = h("div", { id: "login-said", class: "login-said" });
  const actions = h("div");
  const reveal = h("div", { class: "reveal" });
  const rows = {
    token: row(field.token, "Token", "", h("div", { class: "with-button" }, field.token, reveal)), username: row(field.username, "Name"),
    password: row(field.password, "Password"), role: row(field.role, "Role", "if not the usual one"), mount: row(field.mount, "Path", "of the method, if not the usual one"),
  };
  const paint = () => {
    show(said, state.fault ? h("p", { class: "error", role: "alert" }, state.fault) : state.outage ? h("p", { class: "error", role: "status" }, state.outage) : message ? h("p", { class: "hint", role: "status" }, message) : null);
    show(providers, state.providers.map(({ mount, words }) =>
      button(`Log in with ${words}${namespace() ? ` in ${namespace()}` : ""}`, { kind: "primary wide", key: mount, busy: state.busy, click: () => enter(() => signOn(mount)) })));
    others.classList.toggle("only", !state.providers.length);
    show(actions, button(state.busy ? "Asking …" : "Log in", { kind: state.providers.length ? "wide" : "primary wide", type: "submit", busy: state.busy }));
    show(reveal, h("button", { type: "button", class: "button small", "aria-pressed": String(state.shown), on: { click: () => {
      state.shown = !state.shown;
      field.token.type = state.shown ? "text" : "password";
      paint();
    } } }, state.shown ? "Hide" : "Show"));
  };
  const holder = h("div", { class: "form-rows" });
  const way = methods(field, holder, rows, (fault) => {
    if (state.fault !== fault) Object.assign(state, { fault }), paint();
  }, (list, typed) => {
    state.providers = list.filter(({ kind }) => kind === "oidc");
    paint();

    // The form folds away for those who need only the button: not if it is in use, or was needed last time.
    const onlyButton = !usual || (!usual.role && state.providers.some(({ mount }) => mount === usual.mount));
    const inUse = state.chosen || (typed && !usual) || namespace() !== (usual?.namespace ?? "") || state.fault;
    others.open = !state.providers.length || !onlyButton || Boolean(inUse);
    if (!others.open) providers.querySelector("button").focus();
  });
  const signOn = (mount) => {
    const at = { mount, namespace: namespace(), role: "" };
    remember({ kind: "oidc", ...at });
    return leave(at);
  };
  const first = () => field[{ token: "token", userpass: field.username.value ? "password" : "username", oidc: "role" }[way.now().kind]];
  const namespace = () => field.namespace.value.trim().replace(/^\/+|\/+$/g, "");
  const enter = async (earn) => {
    if (state.busy) return;
    Object.assign(state, { busy: true, fault: "" });
    paint();
    try {
      const session = await earn();
      if (!session) return; // the browser is leaving the page
      const self = await ask(session);
      begin({ ...session, name: self.display_name, policies: self.policies }, self.accessor ? self.namespace_path ?? "" : undefined);
      field.token.value = field.password.value = "";
      root.replaceChildren();
      entered();
    } catch (fault) {
      Object.assign(state, { busy: false, fault: explain(fault, way.now().kind) });
      paint();
      first().focus();
    }
  };
  const submitted = async () => {
    const { kind, mount: known } = way.now();
    const mount = known || field.mount.value.trim().replace(/^\/+|\/+$/g, "") || kind;
    const role = field.role.value.trim();
    const at = { mount, namespace: namespace() };
    if (kind === "token") {
      remember(null);
      return { token: field.token.value.trim(), namespace: at.namespace };
    }
    if (kind === "oidc") {
      remember({ kind, ...at, role });
      return leave({ ...at, role });
    }
    const token = await byPassword({ ...at, username: field.username.value.trim(), password: field.password.value });
    remember({ kind, ...at, role: "" });
    return { token, namespace: at.namespace };
  };
  paint();
  others.append(h("summary", null, "Another way, role or namespace"),
    h("form", { on: { submit: (event) => (event.preventDefault(), enter(submitted)) } },
      row(field.method, "Method"), holder, row(field.namespace, "Namespace", "if not the root"), actions));
  root.replaceChildren(h("main", { class: "login", id: "main" },
    h("div", { class: "login-card" },
      h("p", { class: "brand" }, h("img", { src: logo, alt: "", width: 28, height: 28 }), "Leasehold"),
      h("h1", null, "Log in"),
      providers, others, said,
      h("p", { class: "hint" }, "The token stays in this tab, until you log out or close it. Node: ", h("span", { class: "mono" }, location.host)))));
  way.fill([], usual ? { kind: usual.kind, mount: "" } : general[0]);
  if (usual) {
    field.namespace.value = usual.namespace ?? "";
    field.role.value = usual.role ?? "";
    field.mount.value = usual.mount === usual.kind ? "" : usual.mount;
  }
  field.method.addEventListener("change", () => (state.chosen = true));
  field.namespace.addEventListener("change", () => way.fresh(namespace(), null));
  way.fresh(namespace(), usual);
  first().focus();
  warnOfOutage((text) => {
    if (!state.fault && !state.busy) Object.assign(state, { outage: text }), paint();
  });
  if (back) enter(() => finish(back));
}

async function ask(session) {
  if (!session.token) throw new Failure(400, ["give a token"]);
  let answer;
  try {
    answer = await call("GET", "auth/token/lookup-self", { as: session });
  } catch (fault) {
    if (!fault.away || !(await knownWithoutLeader(session))) throw fault;
    return { display_name: "", policies: [] };
  }
  const self = answer.body?.data ?? {};
  // Each request of the page consumes a use, so such a token would be used up after a moment.
  if (self.num_uses > 0) throw new Failure(400, [`this token may be used ${self.num_uses} more times, and the page asks every two seconds: log in with another`]);
  return self;
}

// knownWithoutLeader reports whether a node without a leader shows the members to a token. Nothing else is served then.
async function knownWithoutLeader(session) {
  const answer = await call("GET", "sys/ha-status", { as: session, root: true }).catch(() => null);
  return Boolean(answer?.body?.data?.no_leader);
}

// warnOfOutage calls say if the cluster has no leader.
async function warnOfOutage(say) {
  if (await hasNoLeader().catch(() => false)) say("The cluster has no leader, so nobody can log in by name. With a token that this node knows, you see the members and what to do.");
}

function explain(fault, kind) {
  if (fault.status === 403 && kind === "token") return "Permission denied: the token is wrong, has ended, or belongs to another namespace.";
  if (fault.status === 404 && /namespace/.test(fault.message)) return "There is no such namespace.";
  if (fault.status === 404 || (fault.status === 403 && kind !== "token")) return "Permission denied: is there such a method at this path?";

  // The server gives the reason for a refused login only to its log.
  return /this request's ID/.test(fault.message) && fault.requestID ? `${sentence(fault)} It is ${fault.requestID}.` : sentence(fault);
}
