package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// people is a rig in which carol and dave log in at the root namespace, and lease from its mount db and from that of shop.
type people struct {
	*rig
	tokens, accessors map[string]string
}

func newPeople(t *testing.T) *people {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New()}})
	want(t, "shop", r.root("POST", "sys/namespaces/shop", ""), 200)
	for _, path := range []string{"sys/mounts/db", "shop/sys/mounts/db"} {
		want(t, path, r.root("POST", path, `{"type":"fake"}`), 204)
	}
	want(t, "the method", r.root("POST", "sys/auth/staff", `{"type":"userpass"}`), 204)
	r.policyToken("people", `path "db/creds/app" { capabilities = ["read"] }
path "shop/db/creds/app" { capabilities = ["read"] }
path "auth/token/create" { capabilities = ["update"] }`)

	p := &people{rig: r, tokens: map[string]string{}, accessors: map[string]string{}}
	for _, name := range []string{"carol", "dave"} {
		r.root("POST", "auth/staff/users/"+name, `{"password":"correct horse","token_policies":"people","token_ttl":"1h"}`)
		p.keep(name, r.call("POST", "auth/staff/login/"+name, "", `{"password":"correct horse"}`))
	}
	p.keep("child", r.call("POST", "auth/token/create", p.tokens["carol"], `{"display_name":"job","ttl":"1h"}`))
	return p
}

func (p *people) keep(name string, got reply) {
	want(p.t, "the token of "+name, got, 200)
	p.tokens[name] = got.object("auth")["client_token"].(string)
	p.accessors[name] = got.object("auth")["accessor"].(string)
}

// lease returns the ID of a new lease. namespace is the prefix of its path.
func (p *people) lease(holder, namespace string) string {
	got := p.call("GET", namespace+"db/creds/app", p.tokens[holder], "")
	want(p.t, "a lease of "+holder, got, 200)
	return got.str("lease_id")
}

// leaseOfToken returns the ID of the lease that is the token itself.
func (p *people) leaseOfToken(holder string) (id string) {
	p.State.Read(func(v *fsm.View) { id = v.TokenByAccessor(p.accessors[holder]).LeaseID })
	return id
}

// finding is what a preview that finds no living lease says about ended ones.
type finding string

const (
	clean     finding = "clean"
	mentioned finding = "mentioned"
	counted   finding = "counted"
)

// check returns the finding of a preview, which must find no living lease.
func (p *people) check(token, criteria string) finding {
	got := p.call("PUT", "sys/leases/preview", token, criteria)
	if fmt.Sprint(got.data()["leases"]) != "0" {
		p.t.Errorf("the preview of %s finds leases: %s", criteria, got.text)
	}

	switch {
	case got.data()["undestroyed"] != nil:
		return counted
	case strings.Contains(got.text, "still to be destroyed"):
		return mentioned
	}
	return clean
}

// revokeAndWait makes a revocation with sync, while the leader does its duties.
func (p *people) revokeAndWait(criteria string) reply {
	defer p.LeadWithoutInterruption()()
	return p.root("PUT", "sys/leases/revoke-search?sync=true", criteria)
}

const ofCarol = `{"auth":"staff","display_name":"staff-carol"}`

