// The server's notes are written for the command line. Here they lose their commands and flags, since the page has links for those.

const notIncluded = "the namespaces below this one are not included";

const rewrites = [
  [/the namespaces below this one were not searched(: choose one with -namespace)?/, notIncluded],
  [/: add -all-namespaces/, ""],
  [/is in another namespace than this request: use -namespace=([^\s,]+), or the header X-Vault-Namespace/, "belongs to the namespace $1"],
  [/, and write (".*?")/, ", as $1"],
  [/, and a path within that namespace/, ""],
  [/"leasehold lease search -namespace=(\S+) -status=ended"/g, "the ended leases of $1"],
  [/"leasehold lease search" finds the leases that still exist, .*? such as lh-0a1b2c3d-([,;] )?/, ""], // the page searches both
  [/which -auth does not cover here/, "which the filter Login does not cover here"],
  [/as in -auth=/, "as in "],
  [/: a preview lists them, and -include-orphans ends them/, ""],
];

// inPlainWords returns notes of the server as the page shows them.
export function inPlainWords(text) {
  const rewritten = rewrites.reduce((result, [pattern, words]) => result.replace(pattern, words), text);
  return rewritten.replace(/[,;] $/, "");
}

// targetError returns the error of an attempt to destroy a credential. It loses the mark of the last quick attempt, and the name of the
// step that has failed becomes a sentence: here, a login is that of a person.
export function targetError(text) {
  return text.replace(/^out of retries: /, "")
    .replace("end the login: it is disabled", "the database user is disabled")
    .replace("end the login: ", "the database user could not be removed: ");
}

// otherNamespace returns where a note in plain words says that a name belongs, and how it is written there: {namespace, name}. It returns
// null for other notes.
export function otherNamespace(text) {
  const found = /"([^"]*)" belongs to the namespace ([^\s,;]+)(?:, as "([^"]*)")?/.exec(text);
  if (!found) return null;

  // A name that is only the path of the namespace stands for everything in it.
  const [, asked, namespace, there] = found;
  const isNamespace = `/${namespace}`.endsWith(`/${asked.replace(/\/$/, "")}`);
  return { namespace, name: there ?? (isNamespace ? "" : asked) };
}

// leavesOutBelow reports whether a note in plain words says that a result is only that of one namespace.
export const leavesOutBelow = (text) => text.includes(notIncluded);
