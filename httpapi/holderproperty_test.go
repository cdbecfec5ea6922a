package httpapi_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// namesakes are people of one name in two namespaces, and at two methods of one.
var namesakes = []person{{"", "corp", "alex"}, {"team/", "corp", "alex"}, {"", "corp", "eu-ann"}, {"", "corp-eu", "ann"}}

// heldToken is what the test knows of a token.
type heldToken struct {
	bearer, namespace string
	holder            *person    // nil if neither it nor a creator descends from a login
	parent            *heldToken // nil for a login and for an orphan
	isLogin, ended    bool
}

// isOrphaned reports whether the token does not end with a login.
func (t *heldToken) isOrphaned() bool {
	for t.parent != nil {
		t = t.parent
	}
	return !t.isLogin
}

// heldLease is a secret, or the lease of its token.
type heldLease struct {
	id, namespace string
	token         *heldToken
	ended         bool
}

// forest grows random trees of tokens through the API, and keeps a model of who holds what.
type forest struct {
	*rig
	random *rand.Rand
	tokens []*heldToken
	leases []*heldLease
}

func TestAPersonsListIsExactlyWhatTheyHold(t *testing.T) {
	first := testseed.Get(t)
	for seed := first; seed < first+testsize.Pick[uint64](3, 12); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &forest{rig: newHolderRig(t, feature.Current), random: rand.New(rand.NewPCG(seed, 122))}
				for i := range namesakes {
					f.enrol(namesakes[i])
					f.addLogin(&namesakes[i])
				}
				f.addToken(&heldToken{bearer: f.createWith(lessortest.RootToken, "auth/token/create", "corp-alex")})

				for round := 0; round < 8 && !t.Failed(); round++ {
					for range 40 {
						f.grow()
					}
					f.check()
					f.revoke(&namesakes[f.random.IntN(len(namesakes))])
					f.check()
				}
			})
		})
	}
}

func (f *forest) addLogin(p *person) {
	f.addToken(&heldToken{bearer: f.logInAs(*p), namespace: p.namespace, holder: p, isLogin: true})
}

func (f *forest) addToken(t *heldToken) {
	f.tokens = append(f.tokens, t)
	f.leases = append(f.leases, &heldLease{id: f.Token(t.bearer).LeaseID, namespace: t.namespace, token: t})
}

// namespaceFrom returns a random namespace at or below top.
func (f *forest) namespaceFrom(top string) string {
	within := slices.DeleteFunc(slices.Clone(holderNamespaces), func(ns string) bool { return !strings.HasPrefix(ns, top) })
	return within[f.random.IntN(len(within))]
}

// grow lets a random token do something.
func (f *forest) grow() {
	valid := slices.DeleteFunc(slices.Clone(f.tokens), func(t *heldToken) bool { return t.ended })
	by := valid[f.random.IntN(len(valid))]
	ns := f.namespaceFrom(by.namespace)

	// A token may call itself like anybody.
	name := []string{"", "terraform", "corp-alex", "root"}[f.random.IntN(4)]

	switch n := f.random.IntN(20); {
	case n < 6:
		f.addToken(&heldToken{bearer: f.createWith(by.bearer, ns+"auth/token/create", name), namespace: ns, holder: by.holder, parent: by})
	case n < 8:
		f.addToken(&heldToken{bearer: f.createWith(by.bearer, ns+"auth/token/create-orphan", name), namespace: ns, holder: by.holder})
	case n < 9 && by.parent != nil:
		f.revokeAlone(by)
	case n < 10:
		if err := f.Proposer.Reload(); err != nil {
			f.t.Fatal(err)
		}
	default:
		path := ns + []string{"db/creds/app", "jobs/run"}[f.random.IntN(2)]
		f.leases = append(f.leases, &heldLease{id: f.issue(path, by.bearer, ""), namespace: ns, token: by})
	}
}

// revokeAlone revokes a token, and makes its children orphans.
func (f *forest) revokeAlone(t *heldToken) {
	want(f.t, "revoke-orphan", f.root("POST", t.namespace+"auth/token/revoke-orphan", fmt.Sprintf(`{"token":%q}`, t.bearer)), 204)
	f.Settle()

	t.ended = true
	for _, l := range f.leases {
		l.ended = l.ended || l.token == t
	}
	for _, child := range f.tokens {
		if child.parent == t {
			child.parent = nil
		}
	}
}

