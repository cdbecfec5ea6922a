package webhook_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
)

func TestMaxHolders(t *testing.T) {
	m := newMount(t, webhook.Options{})
	m.write("config", map[string]any{"allowed_hosts": "a.test"})
	m.write("roles/ci", map[string]any{"revoke_url": "https://a.test/r", "secret": strings.Repeat("k", webhook.MinSecret)})
	wait := map[string]any{"wait": "3s"}

	if _, err := m.handle(backend.Write, "roles/ci", map[string]any{"max_holders": "-1"}); err == nil {
		t.Error("a negative limit was accepted")
	}

	resp, err := m.handle(backend.Write, "roles/ci", map[string]any{"max_holders": "2"})
	if err != nil || resp == nil {
		t.Errorf("without an inventory: got %v and %v, want a warning", resp, err)
	} else if !strings.Contains(strings.Join(resp.Warnings, ""), "inventory_url") {
		t.Errorf("without an inventory: warnings = %q, want one about inventory_url", resp.Warnings)
	}
	m.write("roles/ci", map[string]any{"inventory_url": "https://a.test/i"})
	if got := m.prepare("ci", wait).Exclusive; got == nil || *got != (backend.Exclusive{Limit: 2, Wait: 3 * time.Second}) {
		t.Errorf("after a write of another field: got %+v, want the limit and the wait", got)
	}
	m.write("roles/ci", map[string]any{"max_holders": "0"})
	if got := m.prepare("ci", wait).Exclusive; got != nil {
		t.Errorf("with 0: got %+v, want no limit", got)
	}
}
