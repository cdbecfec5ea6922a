// The TLS mode of a database's URL, in the words of "connect -print". Many clients ignore a URL's options when it is pasted into their
// form, so people have to set the mode by hand.

const notSet = "not set in the URL: have the client verify the server, or it may connect unencrypted";

// MySQL's clients do not know the option "tls", so its values are translated.
const mysqlModes = new Map([
  ["false", "DISABLED"], ["preferred", "PREFERRED"], ["skip-verify", "REQUIRED"], ["true", "VERIFY_IDENTITY"],
]);

// tlsMode returns "" for a URL that is not a database's.
export function tlsMode(url) {
  const [, scheme = "", search = ""] = /^(\w+):[^?]*\??([^#]*)/.exec(url) ?? [];
  const options = new URLSearchParams(search);

  switch (scheme.toLowerCase()) {
    case "rediss":
      return "TLS (rediss://)";
    case "redis":
      return "no TLS (redis://)";
    case "postgres":
    case "postgresql":
      return options.get("sslmode")?.toLowerCase() || withoutMode(options);
    case "mysql":
    case "mariadb":
      return options.get("ssl-mode")?.toUpperCase() || mysqlModes.get(options.get("tls")?.toLowerCase()) || withoutMode(options);
    default:
      return "";
  }
}

// withoutMode does not claim that there is none if the URL has the option of another driver.
const withoutMode = (options) => ([...options.keys()].some((name) => /ssl|tls/i.test(name)) ? "see the options of the URL" : notSet);
