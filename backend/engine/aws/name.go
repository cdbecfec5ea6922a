package aws

import (
	"io"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/naming"
	"github.com/leasehold/leasehold/internal/lazy"
)

// Limits of names, in bytes.
const (
	maxUserName  = 64 // the longest name of an IAM user or of an assumed role's session
	maxTokenName = 32 // the longest name of a federated user
	nameRandom   = 20 // characters of a lease's random part in a name
	minRandom    = 10 // the fewest such characters, if space is short

	// namePrefix begins the default names, as in Vault, if there is room for it.
	namePrefix = "vault"
)

// The values of .Type in a template: typeToken for a federated user, and typeUser for all other credentials.
const (
	typeUser  = "IAM"
	typeToken = "STS"
)

// namer makes the names for the credentials of one role.
type namer struct {
	template string    // the username_template; empty for vault-<display name>-<role>-<mark>-<random>
	kind     string    // typeUser or typeToken
	display  string    // the display name of the caller's token
	role     string    // the name of the role
	now      time.Time // the time for the template
	random   io.Reader // the source for the random functions of the template
}

// max returns the length of the longest name that AWS accepts.
func (n *namer) max() int {
	if n.kind == typeToken {
		return maxTokenName
	}
	return maxUserName
}

// name returns the name for a lease, from the cluster's mark and the random part of the lease's ID. Whatever the template gives, the name
// contains the mark, enough of random to be unique, and no other cluster's mark.
func (n *namer) name(mark, random string) string {
	// The random part is shortened to fit beside the mark and a dash. room is what remains for a prefix, with a second dash.
	fit := min(nameRandom, max(minRandom, n.max()-len(mark)-1), len(random))
	random = random[:fit]
	room := n.max() - len(mark) - len(random) - len("--")

	if n.template == "" {
		return join(n.vaultPrefix(room), mark, random)
	}

	// A template that fails for these values does not fail the request, which gets the default name.
	made, err := n.expand(mark, random)
	if err != nil {
		return join(n.vaultPrefix(room), mark, random)
	}

	if made = safeName(made, mark, random); len(made) <= n.max() && backend.HasMark(made, mark) && strings.Contains(made, random) {
		return made
	}

	// The template's name is too long, or lacks the mark or the random part. What fits of it becomes the prefix of a valid name.
	made = safeName(made, "", "")
	return join(strings.TrimRight(made[:min(max(room, 0), len(made))], "-"), mark, random)
}

// expand runs the template.
func (n *namer) expand(mark, random string) (string, error) {
	return naming.Expand(n.template, naming.Values{Now: n.now, Random: n.random, Fields: map[string]string{
		"Type": n.kind, "DisplayName": n.display, "PolicyName": n.role, "RoleName": n.role, "Mark": mark, "Random": random,
	}})
}

// checkNameTemplate returns an error for a template that is not allowed or fails with ordinary values.
func checkNameTemplate(text string) error {
	if text == "" {
		return nil
	}

	for _, kind := range []string{typeUser, typeToken} {
		n := namer{template: text, kind: kind, display: "token", role: "role", random: naming.Zeros}
		if _, err := n.expand("lh-00000000", strings.Repeat("0", nameRandom)); err != nil {
			return err
		}
	}
	return nil
}

// cut returns at most the first length bytes of text.
func cut(text string, length int) string { return text[:min(length, len(text))] }

// join returns the parts of a name with dashes between them. The prefix may be empty.
func join(prefix, mark, random string) string {
	if prefix != "" {
		prefix += "-"
	}
	return prefix + mark + "-" + random
}

// vaultPrefix returns the part before the mark in Vault's form, vault-<display name>-<role>, in at most room bytes. It returns "" if that
// leaves only a few characters for the two names.
func (n *namer) vaultPrefix(room int) string {
	free := room - len(namePrefix+"--")
	if free < 6 {
		return ""
	}

	// The role may have half of the space, or more if the display name is short. The display name gets the rest.
	display, role := safeName(n.display, "", ""), safeName(n.role, "", "")
	role = cut(role, max(free/2, free-len(display)))

	name := namePrefix
	for _, text := range []string{cut(display, free-len(role)), role} {
		if text = strings.Trim(text, "-"); text != "" {
			name += "-" + text
		}
	}

	// The parts may form a mark when they are joined, as a display name that ends in "lh" does with the next dash.
	return safeName(name, "", "")
}

// notForNames matches a character that IAM does not allow in a name.
var notForNames = lazy.Regexp(`[^A-Za-z0-9_+=,.@-]`)

// safeName replaces characters that IAM does not allow by "_". It also changes anything that looks like the mark of another
// cluster, because that cluster would treat the user as its own. The given mark and random part stay unchanged.
func safeName(text, mark, random string) string {
	text = notForNames().ReplaceAllString(text, "_")
	if mark == "" {
		return strings.ReplaceAll(text, "lh-", "lh_")
	}

	// Control characters are placeholders for the parts that stay; the text contains no others at this point.
	text = strings.ReplaceAll(text, mark, "\x00")
	text = strings.ReplaceAll(text, random, "\x01")
	text = strings.ReplaceAll(text, "lh-", "lh_")
	return strings.NewReplacer("\x00", mark, "\x01", random).Replace(text)
}
