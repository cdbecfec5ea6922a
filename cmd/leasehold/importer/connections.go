package importer

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// These split a connection's URL into its scheme, the user, the password and the rest, as the drivers do. In the form of MySQL, which has
// no scheme, the account ends at the last @ before the last slash, so a password can contain @ and /.
var (
	accountInURL = lazy.Regexp(`^(\w+://)([^:/]+):([^/?]*)(@.*)$`)
	accountInDSN = lazy.Regexp(`^()([^:/= ]+):(.*)(@[^@]*/[^/]*)$`)
)

// flattenConnection turns the response for a database connection into a request. The fields of connection_details move to the top level,
// and the account moves from the URL to the fields username and password.
func flattenConnection(v values) {
	v.merge(v.object("connection_details"))
	delete(v, "connection_details")
	keepTLSMode(v)

	// PostgreSQL also takes the account as settings: in a string of keywords, or in the query of a URL.
	address := v.text("connection_url")
	if keywordForm().MatchString(address) {
		liftAccount(v, keywordSetting(), unquoteKeyword)
		return
	}
	if strings.HasPrefix(address, "postgres") {
		liftAccount(v, querySetting(), unescapeQuery)
	}
	liftAccountBeforeHost(v)
}

var (
	// verifiesTLS matches a URL that has the server verified, and namesTLSMode one that has any mode.
	verifiesTLS  = lazy.Regexp(`^(rediss|valkeys):|\bsslmode\s*=\s*'?verify-full|[?&]tls=true`)
	namesTLSMode = lazy.Regexp(`\b(sslmode\s*=|tls=)`)
)

// keepTLSMode declines the default of new connections for one that does not verify its server. That server may have no TLS, and no lease
// could be ended there.
func keepTLSMode(v values) {
	if !v.has("tls") && !v.has("tls_by_default") && !v.has("tls_ca") && !verifiesTLS().MatchString(v.text("connection_url")) {
		v["tls"] = false
	}
	delete(v, "tls_by_default")
}

// keepTLSOfNewServer takes back the decline of keepTLSMode for a connection that exists here. An overwrite must not turn its TLS off.
func keepTLSOfNewServer(want, have values) {
	if want["tls"] != false {
		return
	}

	delete(want, "tls")
	if mode, isShown := have["tls"]; isShown {
		want["tls"] = mode
	}
}

// warnOfClearText says that a connection stays without verified TLS although nobody has asked for that.
func warnOfClearText(item *Item, want values) {
	if want["tls"] == false && !namesTLSMode().MatchString(want.text("connection_url")) && item.Status == New {
		item.warn("it keeps its mode, so passwords may cross the network in clear: " +
			"if its server has TLS, add tls=true and tls_ca to the secrets file")
	}
}

// liftAccountBeforeHost replaces the user:password@ of a URL by placeholders, and moves the user to the field username. The password is not
// kept, since it is usually masked.
func liftAccountBeforeHost(v values) {
	address := v.text("connection_url")
	m := accountInURL().FindStringSubmatch(address)
	if _, rest, _ := strings.Cut(address, ":"); !strings.HasPrefix(rest, "//") {
		m = accountInDSN().FindStringSubmatch(address)
	}
	if m == nil {
		return
	}

	// Nothing is left to do if the password is a placeholder, and the user is one too or has its field already.
	if isLifted := strings.Contains(m[2], "{{") || v.text("username") != ""; isLifted && m[3] == "{{password}}" {
		return
	}

	// Only a URL percent-encodes its user. The form of MySQL has it as it is.
	scheme, user, rest := m[1], m[2], m[4]
	if plain, err := url.PathUnescape(user); err == nil && scheme != "" {
		user = plain
	}
	v["connection_url"] = scheme + "{{username}}:{{password}}" + rest
	if !strings.Contains(user, "{{") {
		v["username"] = user
	}
}

// decodeConnection undoes the encoding that Vault applies to the connection string in a response.
func decodeConnection(v values) {
	if details := v.object("connection_details"); details.has("connection_url") {
		details["connection_url"] = undoEncoding(details.text("connection_url"))

		// Vault's plugins with a URL return this field if it was written, but ignore it.
		delete(details, "tls")
	}
}

// undoEncoding returns a connection string as it was written. To mask a password, Vault parses each one as a URL and prints it again,
// which percent-encodes one without a scheme as if it were a path.
func undoEncoding(address string) string {
	// Only a string without a scheme that looks exactly like a printed URL can have been encoded in this way.
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "" || u.Host != "" || u.String() != address {
		return address
	}

	plain := u.Path
	if u.RawQuery != "" || u.ForceQuery {
		plain += "?" + u.RawQuery
	}
	if u.Fragment != "" {
		plain += "#" + u.Fragment
	}
	return plain
}

// These read PostgreSQL's settings, as in "host=db user=app password='a b'" and after the ? of a URL. The groups of a setting are
// what precedes its name, the name and the value.
var (
	keywordForm    = lazy.Regexp(`^\s*\w+\s*=`)
	keywordSetting = lazy.Regexp(`(\s*)(\w+)\s*=\s*('(?:\\.|[^'\\])*'|(?:\{\{[^}]*\}\}|\\.|\S)*)`)
	keywordEscape  = lazy.Regexp(`\\(.)`)
	querySetting   = lazy.Regexp(`([?&])(\w+)=([^&]*)`)
	placeholder    = lazy.Regexp(`\{\{\s*(username|password)\s*\}\}`)
)

// unquoteKeyword removes the quotes and the backslash escapes from the value of a keyword setting.
func unquoteKeyword(value string) string {
	if len(value) > 1 && value[0] == '\'' {
		value = value[1 : len(value)-1]
	}
	return keywordEscape().ReplaceAllString(value, "$1")
}

// unescapeQuery decodes the value of a setting in a URL's query. A malformed one is returned as it is.
func unescapeQuery(value string) string {
	if plain, err := url.PathUnescape(value); err == nil {
		return plain
	}
	return value
}

// liftAccount moves the settings user and password, which Vault does not mask, to their fields. This server takes a password only
// there, and the secrets file can replace them.
func liftAccount(v values, setting *regexp.Regexp, decode func(string) string) {
	account, fields := values{}, map[string]string{"user": "username", "password": "password"}
	address := setting.ReplaceAllStringFunc(v.text("connection_url"), func(text string) string {
		m := setting.FindStringSubmatch(text)
		name, value := fields[m[2]], decode(m[3])
		if name == "" || value == "" || placeholder().MatchString(value) {
			return text
		}
		account[name] = value
		return m[1] + m[2] + "={{" + name + "}}"
	})

	// The result is used only if it has a password: an account without one needs no secret.
	if strings.Contains(address, "{{password}}") {
		v["connection_url"] = address
		v.merge(account)
	}
}

// connectionSecrets returns the secret fields that a database connection needs. An account with a client certificate needs a password only
// if the URL asks for one.
func connectionSecrets(v values) (secrets []string) {
	if strings.Contains(v.text("connection_url"), "{{password}}") || (v.has("username") && !v.has("tls_certificate")) {
		secrets = append(secrets, "password")
	}
	return slices.Concat(secrets, with("tls_certificate", "private_key")(v), with("sentinel_username", "sentinel_password")(v))
}