// TestNoCheckIsCleanWhileALeftoverWorks tries the leases that carol has through a child or in another namespace, with each way in which it may
// have ended.
func TestNoCheckIsCleanWhileALeftoverWorks(t *testing.T) {
	endings := map[string]func(p *people, namespace, id string){
		"by the same search": func(p *people, _, _ string) { p.root("PUT", "sys/leases/revoke-search", ofCarol) },
		"by her accessor": func(p *people, _, _ string) {
			p.root("PUT", "auth/token/revoke-accessor", `{"accessor":"`+p.accessors["carol"]+`"}`)
		},
		"by a search for her accessor": func(p *people, _, _ string) {
			p.root("PUT", "sys/leases/revoke-search", `{"accessor":"`+p.accessors["carol"]+`"}`)
		},
		"by a prefix":           func(p *people, _, _ string) { p.root("PUT", "sys/leases/revoke-prefix/auth/staff/login/carol", "") },
		"by her token's expiry": func(p *people, _, _ string) { p.Clock.Advance(2 * time.Hour) },
		"before her token": func(p *people, namespace, id string) {
			p.root("PUT", namespace+"sys/leases/revoke/"+id, "")
			p.Settle()
			want(p.t, "the first revocation", p.revokeAndWait(ofCarol), 400)
		},
	}

	for _, held := range []struct{ holder, namespace string }{{"carol", "shop/"}, {"child", ""}, {"child", "shop/"}} {
		for how, end := range endings {
			t.Run(fmt.Sprint(held, " ", how), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := newPeople(t)
					id := p.lease(held.holder, held.namespace)
					heal := p.Fake.Inject(fake.Fault{Action: fake.Destroy})
					end(p, held.namespace, id)
					p.Settle()

					checks := []string{ofCarol, `{"accessor":"` + p.accessors["carol"] + `"}`, `{"prefix":"auth/staff/login/carol"}`,
						`{"address":"192.0.2.0/24","display_name":"staff-carol"}`}
					for _, criteria := range checks {
						if p.check(lessortest.RootToken, criteria) == clean {
							t.Errorf("the preview of %s is clean", criteria)
						}
					}
					if got := p.check(lessortest.RootToken, ofCarol); got != counted {
						t.Errorf("her lease is %s", got)
					}

					// The lease names her, so a revocation fails, and says where the lease is.
					where := `"leasehold lease search -namespace=` + map[string]string{"": "root", "shop/": "shop"}[held.namespace]
					again := p.revokeAndWait(ofCarol)
					want(t, "the repeated revocation", again, 400)
					if !strings.Contains(notCovered(again)+again.header.Get(client.HintHeader), where) {
						t.Errorf("the repeated revocation: got %v, want %s", again.header, where)
					}

					heal()
					p.Clock.Advance(time.Minute)
					p.Settle()
					want(t, "the revocation after the outage", p.revokeAndWait(ofCarol), 204)
					for _, criteria := range checks {
						if got := p.check(lessortest.RootToken, criteria); got != clean {
							t.Errorf("after the outage, the preview of %s: got %s, want clean", criteria, got)
						}
					}
				})
			})
		}
	}
}

func TestTheStuckLeasesOfOthersAreNoLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t)
		p.keep("service", p.root("POST", "auth/token/create", `{"display_name":"service","ttl":"1h","policies":["people"]}`))
		p.keep("of dave", p.call("POST", "auth/token/create", p.tokens["dave"], `{"display_name":"job","ttl":"1h"}`))
		p.Fake.Inject(fake.Fault{Action: fake.Destroy})

		// The token of dave's child still exists, and the service descends from no login.
		p.root("PUT", "shop/sys/leases/revoke/"+p.lease("of dave", "shop/"), "")
		p.lease("service", "shop/")
		want(t, "the service's end", p.call("PUT", "auth/token/revoke-self", p.tokens["service"], ""), 204)
		p.Settle()

		if got := p.revokeAndWait(ofCarol); got.status != 204 {
			t.Errorf("carol's revocation: got %d %s, want 204", got.status, got.text)
		} else if strings.Contains(notCovered(got), "destroyed") {
			t.Errorf("carol's revocation: got %v, want no note of undestroyed credentials", got.header)
		}
		for _, criteria := range []string{ofCarol, `{"prefix":"db"}`, `{"mount":"db"}`} {
			if got := p.check(lessortest.RootToken, criteria); got != clean {
				t.Errorf("the preview of %s: got %s, want clean", criteria, got)
			}
		}
	})
}

