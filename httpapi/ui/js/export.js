// Export: the result of a search as the file that "lease search -all-namespaces -format=csv" writes. It is saved only once it is whole.

import { call, warningOf } from "./api.js";
import * as csv from "./csv.js";
import { closeButton, open } from "./dialogs.js";
import { h } from "./dom.js";
import { count, forShell, plural } from "./format.js";
import * as namespaces from "./namespaces.js";
import { note } from "./notes.js";
import { button, commandLine, copyable, loading, sentence } from "./parts.js";
import * as past from "./past.js";
import { href } from "./routes.js";

const mostRows = 100_000; // a browser holds the whole file in memory
const page = 10_000;

// exportButton saves the leases that a search with these parameters finds. With a reason, it is disabled.
export const exportButton = (parameters, reason) => button("Export", { key: "export", reason, click: () => begin(parameters) });

const stages = { reading, saved, none, tooMany, failed };

function begin(parameters) {
  const state = { stage: "reading", parameters, rows: 0, warning: "", fault: null, name: "" };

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
  const parts = [csv.titles];
  const pages = state.parameters.existed_at ? pagesOfPast : pagesOfSearch;

  for await (const { lines, warning } of pages(state.parameters, { namespace: self.namespace, signal: self.signal })) {
    state.rows += lines.length;
    if (state.rows > mostRows) return null;

    parts.push(lines.join(""));
    state.warning ||= warning;
    self.redraw();
  }
  return parts;
}

async function* pagesOfSearch(parameters, options) {
  const query = { ...parameters, include_child_namespaces: true, format: "csv", fields: csv.columns.join(","), limit: page };

  // A page may be short or empty without being the last.
  do {
    const answer = await call("GET", "sys/leases/search", { ...options, query, raw: true });
    yield { lines: csv.linesOfTable(answer.body), warning: warningOf(answer) };
    query.after = answer.headers.get("X-Leasehold-Next");
  } while (query.after);
}

async function* pagesOfPast(parameters, options) {
  for await (const { leases, warning } of past.pages(parameters, options)) yield { lines: leases.map(csv.lineOfLease), warning };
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

function saved(self, { rows, name, warning, parameters }) {
  const which = parameters.existed_at ? "as they existed at that time" : "and none that are gone";

  return h("div", { key: "saved" },
    h("p", { class: "big", role: "status", "data-done": true }, `Saved ${plural(rows, "lease")} as `, h("code", null, name)),
    h("p", { class: "hint" }, `It has those of this namespace and below that the token may search, ${which}.`),
    note(warning),
    closeButton(self, "primary"));
}

function none(self, { warning, parameters }) {
  const gone = parameters.existed_at ? "" : ", and those that are gone are not exported";
  const all = h("a", { href: href("leases", "", { sort: "id" }, self.namespace), on: { click: self.close } }, "List all leases");

  return h("div", { key: "none" },
    h("p", { role: "alert" }, `Nothing was saved: no lease meets these filters${gone}. `, all),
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
