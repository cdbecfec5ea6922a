//go:build integration

package conformance

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	vault "github.com/hashicorp/vault/api"
	bao "github.com/openbao/openbao/api/v2"
)

// auditSDK is the part of both clients that deals with audit devices.
type auditSDK struct {
	enable  func(path string, options map[string]string) error
	list    func() (any, error)
	disable func(path string) error
	hash    func(path, input string) (string, error)
}

func auditOf(c sdk) auditSDK {
	switch c := c.(type) {
	case *vaultClient:
		sys := c.c.Sys()
		return auditSDK{
			func(path string, options map[string]string) error {
				return sys.EnableAuditWithOptions(path,
					&vault.EnableAuditOptions{Type: "file", Description: "of the test", Options: options, Local: true})
			},
			func() (any, error) { return sys.ListAudit() }, sys.DisableAudit, sys.AuditHash,
		}

	case *baoClient:
		sys := c.c.Sys()
		return auditSDK{
			func(path string, options map[string]string) error {
				return sys.EnableAuditWithOptions(path,
					&bao.EnableAuditOptions{Type: "file", Description: "of the test", Options: options, Local: true})
			},
			func() (any, error) { return sys.ListAudit() }, sys.DisableAudit, sys.AuditHash,
		}
	}

	panic(fmt.Sprintf("%T is not known", c))
}

// TestClientsAudit: both clients enable, list, query and disable audit devices through any node, and all nodes return the same
// hash.
func TestClientsAudit(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := unique("audit")
		ok(t, auditOf(at(1)).enable(path, map[string]string{"file_path": "discard", "hmac_accessor": "false"}))
		listed, err := json.Marshal(must[any](t)(auditOf(at(2)).list()))
		ok(t, err)
		for _, want := range []string{`"` + path + `/":`, `"of the test"`, `"file_path":"discard"`, `"hmac_accessor":"false"`} {
			if !strings.Contains(string(listed), want) {
				t.Errorf("listed %s, want %s in it", listed, want)
			}
		}

		refused(t, at(3), auditOf(at(3)).enable(path, map[string]string{"file_path": "discard"}), 400)
		refused(t, at(3), auditOf(at(3)).enable(path+"2", map[string]string{"file_path": "/none/at/all"}), 400)

		first := must[string](t)(auditOf(at(1)).hash(path, "hvs.x"))
		if !strings.HasPrefix(first, "hmac-sha256:") {
			t.Errorf("the hash is %s, want hmac-sha256: at its beginning", first)
		}
		for node := 2; node <= 3; node++ {
			again := must[string](t)(auditOf(at(node)).hash(path, "hvs.x"))
			if again != first {
				t.Errorf("node %d says %s, node 1 %s", node, again, first)
			}
		}
		if other := must[string](t)(auditOf(at(1)).hash(path, "hvs.y")); other == first {
			t.Error("another value has the same hash")
		}

		ok(t, auditOf(at(2)).disable(path))
		_, err = auditOf(at(1)).hash(path, "hvs.x")
		refused(t, at(1), err, 400)
		ok(t, auditOf(at(3)).disable(path))
	})
}