// TestANeighboursLoginOfTheSameNameIsNoLeftover has another carol, who logs in at shop's own method.
func TestANeighboursLoginOfTheSameNameIsNoLeftover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t)
		want(t, "shop's method", p.root("POST", "shop/sys/auth/staff", `{"type":"userpass"}`), 204)
		p.root("PUT", "shop/sys/policies/acl/people", policyBody(`path "db/creds/app" { capabilities = ["read"] }`))
		p.root("POST", "shop/auth/staff/users/carol", `{"password":"correct horse","token_policies":"people","token_ttl":"1h"}`)
		p.keep("namesake", p.call("POST", "shop/auth/staff/login/carol", "", `{"password":"correct horse"}`))

		p.lease("namesake", "shop/")
		p.Fake.Inject(fake.Fault{Action: fake.Destroy})
		want(t, "her logout", p.call("PUT", "shop/auth/token/revoke-self", p.tokens["namesake"], ""), 204)
		p.Settle()

		attempts := len(p.Fake.Calls(fake.Destroy))
		want(t, "the revocation in the root namespace", p.revokeAndWait(ofCarol), 204)
		if more := len(p.Fake.Calls(fake.Destroy)) - attempts; more != 0 {
			t.Errorf("it has caused %d attempts at the neighbour's lease", more)
		}

		// Who cannot see shop learns that something is stuck there, whichever name it asks for.
		const ofNobody = `{"auth":"staff","display_name":"staff-nobody"}`
		outsider := p.policyToken("previews", `path "sys/leases/preview" { capabilities = ["update", "sudo"] }`)
		got := []finding{
			p.check(lessortest.RootToken, ofCarol), p.check(lessortest.RootToken, ofNobody), p.check(outsider, ofCarol), p.check(outsider, ofNobody),
		}
		if expected := []finding{clean, clean, mentioned, mentioned}; !slices.Equal(got, expected) {
			t.Errorf("got %s, want %s", got, expected)
		}
	})
}

func TestNoRepeatedRevocationIsSilentAboutLeftovers(t *testing.T) {
	revocations := []struct{ method, path, body string }{
		{"PUT", "sys/leases/revoke-search?sync=true", ofCarol},
		{"PUT", "sys/leases/revoke-prefix/auth/staff/login", `{"sync":true}`},
		{"DELETE", "sys/auth/staff", ""},
	}

	for i, first := range revocations {
		for _, second := range revocations[i:] {
			t.Run(first.path+" then "+second.path, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := newPeople(t)
					p.lease("carol", "shop/")
					p.Fake.Inject(fake.Fault{Action: fake.Destroy})
					defer p.LeadWithoutInterruption()()

					want(t, "the first", p.root(first.method, first.path, first.body), 400)
					synctest.Wait()

					got := p.root(second.method, second.path, second.body)
					if !strings.Contains(notCovered(got)+got.header.Get(client.HintHeader), "-namespace=shop -status=ended") {
						t.Errorf("the second: got %d %v, want the place of the lease", got.status, got.header)
					}
					if second == first && second.method == "PUT" && got.status != 400 {
						t.Errorf("the same again: got %d, want 400", got.status)
					}
				})
			})
		}
	}
}

func TestATokenThatIsGoneIsNoAllClear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t)
		p.lease("carol", "")
		p.lease("carol", "shop/")
		p.Fake.Inject(fake.Fault{Action: fake.Destroy})
		id := p.leaseOfToken("carol")
		p.root("PUT", "auth/token/revoke-accessor", `{"accessor":"`+p.accessors["carol"]+`"}`)
		p.Settle()

		for path, body := range map[string]string{
			"auth/token/revoke":          `{"token":"` + p.tokens["carol"] + `"}`,
			"auth/token/revoke-accessor": `{"accessor":"` + p.accessors["carol"] + `"}`,
			"sys/leases/revoke":          fmt.Sprintf(`{"lease_id":%q,"sync":true}`, id),
		} {
			got := p.root("PUT", path, body)
			note := notCovered(got)
			if !strings.Contains(note, "-namespace=root -status") {
				t.Errorf("%s: got %d %v, want the place of the lease in the root namespace", path, got.status, got.header)
			}
			if !strings.Contains(note, "-namespace=shop -status") {
				t.Errorf("%s: got %d %v, want the place of the lease in shop", path, got.status, got.header)
			}
		}
	})
}

func TestAWaitingRevocationCoversAJobThatHasNotBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t)
		p.lease("carol", "shop/")
		p.Fake.Inject(fake.Fault{Action: fake.Destroy})

		want(t, "without waiting", p.root("PUT", "sys/leases/revoke-search", ofCarol), 202)
		want(t, "with waiting", p.revokeAndWait(ofCarol), 400)
	})
}

func TestAMountInANamespaceBelowIsNamedWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t)
		p.lease("carol", "shop/")
		want(t, "freeze", p.root("PUT", "shop/sys/mounts/db/freeze", `{"reason":"a test"}`), 204)

		preview := p.root("PUT", "sys/leases/preview", ofCarol)
		for _, part := range []string{`{"key":"db/","namespace":"shop/","total":1`, `"waiting":[{"path":"db/","namespace":"shop/"`} {
			if !strings.Contains(preview.text, part) {
				t.Errorf("the preview lacks %s: %s", part, preview.text)
			}
		}

		for range 2 {
			if got := p.revokeAndWait(ofCarol); got.status != 409 {
				t.Errorf("got %d %s, want 409", got.status, got.text)
			} else if !strings.Contains(got.header.Get(client.HintHeader), "-namespace=shop") {
				t.Errorf("got the hint %q, want the namespace shop", got.header.Get(client.HintHeader))
			}
		}
	})
}

