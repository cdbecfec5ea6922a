//go:build manual

package neighbours

import (
	"fmt"
	"net/http"
	"strings"
)

// The scenarios in this file store data until they are refused.

// largeValue is about the largest value that kv stores.
var largeValue = encode(fields{"value": strings.Repeat("x", 250<<10)})

// wrapData wraps data of the largest size for 32 days, and asks for wrapped responses without a token.
func wrapData(l *loudTeam) {
	wrap := request{
		path:   "sys/wrapping/wrap",
		body:   encode(fields{"value": strings.Repeat("x", 90<<10)}),
		header: http.Header{"X-Vault-Wrap-Ttl": {"768h"}},
	}
	l.crowd(24, l.Nodes, func(node string, _ int) { l.send(node, wrap) })

	// The response repeats the unknown parameter in a warning.
	anonymous := request{
		path:   "sys/internal/ui/mounts?" + strings.Repeat("x", 30<<10) + "=1",
		header: http.Header{"X-Vault-Wrap-Ttl": {"768h"}, "X-Vault-Token": nil},
	}
	l.crowd(24, l.Nodes, func(node string, _ int) { l.send(node, anonymous) })

	l.sustain(l.calls("responses wrapped", succeeded, 100), l.refusedForSpace())
}

// fillKV writes new values of the largest size.
func fillKV(l *loudTeam) {
	l.admin.mount("secret", "kv")

	l.crowd(24, l.Nodes, func(node string, n int) { l.send(node, request{path: fmt.Sprint("secret/", n), body: largeValue}) })
	l.sustain(l.calls("values of 250 KiB", succeeded, 100), l.refusedForSpace())
}