// revoke previews and revokes all that a person holds, or what they hold at one engine, with or without their orphans.
func (f *forest) revoke(p *person) {
	narrowed, withOrphans := f.random.IntN(2) == 0, f.random.IntN(2) == 0
	ns, which := p.namespace, client.Search{Auth: p.method, DisplayName: f.spell(p), IncludeOrphans: withOrphans}
	if narrowed {
		ns, which.Auth, which.Mount = f.namespaceFrom(p.namespace), p.auth(), "db"
	}

	var ending []*heldLease
	ofOrphans := 0
	for _, l := range f.leases {
		if l.ended || l.token.holder != p || (narrowed && (l.namespace != ns || !strings.HasPrefix(l.id, "db/"))) {
			continue
		}
		if l.token.isOrphaned() {
			ofOrphans++
		}
		if withOrphans || !l.token.isOrphaned() {
			ending = append(ending, l)
		}
	}

	body, err := json.Marshal(which)
	if err != nil {
		f.t.Fatal(err)
	}
	preview := dataOf[client.RevocationPreview](f.t, f.root("POST", ns+"sys/leases/preview", string(body)))
	if preview.Leases != len(ending) || preview.OrphanLeases != ofOrphans {
		f.t.Errorf("the preview of %s in %q has %d leases and %d of orphans, want %d and %d",
			body, ns, preview.Leases, preview.OrphanLeases, len(ending), ofOrphans)
	}

	// The limit is the number of the preview, and one less is too little.
	limited := func(n int) string { return fmt.Sprintf(`{"at_most":%d,%s`, n, body[1:]) }
	if len(ending) > 1 {
		want(f.t, "with too low a limit", f.root("POST", ns+"sys/leases/revoke-search", limited(len(ending)-1)), 409)
	}
	got := f.root("POST", ns+"sys/leases/revoke-search", limited(len(ending)))
	want(f.t, "the revocation of "+string(body), got, 202)

	notes := strings.Join(got.header.Values(client.NotCoveredHeader), " ")
	if spares := !withOrphans && ofOrphans > 0; strings.Contains(notes, "orphan tokens") != spares {
		f.t.Errorf("the revocation of %s has the notes %q, want one about orphans: %t", body, notes, spares)
	}

	for _, l := range ending {
		l.ended = true
		l.token.ended = l.token.ended || !narrowed
	}
	f.checkList(p, "status=active")
	f.Settle()

	if !narrowed {
		f.addLogin(p)
	}
}

// spell returns a person's display name, perhaps with capitals.
func (f *forest) spell(p *person) string {
	if f.random.IntN(2) == 0 {
		return p.name()
	}
	return p.method + "-" + strings.ToUpper(p.user)
}

// held returns the sorted IDs of a person's leases that have ended, or of the others. p is nil for those of nobody.
func (f *forest) held(p *person, ended bool) (ids []string) {
	for _, l := range f.leases {
		if l.token.holder == p && l.ended == ended {
			ids = append(ids, l.id)
		}
	}
	return sorted(ids)
}

// queryFor returns the parameters that select a person in all namespaces.
func (f *forest) queryFor(p *person) string {
	return "include_child_namespaces=true&auth=" + p.auth() + "&display_name=" + f.spell(p)
}

func (f *forest) checkList(p *person, more string) {
	f.t.Helper()
	if got, wanted := f.found("", f.queryFor(p)+"&"+more), f.held(p, false); !slices.Equal(got, wanted) {
		f.t.Errorf("the list of %v with %s:\ngot  %q\nwant %q", *p, more, got, wanted)
	}
}

// check compares each person's list, history and count with the model, and what each lease says of its holder.
func (f *forest) check() {
	f.t.Helper()
	stats := dataOf[client.LeaseStats](f.t, f.root("GET", "sys/leases/stats?by=display_name&limit=1000&include_child_namespaces=true", ""))

	for i := range namesakes {
		p := &namesakes[i]
		f.checkList(p, "sort="+[]string{"id", "-issue_time", "expire_time"}[f.random.IntN(3)])
		if got, wanted := f.gone("", f.queryFor(p)), f.held(p, true); !slices.Equal(got, wanted) {
			f.t.Errorf("the history of %v:\ngot  %q\nwant %q", *p, got, wanted)
		}

		counted := 0
		for _, g := range stats.Groups {
			if g.Key == p.name() && g.Auth == "auth/"+p.method+"/" && g.AuthNamespace == lease.NamespaceName(p.namespace) {
				counted += g.Total
			}
		}
		if wanted := len(f.held(p, false)); counted != wanted {
			f.t.Errorf("the statistics count %d leases of %v, want %d", counted, *p, wanted)
		}
	}
	f.checkRequesters()
}

func (f *forest) checkRequesters() {
	f.t.Helper()
	shown := map[string]*client.Requester{}
	for _, l := range dataOf[client.FoundLeases](f.t, f.root("GET", "sys/leases/search?include_child_namespaces=true", "")).Leases {
		shown[l.ID] = l.Requester
	}

	for _, l := range f.leases {
		who, p := shown[l.id], l.token.holder
		switch {
		case (who == nil) != l.ended:
			f.t.Errorf("%s is listed: %t, and should have ended: %t", l.id, who != nil, l.ended)
		case l.ended:
		case p == nil && who.Holder != who.DisplayName:
			f.t.Errorf("%s has %+v, want its token as its holder", l.id, who)
		case p != nil && (who.Holder != p.name() || (who.Creator != nil) != l.token.isOrphaned()):
			f.t.Errorf("%s has %+v, want the holder %v, and a creator: %t", l.id, who, *p, l.token.isOrphaned())
		}
	}
}
