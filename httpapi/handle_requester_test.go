package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// TestRequesterIsShown checks that a lease shows who requested it and from which address, also if another node than the leader
// received the request, and after its token is gone.
func TestRequesterIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.Enable("failing/", "fake", lease.MountConfig{RevokeAttempts: 1})
		bot := p.NewToken(p.Root(), tokens.Request{Policies: []string{"root"}, DisplayName: "build-bot", TTL: time.Hour})
		expected := fmt.Sprintf("map[accessor:%s address:10.1.2.3 auth:auth/token/ auth_namespace:root "+
			"display_name:token-build-bot holder:token-build-bot]", bot.Token.Accessor)

		issued := p.via("GET", "failing/creds/r", bot.Bearer, "", from("[::ffff:10.1.2.3]:4567"))
		want(t, "issue", issued, 200)
		id := issued.str("lease_id")

		shown := func(when string) {
			t.Helper()
			looked := p.via("PUT", "sys/leases/lookup", "root", `{"lease_id":"`+id+`"}`)
			if got := fmt.Sprint(looked.data()["requester"]); got != expected {
				t.Errorf("%s, a lookup shows %s, want %s", when, got, expected)
			}

			dir, name := id[:strings.LastIndexByte(id, '/')], id[strings.LastIndexByte(id, '/')+1:]
			info, _ := p.root("LIST", "sys/leases/lookup/"+dir+"?details=true&limit=10", "").data()["key_info"].(map[string]any)
			one, _ := info[name].(map[string]any)
			if got := fmt.Sprint(one["requester"]); got != expected {
				t.Errorf("%s, a list shows %s, want %s", when, got, expected)
			}
		}

		shown("while it is active")
		want(t, "revoke the token", p.root("PUT", "auth/token/revoke-accessor", `{"accessor":"`+bot.Token.Accessor+`"}`), 204)
		shown("while it is being revoked")
	})
}
