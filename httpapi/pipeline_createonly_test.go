package httpapi_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestCreateAloneChangesNothing(t *testing.T) {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{rabbitmq.New(rabbitmq.Options{Dialer: dialtest.InMemory()})}})
	r.Enable("mq/", "rabbitmq", lease.MountConfig{})
	creator := r.policyToken("creator", `path "mq/*" { capabilities = ["create"] }`)
	updater := r.policyToken("updater", `path "mq/*" { capabilities = ["update"] }`)

	for path, body := range map[string]string{"mq/roles/a": `{"tags":"management"}`, "mq/config/lease": `{"ttl":60}`} {
		var denied atomic.Int32
		var calls sync.WaitGroup
		for range 8 {
			calls.Go(func() {
				if r.call("POST", path, creator, body).status == 403 {
					denied.Add(1)
				}
			})
		}
		calls.Wait()

		if denied.Load() != 7 {
			t.Errorf("%s: %d of 8 creations were denied, want all but one", path, denied.Load())
		}

		want(t, "update changes", r.call("POST", path, updater, body), 204)
	}

	want(t, "update creates", r.call("POST", "mq/roles/b", updater, `{"tags":"management"}`), 204)
}

func TestWhatCreateAloneAndUpdateAloneMayDo(t *testing.T) {
	const hook = `{"secret":"correct-horse-battery-staple","issue_url":"https://ci.test/","revoke_url":"https://ci.test/"}`
	settings := [][2]string{
		{"aws/config/lease", `{"lease":"1h","lease_max":"2h"}`},
		{"aws/roles/a", `{"credential_type":"iam_user","iam_groups":"readers"}`},
		{"hooks/config", `{"allowed_hosts":"ci.test"}`},
		{"hooks/roles/a", hook},
	}

	for _, tc := range [][2]string{{"create", "leader"}, {"create", "follower"}, {"update", "leader"}, {"update", "follower"}} {
		capability, entry := tc[0], tc[1]
		synctest.Test(t, func(t *testing.T) {
			dialer := dialtest.InMemory()
			p := newPairOf(t, newRigWith(t, lessortest.Options{Backends: []backend.Backend{
				aws.New(aws.Options{Dialer: dialer}), webhook.New(webhook.Options{Dialer: dialer}),
				rabbitmq.New(rabbitmq.Options{Dialer: dialer}), lock.New(),
			}}))
			for path, kind := range map[string]string{"aws/": "aws", "hooks/": "webhook", "mq/": "rabbitmq", "mutex/": "lock"} {
				p.Enable(path, kind, lease.MountConfig{})
			}

			token, call := p.policyToken("only", `path "*" { capabilities = ["`+capability+`"] }`), p.call
			if entry == "follower" {
				call = p.via
			}
			write := func(path, body string, allowed bool) {
				t.Helper()
				if got := call("POST", path, token, body); allowed && got.status >= 300 {
					t.Errorf("%s with %s at the %s: got %d %s, want success", path, capability, entry, got.status, got.text)
				} else if !allowed && got.status != 403 {
					t.Errorf("%s with %s at the %s: got %d %s, want 403", path, capability, entry, got.status, got.text)
				}
			}

			for _, s := range settings {
				write(s[0], s[1], true)
				write(s[0], s[1], capability == "update")
			}

			for _, path := range []string{"db/creds/r", "locks/a", "mutex/a"} {
				write(path, "", true)
			}

			want(t, "a lock that is held", call("POST", "mutex/a", token, ""), 409)
			want(t, "an action that only lacks a connection", call("POST", "mq/config/rotate-root", token, ""), 400)
		})
	}
}
