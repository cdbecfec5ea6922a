package core

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// adoptURL checks the connection's URL. If the URL was sent with this write and contains an account, it moves that to Username and
// Password, where it replaces the stored one.
func (c *Connection) adoptURL(in *field.Reader) error {
	// Adopt refuses an account in the URL that differs from the fields. It must be compared with the fields of this write only, and not
	// with the stored ones.
	sent := c.Settings()
	sent.Username, sent.Password = "", ""
	if in.Has("connection_url") {
		sent.Username, sent.Password = in.String("username"), in.String("password")
	}
	if err := c.Dialect().Adopt(sent); err != nil || !in.Has("connection_url") {
		return err
	}

	c.URL, c.Username, c.Password = sent.URL, cmp.Or(sent.Username, c.Username), cmp.Or(sent.Password, c.Password)
	return nil
}

// checkUsername returns an error if the URL needs a username and the connection has none. A write with verify_connection=false only gets
// advice, because the username may follow in another write.
func (c *Connection) checkUsername(in *field.Reader) (advice []string, err error) {
	if c.Username != "" || !strings.Contains(c.URL, "{{username}}") {
		return nil, nil
	}

	if !in.Bool("verify_connection", true) {
		return []string{"connection_url has {{username}}, but username is empty: nothing can be issued or revoked until you write one"}, nil
	}
	return nil, lease.Errorf(lease.Invalid, "username: connection_url has {{username}}, so it must not be empty")
}

// accountInURL returns the account in the connection_url of a request as values of the fields username and password, so that policies on
// those fields apply to it. If no known plugin is sent, the URL is read by the rules of every plugin, so each value is a list.
func (reg *Registry) accountInURL(params map[string]any) map[string]any {
	says := make(map[string]any)
	text, err := field.ParseString(params["connection_url"])
	if err != nil || text == "" || len(text) > dialect.MaxText {
		return says
	}

	possible := reg.all
	if plugin, _ := params["plugin_name"].(string); reg.byPlugin[plugin].Dialect != nil {
		possible = []dialect.Dialect{reg.byPlugin[plugin].Dialect}
	}

	var users, passwords []any
	for _, d := range possible {
		c := &dialect.Connection{URL: text}
		if !d.MayNameAccount(text) || d.Adopt(c) != nil {
			continue
		}
		if user := d.User(c); user != "" {
			users = append(users, user)
		}
		if c.Password != "" {
			passwords = append(passwords, c.Password)
		}
	}

	if users != nil {
		says["username"] = users
	}
	if passwords != nil {
		says["password"] = passwords
	}
	return says
}

// namesOnlyUser reports whether a URL contains the name of the account, but not its password. d may be nil.
func namesOnlyUser(d dialect.Dialect, url string) bool {
	c := &dialect.Connection{URL: url}
	return d != nil && url != "" && len(url) <= dialect.MaxText && d.Adopt(c) == nil && c.Username != "" && c.Password == ""
}
