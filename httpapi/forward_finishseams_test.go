package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

func batchBody(items ...string) string { return `{"items":[` + strings.Join(items, ",") + `]}` }

func TestS26_AContinuedBatchThatCannotBeAuditedIsRevoked(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		f.enableCollector(`"socket_type":"tcp"`)
		f.loseResponse.Store(true)
		f.afterwards = func() { f.collector.stop(); f.exhaust() }
		got := f.ask("POST", "sys/leases/batch", "root",
			batchBody(item("issue", "path", "plain/a"), item("issue", "path", "mutex/job"), item("issue", "path", "db/creds/r")))
		want(t, "batch", got, 500)
		for _, prefix := range []string{"plain/", "mutex/", "db/"} {
			f.wantCount(prefix, 0)
		}
	})
}

func TestAContinuedBatchMayHaveSpentItsToken(t *testing.T) {
	for _, lose := range []bool{false, true} {
		t.Run(fmt.Sprint(lose), func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				token, id := f.newToken(`"policies":["root"],"num_uses":3`), f.issue("plain/a", "root", "")
				f.loseResponse.Store(lose)
				f.batch(token, item("renew", "lease_id", id), item("lookup", "lease_id", id), item("lookup", "lease_id", id))
			})
		})
	}
}

func TestARevokedTokenDoesNothingNewInAContinuedBatch(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		token := f.newToken(`"policies":["root"],"num_uses":9`)
		hash := f.Token(token).Hash
		victim, other := f.issue("plain/victim", "root", ""), f.issue("plain/other", "root", "")
		f.loseAt(1, lessortest.LoseAfter) // the batch's use, then that of the second item
		f.afterwards = func() {
			if _, err := f.Tokens.Revoke(t.Context(), replica.Progress{}, hash, false); err != nil {
				t.Error(err)
			}
			f.wantCount("plain/victim/", 1)
		}
		f.ask("POST", "sys/leases/batch", token, batchBody(item("revoke", "lease_id", victim), item("renew", "lease_id", other)))
		f.wantCount("plain/victim/", 1)
	})
}

func TestARevokedTokenDoesNothingNewWithItsLastUse(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		token := f.newToken(`"policies":["root"],"num_uses":1`)
		hash := f.Token(token).Hash
		f.issue("plain/victim", "root", "")
		f.loseAt(0, lessortest.LoseAfter)
		f.afterwards = func() {
			if _, err := f.Tokens.Revoke(t.Context(), replica.Progress{}, hash, false); err != nil {
				t.Error(err)
			}
		}
		want(t, "revoke", f.ask("POST", "sys/leases/revoke-prefix/plain", token, ""), 403)
	})
}

// The first leader takes back what it could not audit, and its 500 is lost.
func TestS26_WhatTheFirstLeaderTookBackIsNotDelivered(t *testing.T) {
	for _, path := range []string{"auth/token/create", "plain/a", "mutex/job", "db/creds/r"} {
		t.Run(path, func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				f.next = "n2"
				f.enableCollector(`"socket_type":"tcp"`)

				f.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
					f.collector.stop()
					f.exhaust()
					return lessortest.Commit
				})
				time.AfterFunc(electionTime/2, f.collector.start)
				f.loseResponse.Store(true)

				method := "POST"
				if path == "db/creds/r" {
					method = "GET"
				}
				want(t, "the call", f.ask(method, path, "root", `{"ttl":"1m"}`), 504)
			})
		})
	}
}

func TestS25_ALeaseThatEndsDuringTheElectionIsNotIssuedAgain(t *testing.T) {
	for method, path := range map[string]string{"GET": "db/creds/r", "POST": "mutex/job"} {
		t.Run(path, func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				f.loseResponse.Store(true)
				f.afterwards = func() {
					f.wantCount(path, 1)
					var err error
					if method == "GET" {
						_, err = f.RevokeLease(t.Context(), "", f.firstBelow(path), false)
					} else {
						_, err = f.Lessor.BreakLock(t.Context(), "", path, 0)
					}
					if err != nil {
						t.Error(err)
					}
				}

				want(t, "the call", f.ask(method, path, "root", ""), 409)
				f.wantCount(path, 0)
			})
		})
	}
}

func (f *failover) firstBelow(prefix string) string {
	for _, id := range f.leases(true) {
		if strings.HasPrefix(id, prefix) {
			return id
		}
	}
	return ""
}

func TestALongWaitIsContinued(t *testing.T) {
	for _, way := range [][2]string{{"n1", "n2"}, {"n1", "n1"}, {"n2", "n1"}, {"n2", "n2"}} {
		t.Run(fmt.Sprint(way), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailover(t, way[0], way[1])
				held := f.must("POST", "mutex/job", `{"ttl":"1m"}`).str("lease_id")
				waiter := later(func() reply { return f.ask("POST", "mutex/job", "root", `{"wait":"50s"}`) })
				f.awaitWaiters(1)
				time.Sleep(40 * time.Second)
				f.Clock.Advance(40 * time.Second)
				f.depose()
				time.Sleep(time.Second)
				f.must("POST", "sys/leases/revoke/"+held, "")
				want(t, "waiter", <-waiter, 200)
			})
		})
	}
}

func TestARateLimitCountsContinuedItemsOnce(t *testing.T) {
	for _, way := range [][2]string{{"n1", "n2"}, {"n1", "n1"}, {"n2", "n1"}, {"n2", "n2"}} {
		t.Run(fmt.Sprint(way), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailover(t, way[0], way[1])
				f.must("POST", "sys/quotas/rate-limit/two", `{"path":"plain/","rate":3,"interval":"1h"}`)
				f.loseAt(0, lessortest.LoseAfter)
				f.batch("root", item("issue", "path", "plain/a"), item("issue", "path", "plain/a"))
				f.wantCount("plain/", 2)
				want(t, "third", f.ask("POST", "plain/a", "root", ""), 200)
				want(t, "fourth", f.ask("POST", "plain/a", "root", ""), 429)
			})
		})
	}
}

// The token of a namespace names a lease of the root namespace, with its last use. The refusal is lost with the leader.
func TestAContinuedCallOfASpentTokenStaysInItsNamespace(t *testing.T) {
	for _, call := range []string{"renew", "batch lookup"} {
		for _, lose := range []bool{false, true} {
			t.Run(fmt.Sprint(call, " ", lose), func(t *testing.T) {
				withFailover(t, func(t *testing.T, f *failover) {
					f.must("POST", "sys/namespaces/blue", "")
					f.must("POST", "blue/sys/policies/acl/all", `{"policy":"path \"*\" { capabilities = [\"update\"] }"}`)
					token := f.tokenIn(f.must("POST", "blue/auth/token/create", `{"ttl":"1h","policies":["all"],"num_uses":1}`))
					id := f.issue("plain/a", "root", `{"ttl":"1h"}`)

					path, body := "sys/leases/batch", batchBody(item(strings.TrimPrefix(call, "batch "), "lease_id", id))
					if call == "renew" {
						path, body = "sys/leases/renew", `{"lease_id":"`+id+`","increment":1}`
					}

					f.loseResponse.Store(lose)
					got := f.ask("POST", path, token, body)
					switch le := f.Lease(id); {
					case le == nil:
						t.Errorf("a token of blue/ has ended a lease of the root namespace: %d %s", got.status, got.text)
					case le.Generation != 0:
						t.Errorf("a token of blue/ has renewed a lease of the root namespace: %d %s", got.status, got.text)
					case strings.Contains(got.text, id):
						t.Errorf("a token of blue/ is told of a lease of the root namespace: %d %s", got.status, got.text)
					}
				})
			})
		}
	}
}
