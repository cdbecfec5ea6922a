// Rotations: static roles and the engines' own accounts, with their next rotation, overlap and last error. No response that this
// view requests contains a password.

import { call, capabilities, data, encode, Failure, warningOf } from "../api.js";
import { h } from "../dom.js";
import { ask, open } from "../dialogs.js";
import { count, duration, now, parseTime, plural } from "../format.js";
import { filterField, pager } from "../lists.js";
import { body, button, empty, head, icon, lacks, linked, toast, when } from "../parts.js";
import { href } from "../routes.js";

const path = "sys/rotations";
const page = 50;

export const title = () => "Rotations";

export async function load(place, signal) {
  const { filter, failing, after } = place.query;
  const list = await data("GET", path, { query: { limit: page, contains: filter, failing, after }, signal });
  return { list, allowed: await capabilities(list.accounts.map((a) => a.rotate_path).filter(Boolean), signal) };
}

// notice leads to the rotations that fail, which may be on any page.
function notice(failing) {
  if (!failing) return null;
  return h("section", { class: "notice bad", key: "rotations", "aria-label": "Rotations that fail" }, icon("rotations"),
    h("p", null, h("strong", null, `${plural(failing, "rotation is", "rotations are")} failing or overdue. `), "Old passwords may still work."),
    h("a", { class: "button", href: href("rotations", "", { failing: true }) }, "See which"));
}

export const draw = (view, place) => [
  head("Rotations", "Accounts whose passwords Leasehold replaces: static roles, and the engines' own"),
  h("div", { class: "stack tight", key: "rotations" }, filterField(place, "Paths that contain"),
    body(view, (loaded) => content(loaded, place), { needs: `Rotations are shown to tokens with read and sudo on ${path}.` })),
];

function content({ list, allowed }, place) {
  if (!list.total) return empty("Nothing to rotate", "Static roles appear here, and the accounts with which engines log in at their targets.");
  const { filter, failing, after } = place.query;
  const all = filter || failing || after ? h("a", { href: href("rotations") }, "Show all") : null;
  if (!list.accounts.length) return empty(failing && !list.failing ? "No rotation is failing" : "No match", "", all);
  return h("div", { class: "stack tight", key: "content" }, failing ? null : notice(list.failing),
    linked(failing ? "Failing or overdue" : "Accounts", all ?? h("span", { class: "quiet" }, `${count(list.total)} in all`), table(list.accounts, allowed)),
    pager(place, list.accounts.length, list.next));
}

const table = (accounts, allowed) => h("div", { class: "scroll" },
  h("table", { class: "cards rotations" }, h("caption", { class: "hidden" }, "Accounts and their rotations"),
    h("thead", null, h("tr", null, ["Account", "Next rotation", "State", "Action"].map((word) => h("th", { scope: "col" }, word)))),
    h("tbody", null, accounts.map((a) => row(a, allowed)))));

const time = (text) => when(parseTime(text), { alone: true });
const hint = (...text) => h("p", { class: "hint" }, text);
const inOverlap = (a) => parseTime(a.overlap_ends) > now();

const row = (a, allowed) => h("tr", { key: a.path, "data-account": a.path },
  h("th", { scope: "row", class: "breaks" }, h("span", { class: "mono" }, a.path),
    a.rotate_path ? hint(a.role ? "Static role for " : "The engine's own account ", h("code", null, a.usernames?.join(", "))) : null),
  h("td", { "data-label": "Next rotation" }, next(a), schedule(a), a.last_rotation ? hint("Last rotated ", time(a.last_rotation)) : null),
  h("td", { "data-label": "State" }, state(a)),
  h("td", null, a.rotate_path ? button("Rotate now …", { kind: "small danger", key: "rotate", reason: obstacle(a, allowed), click: () => rotate(a) }) : null));

function next(a) {
  if (!a.next_rotation) return h("p", { class: "quiet" }, a.rotate_path ? "none planned" : "unknown"); // no path: it could not be read
  return h("p", null, parseTime(a.next_rotation) < now() ? "due " : "", time(a.next_rotation));
}

function schedule(a) {
  if (a.rotation_schedule) return hint(h("code", null, a.rotation_schedule), " (UTC)");
  return a.rotation_period ? hint(`Every ${duration(a.rotation_period)}`) : null;
}

// status returns a word, a tone and a picture for the most urgent fact about an account.
function status(a) {
  if (a.overdue) return ["overdue", "bad", "irrevocable"];
  if (a.last_error) return ["failing", "bad", "irrevocable"];
  if (a.held) return ["on hold", "warn", "pending"];
  if (a.paused) return ["paused", "warn", "pending"];
  if (a.overlap_ends) return ["in overlap", "good", "revoking"];
  return a.next_rotation ? ["on schedule", "good", "active"] : ["on request", "quiet", "pending"];
}

function overlap(a) {
  if (a.held) return hint("The old password keeps working while rotations are on hold.");
  return hint(inOverlap(a) ? "The old password stops working " : "The old password was to stop working ", time(a.overlap_ends));
}

function state(a) {
  const [word, tone, picture] = status(a);
  return [h("span", { class: `badge ${tone}` }, icon(picture), word),
    a.overlap_ends ? overlap(a) : null,
    a.held ? hint(`Nothing runs on schedule: ${a.held}`) : null,
    a.last_error ? h("p", { class: "said breaks" }, a.failures > 1 ? `Failed ${count(a.failures)} times: ` : "", h("span", { class: "mono" }, a.last_error)) : null];
}

function obstacle(a, allowed) {
  if (!allowed(a.rotate_path, "update")) return lacks(a.rotate_path, "update");
  // An engine's own account can still be rotated on request during a freeze, and after a restore of the cluster's own snapshot.
  if (a.held && a.role) return `Rotations are on hold: ${a.held}.`;
  return inOverlap(a) ? `Wait until the overlap ends. After a leak, write skip_overlap=true to ${a.rotate_path}.` : "";
}

function consequence(a) {
  if (!a.role) return "Only Leasehold will know it: anything else that uses this account is locked out, and earlier backups have a password that no longer works.";
  if (a.overlap) return `The old one works for another ${duration(a.overlap)}: clients must read the new one in that time.`;
  return "The old one stops working at once, unless the role's own statements retain it: clients cannot log in until they read the new one.";
}

async function rotate(a) {
  let warnings = [];
  await ask("Rotate this password now?", {
    text: `${a.path} gets a new password. ${consequence(a)}`, fields: [], action: "Rotate now", kind: "danger",
    send: async () => {
      const answer = await call("POST", encode(a.rotate_path), { body: {} }).catch((fault) => {
        throw fault.status === 0 ? new Failure(0, [...fault.texts, "the rotation may still happen"]) : fault;
      });
      warnings = [...(answer.body?.warnings ?? []), warningOf(answer)].filter(Boolean);
      toast(`${a.path} is rotated.`);
    },
  });
  if (!warnings.length) return;
  open("Rotated, with a warning", (self) => h("div", null, warnings.map((text) => h("p", { class: "breaks" }, text)),
    h("div", { class: "dialog-actions" }, button("Close", { kind: "primary", click: self.close }))));
}
