// Export: the result of a search as the file that "lease search -all-namespaces -format=csv" writes. It is saved only once it is whole.

import { call, Failure, warningOf } from "./api.js";
import { closeButton, open } from "./dialogs.js";
import { h } from "./dom.js";
import { count, forShell, plural } from "./format.js";
import * as namespaces from "./namespaces.js";
import { note } from "./notes.js";
import { button, commandLine, copyable, loading, sentence } from "./parts.js";
import { href } from "./routes.js";

const mostRows = 100_000; // a browser holds the whole file in memory
const page = 10_000;

const columns = ["namespace", "engine", "mount", "role", "username", "display_name", "auth", "auth_role", "auth_namespace",
  "address", "issue_time", "status", "expire_time", "end_time", "id"];
const nameColumns = 8; // so many, from the first, hold names that users have chosen

// exportButton saves the leases that a search with these parameters finds, unless isOfNamesake holds for their auth_namespace. With a
// reason, it is disabled.
export function exportButton(parameters, isOfNamesake, reason) {
  return button("Export", { key: "export", reason, click: () => begin(parameters, isOfNamesake) });
}

const stages = { reading, saved, none, tooMany, failed };

function begin(parameters, isOfNamesake) {
  const state = { stage: "reading", parameters, isOfNamesake, homes: new Set(), rows: 0, warning: "", fault: null, name: "" };

  const start = async (self) => {
    try {
      const parts = await readAll(self, state);
      if (self.closed) return;

      if (!parts) state.stage = "tooMany";
      else if (!state.rows) state.stage = "none";
      else Object.assign(state, { stage: "saved", name: save(parts, self.namespace) });
    } catch (fault) {
      Object.assign(state, { stage: "failed", fault });
    }
    self.redraw();
  };

  open("Export", (self) => stages[state.stage](self, state), { start });
}

// readAll returns the parts of the file, or null if it would have too many rows.
async function readAll(self, state) {
  // Without a byte-order mark, Excel reads the file in a local code page, and garbles names.
  const parts = ["\ufeff", `${columns.join(",")}\n`];
  const query = { ...state.parameters, include_child_namespaces: true, format: "csv", fields: columns.join(","), limit: page };

  // A page may be short or empty without being the last.
  do {
    const answer = await call("GET", "sys/leases/search", { query, raw: true, namespace: self.namespace, signal: self.signal });
    if (answer.headers.get("X-Leasehold-Child-Namespaces") !== "true") {
      throw new Failure(400, ["this node cannot cover the namespaces below, because it runs an earlier version"]);
    }

    const rows = rowsOf(answer.body).slice(1).filter((cells) => !state.isOfNamesake(homeIn(cells)));
    state.rows += rows.length;
    if (state.rows > mostRows) return null;

    for (const cells of rows) state.homes.add(homeIn(cells));
    parts.push(rows.map((cells) => `${cells.join(",")}\n`).join(""));
    state.warning ||= warningOf(answer);
    query.after = answer.headers.get("X-Leasehold-Next");
    self.redraw();
  } while (query.after);

  return parts;
}

// homeIn returns the auth_namespace of a row, without the apostrophe that the server puts before what looks like a formula.
const homeIn = (cells) => cells[columns.indexOf("auth_namespace")].replace(/^'/, "");

// rowsOf returns the cells of each row of a CSV text, as they are written there, but with the names protected from conversion.
function rowsOf(text) {
  const rows = [];
  let cells = [];
  let length = 0;

  for (const [whole, cell, end] of text.matchAll(/("[^"]*(?:""[^"]*)*"|[^",\n]*)([,\n])/gy)) {
    length += whole.length;
    cells.push(cells.length < nameColumns ? asText(cell) : cell);
    if (end === "\n") {
      rows.push(cells);
      cells = [];
    }
  }

  if (length !== text.length || cells.length) throw new Failure(502, ["a response was cut short, or is no table"]);
  return rows;
}

// converted matches what a spreadsheet would read as a number, a date or a truth value, and wholeNumber those that it would show unchanged.
// The command line has the same patterns, and a test compares the files of both.
const month = "(jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|nov(ember)?|dec(ember)?)";
const converted = new RegExp(`^(-?\\.?\\d[\\d.,:/e+%-]*|${month}[ ./-]?\\d+|\\d+[ ./-]?${month}|true|false)$`, "i");
const wholeNumber = /^[1-9]\d{0,10}$/;

// asText puts an apostrophe before a name that a spreadsheet would convert. The cell may be in quotes.
function asText(cell) {
  const isQuoted = cell.startsWith('"');
  const name = isQuoted ? cell.slice(1, -1) : cell;
  if (name.endsWith("/") || !converted.test(name) || wholeNumber.test(name)) return cell;

  return isQuoted ? `"'${name}"` : `'${name}`;
}

// save hands the file to the browser, and returns its name.
function save(parts, namespace) {
  const name = `leases-${namespaces.name(namespace).replaceAll("/", "-")}-${new Date().toISOString().slice(0, 10)}.csv`;
  const address = URL.createObjectURL(new Blob(parts, { type: "text/csv;charset=utf-8" }));
  h("a", { href: address, download: name }).click();

  // The browser reads the file in the background.
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
  return name;
}

function reading(self, { rows }) {
  return h("div", { key: "reading" },
    loading(rows ? `${plural(rows, "lease")} so far` : "Reading the leases"),
    h("div", { class: "dialog-actions" }, button("Cancel", { click: self.close, key: "cancel" })));
}

function saved(self, { rows, name, warning, parameters, homes }) {
  const hasNamesakes = (parameters.display_name || parameters.auth) && homes.size > 1;
  const namesakes = "It has everybody who is called so: the column auth_namespace tells them apart.";

  return h("div", { key: "saved" },
    h("p", { class: "big", role: "status", "data-done": true }, `Saved ${plural(rows, "lease")} as `, h("code", null, name)),
    h("p", { class: "hint" }, "It has those of this namespace and below that the token may search, and none that are gone."),
    hasNamesakes ? h("p", { class: "hint" }, namesakes) : null,
    parameters.display_name ? h("p", { class: "hint" }, "It lacks what they hold with child tokens, which have other names.") : null,
    note(warning),
    closeButton(self, "primary"));
}

function none(self, { warning }) {
  const all = h("a", { href: href("leases", "", { sort: "id" }, self.namespace), on: { click: self.close } }, "List all leases");

  return h("div", { key: "none" },
    h("p", { role: "alert" }, "Nothing was saved: no lease meets these filters, and those that are gone are not exported. ", all),
    note(warning),
    closeButton(self));
}

function tooMany(self, { parameters }) {
  const { prefix, ...criteria } = parameters;
  const flags = Object.entries(criteria).filter(([, value]) => value)
    .map(([name, value]) => `-${name.replaceAll("_", "-")}=${forShell(value)}`);
  const command = commandLine("lease search", "-all-namespaces", "-format=csv", ...flags, prefix ? forShell(prefix) : "", "> leases.csv");

  return h("div", { key: "many" },
    h("p", { role: "alert" }, `Nothing was saved: there are more than ${count(mostRows)} leases. Narrow the search, or use this:`),
    copyable("Command line", command),
    closeButton(self));
}

function failed(self, { fault }) {
  return h("div", { key: "failed" },
    h("p", { class: "big" }, "Nothing was saved."),
    h("p", { role: "alert" }, sentence(fault)),
    closeButton(self));
}
