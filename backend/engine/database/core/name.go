package core

import (
	"io"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/naming"
)

// Limits of names.
const (
	minNameRandom = 10 // the minimum number of characters that a name takes from the lease's random part
	nameRandom    = 24 // the maximum number of those characters
	namePart      = 8  // the maximum number of characters from the display name, and from the role
)

// namer makes the names of a role's logins.
type namer struct {
	template string // the connection's username_template; empty for v-<display name>-<role>-<mark>-<random>
	plain    bool   // names may have only a-z, 0-9 and _
	max      int    // the maximum length of a name at the server, in bytes

	// These are the inputs of the template and of the default form.
	display string // the display name of the caller's token
	role    string
	now     time.Time
	random  io.Reader // the source for the random functions of the template
}

// LoginNamer returns the function with which the lessor chooses the name of a role's login, which it stores in the intent.
func (c *Connection) LoginNamer(req *backend.Request, role string) func(mark, random string) string {
	n := &namer{
		template: c.NameTemplate,
		plain:    c.PlainNames,
		max:      c.Dialect().Traits().MaxLoginName,
		role:     role,
		now:      req.Now.Std(),
		random:   req.Random,
	}
	if req.Token != nil {
		n.display = req.Token.DisplayName
	}
	return n.name
}

// name returns the name of a login. Whatever the template gives, the name contains the mark and enough of random to be unique,
// and consists of letters, digits, "_" and single dashes.
func (n *namer) name(mark, random string) string {
	if n.plain {
		return dialect.PlainName(n.compose(dialect.PlainName(mark), dialect.PlainName(random)))
	}
	return n.compose(mark, random)
}

// compose builds a name from the template, or in the default form if there is none.
func (n *namer) compose(mark, random string) string {
	// The random part is shortened, down to minNameRandom, so that three characters each of the display name and the role fit.
	fit := min(nameRandom, max(minNameRandom, n.max-len("v-xxx-xxx-")-len(mark)-1), len(random))
	random = random[:fit]

	// This many bytes are left for what comes before the mark.
	room := n.max - len(mark) - len(random) - 1

	if n.template == "" {
		return n.vaultPrefix(room) + mark + "-" + random
	}

	made, err := n.expand(mark, random)
	made = safeName(made)
	if err == nil && len(made) <= n.max && strings.Contains(made, mark) && strings.Contains(made, random) {
		return made
	}

	// The template has failed, or its result is too long or lacks the mark or the random part. As much of it as fits becomes the prefix.
	if len(made) > room-1 {
		made = made[:max(room-1, 0)]
	}
	made = strings.TrimRight(made, "-")
	if made != "" {
		made += "-"
	}
	return made + mark + "-" + random
}

// vaultPrefix returns the part before the mark in Vault's form, v-<display name>-<role>-, shortened to at most room bytes. It is empty if
// there is too little room.
func (n *namer) vaultPrefix(room int) string {
	// The display name and the role get equal shares of what the "v" and the three dashes leave.
	part := min(namePart, (room-len("v---"))/2)
	if part < 1 {
		return ""
	}

	name := "v-"
	for _, text := range []string{n.display, n.role} {
		text = safeName(text)
		text = strings.Trim(text[:min(part, len(text))], "-")
		if text != "" {
			name += text + "-"
		}
	}
	return name
}

// safeName replaces characters other than letters, digits, "_" and "-" by "_". It also removes dashes at the beginning, and shortens each
// run of dashes to one, since two of them begin a comment in SQL.
func safeName(text string) string {
	out := make([]byte, 0, len(text))
	for _, r := range text {
		switch {
		case r == '-' && (len(out) == 0 || out[len(out)-1] == '-'):
		case r < 0x80 && (r == '-' || r == '_' || strings.IndexByte(naming.Alphabet, byte(r)) >= 0):
			out = append(out, byte(r))
		default:
			out = append(out, '_')
		}
	}
	return string(out)
}

// expand runs the template.
func (n *namer) expand(mark, random string) (string, error) {
	return naming.Expand(n.template, naming.Values{Now: n.now, Random: n.random, Fields: map[string]string{
		"DisplayName": n.display, "RoleName": n.role, "Mark": mark, "Random": random,
	}})
}

// checkNameTemplate returns an error for a template that is not allowed, or that fails with sample values.
func checkNameTemplate(text string) error {
	if text == "" {
		return nil
	}

	n := namer{template: text, display: "token", role: "role", now: time.Unix(0, 0), random: naming.Zeros}
	_, err := n.expand("lh-00000000", strings.Repeat("0", minNameRandom))
	return err
}
