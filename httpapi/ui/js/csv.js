// The auditor's file, as "lease search -format=csv" writes it. A test compares the files of both.

import { Failure } from "./api.js";

export const columns = ["namespace", "engine", "mount", "role", "username", "display_name", "auth", "auth_role", "auth_namespace",
  "address", "issue_time", "status", "expire_time", "end_time", "id", "holder", "creator", "creator_auth", "creator_auth_namespace"];

// These hold names that users have chosen.
const nameColumns = new Set([...columns.slice(0, columns.indexOf("auth_namespace")), "holder", "creator"]);

// Without a byte-order mark, Excel reads the file in a local code page, and garbles names.
export const titles = `\ufeff${columns.join(",")}\n`;

// linesOfTable returns the lines of the file for a table that the server has written.
export function linesOfTable(text) {
  const lines = [];
  let cells = [];
  let length = 0;

  for (const [whole, cell, end] of text.matchAll(/("[^"]*(?:""[^"]*)*"|[^",\n]*)([,\n])/gy)) {
    length += whole.length;
    cells.push(cell);
    if (end === "\n") {
      lines.push(line(cells));
      cells = [];
    }
  }

  if (length !== text.length || cells.length) throw new Failure(502, ["a response was cut short, or is no table"]);
  return lines.slice(1);
}

// lineOfLease returns the line of the file for a lease of a JSON response.
export function lineOfLease(lease) {
  const { creator, ...requester } = lease.requester ?? {};
  const values = {
    ...lease,
    ...requester,
    creator: creator?.display_name,
    creator_auth: (creator?.auth ?? "") + (creator?.auth_role ?? ""),
    creator_auth_namespace: creator?.auth_namespace,
  };

  return line(columns.map((column, i) => {
    const text = values[column] ?? "";
    if (column.endsWith("_time")) return text.replace(/\.\d+/, "");

    const isNegativeNumber = i > 0 && /^-\d+$/.test(text);
    return quoted(isNegativeNumber ? text : withoutFormulas(text));
  }));
}

const line = (cells) => `${cells.map((cell, i) => (nameColumns.has(columns[i]) ? asText(cell) : cell)).join(",")}\n`;

// withoutFormulas puts an apostrophe wherever a formula could begin, also for a reader that splits rows at another separator.
const withoutFormulas = (text) => text.replace(/((?:^|[;\t| \r\n])"*)(?=[=+\-@＝＋－＠])/g, "$1'");

const quoted = (text) => (/[",\r\n]|^\p{White_Space}|^\\\.$/u.test(text) ? `"${text.replaceAll('"', '""')}"` : text);

// converted matches what a spreadsheet would read as a number, a date or a truth value, and wholeNumber those that it would show unchanged.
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
