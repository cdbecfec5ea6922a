package rabbitmq

import (
	"cmp"
	"io"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/naming"
	"github.com/leasehold/leasehold/internal/lazy"
)

const (
	maxUserName     = 128 // bytes
	defaultTemplate = "{{.DisplayName | truncate 32}}-{{.RoleName | truncate 32}}"
)

// notForNames matches what would need escaping in an AMQP URL. A colon would also separate a virtual host in MQTT.
var notForNames = lazy.Regexp(`[^A-Za-z0-9_.-]`)

// namer makes the names of a role's users.
type namer struct {
	template      string    // username_template; empty for defaultTemplate
	display, role string    // the display name of the caller's token, and the name of the role
	now           time.Time // the time for the template
	random        io.Reader // the source for the random functions of the template
}

// name returns the name of a new user. Whatever the template gives, the name contains mark and random, and nothing that another cluster
// could take for its own mark.
func (n *namer) name(mark, random string) string {
	// If the template fails, its result is empty, and the name consists only of the mark and the random part.
	made, _ := n.expand(mark, random)

	// Every mark begins with "lh-", so that is changed wherever it does not begin this cluster's mark.
	parts := strings.Split(notForNames().ReplaceAllString(made, "_"), mark)
	for i, part := range parts {
		parts[i] = strings.ReplaceAll(part, "lh-", "lh_")
	}

	if made = strings.Join(parts, mark); len(made) <= maxUserName && backend.HasMark(made, mark) && strings.Contains(made, random) {
		return made
	}

	// The template's name is too long, or lacks the mark or the random part. What fits of it becomes the prefix of a valid name.
	end := backend.DefaultName(mark, random)
	prefix := strings.Trim(made[:min(len(made), maxUserName-len(end)-1)], "-")
	if prefix == "" {
		return end
	}
	return strings.ReplaceAll(prefix+"-", "lh-", "lh_") + end
}

// expand returns the template's result, unchanged.
func (n *namer) expand(mark, random string) (string, error) {
	return naming.Expand(cmp.Or(n.template, defaultTemplate), naming.Values{Now: n.now, Random: n.random, Fields: map[string]string{
		"DisplayName": n.display, "RoleName": n.role, "Mark": mark, "Random": random,
	}})
}

// checkNameTemplate returns an error for a template that is not allowed or fails with ordinary values.
func checkNameTemplate(text string) error {
	n := namer{template: text, display: "token", role: "role", random: naming.Zeros}
	_, err := n.expand("lh-00000000", "0")
	return err
}
