package core

import (
	"maps"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// mask is what reads show in place of a secret in connection_url. The account's password is not there: adoptURL has moved it to its field.
const mask = "*****"

// secretNames are the settings of connection strings whose values are secrets. They are masked whatever the dialect is.
const secretNames = `(?:sslpassword|password|oauth_client_secret|scram_client_key|scram_server_key)`

// These match such a setting in a URL, and in a string of the form "host=db user=app". The groups are the setting up to its value, and the
// value.
var (
	secretInQuery    = lazy.Regexp(`([?&]` + secretNames + `=)([^&]+)`)
	secretInKeywords = lazy.Regexp(`(\b` + secretNames + `\s*=\s*)('(?:\\.|[^'\\])*'|(?:\{\{[^}]*\}\}|\\.|\S)+)`)
	keywordForm      = lazy.Regexp(`^\s*\w+\s*=`)
)

// placeholder matches a value that only stands for the field password.
var placeholder = lazy.Regexp(`^'?\{\{\s*password\s*\}\}'?$`)

// secretSettings returns the expression that finds the secrets in a connection_url.
func secretSettings(url string) *regexp.Regexp {
	if keywordForm().MatchString(url) {
		return secretInKeywords()
	}
	return secretInQuery()
}

// maskURL returns a connection_url as reads show it.
func maskURL(url string) string {
	settings := secretSettings(url)
	return settings.ReplaceAllStringFunc(url, func(setting string) string {
		m := settings.FindStringSubmatch(setting)
		if placeholder().MatchString(m[2]) {
			return setting
		}
		return m[1] + mask
	})
}

// writtenURL returns the connection_url that a read is based on, with its secrets.
func (c *Connection) writtenURL() string {
	if sent, ok := c.Sent.Details["connection_url"].(string); ok {
		return sent
	}
	return c.URL
}

// unmaskParams returns the parameters of a write to the stored connection c. If connection_url is the one that a read has shown, it gets
// its secrets back. Any other URL with a mask is refused: policies have judged it without the secret, which may change what it means.
func (c *Connection) unmaskParams(params map[string]any) (map[string]any, error) {
	sent, _ := params["connection_url"].(string)
	for _, m := range secretSettings(sent).FindAllStringSubmatch(sent, -1) {
		if strings.Trim(m[2], "'") != mask {
			continue
		}
		if sent != maskURL(c.writtenURL()) {
			return nil, lease.Invalidf("connection_url has %s, which reads show in place of a secret: a new URL needs the real value", mask)
		}

		params = maps.Clone(params)
		params["connection_url"] = c.writtenURL()
		break
	}
	return params, nil
}
