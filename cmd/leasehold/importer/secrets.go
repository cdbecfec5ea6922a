package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
)

// Secrets has the fields that the old server does not show, by the path of their object. Other fields in it replace those of the
// old server, such as the name of an account. An empty text counts as missing.
type Secrets map[string]map[string]any

// ParseSecrets reads a secrets file. Its errors do not quote the text.
func ParseSecrets(text []byte) (Secrets, error) {
	const form = `write it as {"database/config/main": {"password": "..."}}`
	decoder := json.NewDecoder(strings.NewReader(string(text)))
	decoder.UseNumber()

	// The decoder's own errors are not passed on, because they can quote the text.
	var secrets Secrets
	err := decoder.Decode(&secrets)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, fmt.Errorf("line %d is not valid JSON: %s", 1+strings.Count(string(text[:syntax.Offset]), "\n"), form)
	}
	if err != nil || decoder.More() {
		return nil, errors.New("it is not one JSON object with an object for each path: " + form)
	}
	return secrets, nil
}

// of returns a new map with the fields that are given for a path, without the empty ones.
func (s Secrets) of(path string) values {
	given := values{}
	for name, value := range s[path] {
		if value != nil && value != "" {
			given[name] = value
		}
	}
	return given
}

// changedHere are the secrets that a rotation or their owner may have changed since they were imported. The secrets file still has the
// original values, so an overwrite sends them only if it needs the secrets again: see compare.
var changedHere = []string{"password", "password_hash", "secret_key", "secret"}

// askFor notes which of the secrets are not in want, and gives the object the status NeedsSecret if there are any. A password_hash can take
// the place of a password.
func (item *Item) askFor(secrets []string, want values) {
	for _, name := range secrets {
		if !want.has(name) && !(name == "password" && want.has("password_hash")) {
			item.Secrets = append(item.Secrets, name)
		}
	}

	// A Leasehold masks settings such as sslpassword. The rest of the URL is no secret, and is compared.
	if strings.Contains(want.text("connection_url"), "=*****") {
		item.Secrets = append(item.Secrets, "connection_url")
	}

	switch missing := strings.Join(item.Secrets, ", "); {
	case missing == "":
	case item.Status == Differs:
		item.set(NeedsSecret, "%s, since it differs %s", missing, item.Reason)
	default:
		item.set(NeedsSecret, "%s", missing)
	}
}

// unused returns the paths in the file that no item has.
func (s Secrets) unused(items []*Item) []string {
	rest := maps.Clone(s)
	for _, item := range items {
		delete(rest, item.Path)
	}
	return slices.Sorted(maps.Keys(rest))
}

// NeedsSecrets reports whether an object lacks a secret.
func (r *Report) NeedsSecrets() bool {
	return slices.ContainsFunc(r.Items, func(item *Item) bool { return len(item.Secrets) > 0 })
}

// Skeleton returns a secrets file with all that is given, and an empty value for each further secret that the report asks for;
// nil if there is none to add.
func (r *Report) Skeleton(given Secrets) []byte {
	all, added := Secrets{}, false
	maps.Copy(all, given)
	for _, item := range r.Items {
		for _, name := range item.Secrets {
			if _, listed := all[item.Path][name]; !listed {
				// The fields of a path are copied, so that those of given stay as they are.
				fields := values{name: ""}
				fields.merge(all[item.Path])
				all[item.Path], added = fields, true
			}
		}
	}
	if !added {
		return nil
	}

	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")

	// Encoding cannot fail, because all values were read as JSON.
	_ = encoder.Encode(all)
	return text.Bytes()
}

// passwordSetting matches a password in a connection string, also in one that is percent-encoded.
var passwordSetting = lazy.Regexp(`(?i)(password(?:=|%3D))(?:'(?:\\.|[^'\\])*'|\S+)`)

// secretsIn returns the fields of an object's write that no message may show.
func (p *Plan) secretsIn(item *Item, body values) values {
	secrets := p.options.Secrets.of(item.Path)
	if body.has("password") {
		secrets["password"] = body["password"]
	}
	return secrets
}

// scrub replaces the secrets in a server's message by their names, and the password in any connection string too. It leaves the username,
// which is no secret.
func scrub(message string, secrets values) string {
	for _, name := range secrets.names() {
		if secret := secrets.text(name); secret != "" && name != "username" {
			message = strings.ReplaceAll(message, secret, "<"+name+">")
		}
	}
	return passwordSetting().ReplaceAllString(message, "$1<password>")
}