func TestAPausedJobIsNoAllClear(t *testing.T) {
	for _, held := range []struct{ holder, namespace string }{{"carol", ""}, {"carol", "shop/"}, {"child", ""}} {
		synctest.Test(t, func(t *testing.T) {
			p := newPeople(t)
			id := p.lease(held.holder, held.namespace)
			p.Fake.Inject(fake.Fault{Action: fake.Destroy})
			first := p.revokeAndWait(ofCarol)
			want(t, "the first revocation", first, 400)
			p.Settle()
			want(t, "the pause", p.root("PUT", "sys/leases/jobs/"+first.header.Get(client.JobHeader), `{"paused":true}`), 200)
			p.Clock.Advance(10 * time.Minute)
			p.Settle()

			for _, query := range []string{"status=ended", "status=revoking", "accessor=" + p.accessors[held.holder]} {
				if !strings.Contains(p.root("GET", held.namespace+"sys/leases/search?"+query, "").text, id) {
					t.Errorf("%v: a search with %s does not find the lease", held, query)
				}
			}
			if got := p.check(lessortest.RootToken, ofCarol); got != counted {
				t.Errorf("%v: the preview is %s", held, got)
			}
			if got := p.revokeAndWait(ofCarol); got.status < 400 {
				t.Errorf("%v: the repeated revocation gets %d", held, got.status)
			}
		})
	}
}

func TestNoCheckIsCleanBeforeAJobHasBegun(t *testing.T) {
	for _, held := range []struct{ holder, namespace string }{{"carol", ""}, {"carol", "shop/"}, {"child", ""}} {
		p := newPeople(t)
		p.lease(held.holder, held.namespace)
		p.root("PUT", "sys/leases/revoke-search", ofCarol)
		if p.check(lessortest.RootToken, `{"prefix":"auth/staff/login/carol"}`) == clean {
			t.Errorf("%v: the preview is clean", held)
		}
	}
}

func TestTheChildOfATokenRolesTokenIsNoStranger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t)
		p.root("POST", "auth/token/roles/contractor", `{"allowed_policies":"people","orphan":true}`)
		p.keep("erin", p.root("POST", "auth/token/create/contractor", `{"display_name":"erin","ttl":"1h","policies":["people"]}`))
		p.keep("of erin", p.call("POST", "auth/token/create", p.tokens["erin"], `{"display_name":"job","ttl":"1h"}`))
		p.lease("of erin", "")
		p.Fake.Inject(fake.Fault{Action: fake.Destroy})
		p.root("PUT", "auth/token/revoke-accessor", `{"accessor":"`+p.accessors["erin"]+`"}`)
		p.Settle()

		if p.check(lessortest.RootToken, `{"auth":"token/contractor"}`) == clean {
			t.Error("the preview is clean")
		}
	})
}

func TestStatisticsOfRevokedTokensMentionTheirLeftovers(t *testing.T) {
	p := newPeople(t)
	p.lease("carol", "")
	p.Fake.Inject(fake.Fault{Action: fake.Destroy})
	p.root("PUT", "sys/leases/revoke-prefix/auth/staff", "")
	p.Settle()

	if got := p.root("GET", "sys/leases/stats?prefix=auth/staff/", ""); !strings.Contains(got.text, "still to be destroyed") {
		t.Errorf("got %s, want a warning", got.text)
	}
}

// The guide to removing a person relies on this search.
func TestAChildThatWasOrphanedIsFoundByItsLogin(t *testing.T) {
	p := newPeople(t)
	want(t, "the revocation", p.root("PUT", "auth/token/revoke-orphan", `{"token":"`+p.tokens["carol"]+`"}`), 204)
	p.Settle()

	if got := p.root("GET", "sys/leases/search?auth=staff&prefix=auth/token", ""); !strings.Contains(got.text, p.leaseOfToken("child")) {
		t.Errorf("got %s, want the child", got.text)
	}
}
