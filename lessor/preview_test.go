package lessor_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// TestPreviewCountsDependents: a token's preview holds everything that ends with it, each lease once.
func TestPreviewCountsDependents(t *testing.T) {
	w := lessortest.New(t)
	parent := w.NewToken(w.Root(), tokens.Request{Policies: []string{"root"}, DisplayName: "parent", TTL: time.Hour})
	child := w.NewToken(parent.Token, tokens.Request{Policies: []string{"root"}, DisplayName: "child", TTL: time.Hour})
	w.Issue(w.Enable("db", "fake", lease.MountConfig{}), "creds/ci", child.Token, nil)

	p, err := w.Lessor.Preview(t.Context(), "", lessor.Criteria{Accessor: parent.Token.Accessor}, w.Clock.Now(), nil)
	if err != nil {
		t.Fatalf("preview by accessor: %v", err)
	}
	if p.Leases != 3 {
		t.Errorf("leases = %d, want 3: those of both tokens and that of the database", p.Leases)
	}
	if len(p.Owners) != 2 {
		t.Errorf("owners = %+v, want 2", p.Owners)
	}
	if len(p.Mounts) != 2 {
		t.Errorf("mounts = %+v, want 2", p.Mounts)
	}
	if len(p.Examples) != 3 {
		t.Errorf("examples = %+v, want 3", p.Examples)
	}

	p, err = w.Lessor.Preview(t.Context(), "", lessor.Criteria{Prefix: "auth/token"}, w.Clock.Now(), nil)
	if err != nil || p.Leases != 4 { // with the root token's
		t.Errorf("got %+v %v, want each lease once", p, err)
	}
}

func TestPreviewWarnsOnlyOfConnectionsThatItConcerns(t *testing.T) {
	w := lessortest.New(t)
	db := w.Enable("db", "fake", lease.MountConfig{})
	w.LeaseAt(t, db, "well")
	w.LeaseAt(t, db, "dead")
	w.OpenBreaker(t, db, "another")
	w.OpenBreaker(t, db, "dead")

	for prefix, want := range map[string]int{"db/creds/well": 0, "db/creds/dead": 1, "db": 1} {
		p, err := w.Lessor.Preview(t.Context(), "", lessor.Criteria{Prefix: prefix}, w.Clock.Now(), nil)
		switch {
		case err != nil:
			t.Errorf("%s: %v", prefix, err)
		case p.Leases == 0:
			t.Errorf("%s: got no leases, want some", prefix)
		case len(p.Waiting) != want:
			t.Errorf("%s: mounts that wait = %+v, want %d", prefix, p.Waiting, want)
		case want > 0 && p.Waiting[0].Down.Connection != "dead":
			t.Errorf("%s: the mount waits for the connection %q, want dead", prefix, p.Waiting[0].Down.Connection)
		}
	}
}

// TestPreviewByLogin: a search by login finds a login's token and what it leased, and counts each once. A secret of another
// token counts by itself if it matches by its address only.
func TestPreviewByLogin(t *testing.T) {
	w := lessortest.New(t)
	db := w.Enable("db", "fake", lease.MountConfig{})

	propose := func(cmd fsm.Command) {
		t.Helper()
		if _, err := w.Proposer.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	issue := func(id, owner string, address byte) {
		propose(&command.Issue{Grant: &command.Grant{Id: "db/creds/ci/" + id, MountId: db.ID, Path: "db/creds/ci", Role: "ci", Owner: owner,
			Address: []byte{10, 0, 0, address}, Ttl: int64(time.Hour)}})
	}

	const up = "00000000-0000-0000-0000-00000000000a"
	propose(&command.EnableMount{Id: up, Path: "auth/up/", Type: "userpass", Accessor: "auth_up"})
	for i, hash := range []string{"anna", "ben"} {
		propose(&command.CreateToken{Ttl: int64(time.Hour), MountId: up, Address: []byte{10, 0, 0, byte(1 + i)}, Token: &command.Token{
			Hash: hash, Accessor: "acc-" + hash, DisplayName: "up-" + hash, Role: hash, LeaseId: "auth/up/login/h" + hash,
			Path: "auth/up/login"}})
		issue(hash+"1", hash, byte(1+i))
		issue(hash+"2", hash, 1)
	}

	for _, c := range []struct {
		lessor.Criteria
		want int
	}{
		{lessor.Criteria{Auth: "up"}, 6}, {lessor.Criteria{Auth: "up/anna"}, 3},
		{lessor.Criteria{Address: "10.0.0.1"}, 4}, // anna's three, and one of ben's
		{lessor.Criteria{Address: "10.0.0.0/24"}, 6},
	} {
		p, err := w.Lessor.Preview(t.Context(), "", c.Criteria, w.Clock.Now(), nil)
		if err != nil || p.Leases != c.want {
			t.Errorf("%+v: got %+v %v, want %d leases", c.Criteria, p, err, c.want)
		}
	}
}

// TestPreviewCountsWhatForceForgets: leases that have ended are counted apart until their credentials are destroyed.
func TestPreviewCountsWhatForceForgets(t *testing.T) {
	w := lessortest.New(t)
	db := w.Enable("db", "fake", lease.MountConfig{})
	w.Issue(db, "creds/ci", w.Root(), nil)
	w.Issue(db, "creds/ci", w.Root(), nil)
	if _, err := w.Lessor.RevokePrefix(t.Context(), "", "db", lessor.PrefixOptions{}); err != nil {
		t.Fatal(err)
	}
	w.Issue(db, "creds/ci", w.Root(), nil)
	for _, want := range []int{2, 0} {
		for _, of := range []lessor.Criteria{{Prefix: "db/creds"}, {Mount: "db"}} {
			if p, err := w.Lessor.Preview(t.Context(), "", of, w.Clock.Now(), nil); err != nil || p.Undestroyed != want {
				t.Errorf("%+v: got %+v %v, want %d undestroyed", of, p, err, want)
			}
		}
		w.Settle()
	}
}
