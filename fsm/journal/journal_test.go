package journal_test

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

const second = lease.Time(time.Second)

var begin = lease.At(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))

// sample returns a record with every field set, with texts that repeat after some records.
func sample(n int) journal.Record {
	at := begin + lease.Time(n)*second
	return journal.Record{
		Seq: uint64(10 + n), Time: at, Kind: journal.Revoked, ID: fmt.Sprintf("database/creds/app-%d/lease%07d", n%5, n),
		Namespace: "ns1", Mount: "database/", Role: fmt.Sprint("app-", n%5),
		From: lease.Origin{Requester: lease.Requester{Accessor: fmt.Sprint("acc", n%7), DisplayName: "kubernetes-bot",
			Login: lease.Login{Auth: "auth/kubernetes/", Role: "builds"}, LoginNamespace: []string{"", "root", "shop/"}[n%3]},
			Address: netip.MustParseAddr("10.1.2.3")},
		Plain: n%2 == 0, Token: n%3 == 0, Issued: at - 3600*second, Expires: at + 5*second, LastRenewal: at - second, Renewals: uint32(n),
		Cause: lease.CauseExpired, Ended: at - 2*second, Attempts: uint32(n % 4), Error: strings.Repeat("é", n%3),
	}
}

func read(t *testing.T, parts []journal.Part) (all []journal.Record) {
	t.Helper()
	for _, p := range parts {
		if err := p.Each(func(r journal.Record) bool { all = append(all, r); return true }); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func TestRecordsComeBackAsTheyWere(t *testing.T) {
	j := journal.New(1<<30, journal.ChunkSize)
	want := []journal.Record{{Kind: journal.Frozen, ID: "no-slash"}, {Kind: journal.Issued, Time: 5, Issued: 5, Expires: 1}}
	want = append(want, journal.Record{Kind: journal.Revoked, Time: 5, Name: journal.DigestOf("v-app")})
	for n := range 3000 {
		want = append(want, sample(n))
	}

	// A name may end in any part of its lease's ID, or in none.
	for n, name := range []string{"v-app-lease00", "v-app-lease0000001", "v_app_LEASE", "lease", "é"} {
		r := sample(n)
		r.Username, r.From.ExactName, r.From.Orphan = name, n%2 == 0, n%3 == 0
		r.From.Inherited = lease.Holder{Name: "oidc-ann", Login: lease.Login{Auth: "auth/oidc/", Role: "staff"}, Namespace: "root"}
		r.From.Inherited.ExactName = n%2 == 1
		want = append(want, r)
	}

	for i := range want {
		if got := j.Append(&want[i]); got != uint64(i+1) {
			t.Fatalf("record %d got the number %d", i+1, got)
		}
		want[i].Number = uint64(i + 1)
	}

	if parts := j.Parts(0); len(parts) < 2 {
		t.Fatalf("%d parts test nothing", len(parts))
	}
	if got := read(t, j.Parts(0)); !slices.Equal(got, want) {
		t.Errorf("%d records came back, and not as they were", len(got))
	}

	late := j.Parts(2900)
	if len(late) != 1 {
		t.Fatalf("from record 2900 on there are %d parts, want 1", len(late))
	}
	if late[0].First > 2900 {
		t.Errorf("the part with record 2900 begins at %d", late[0].First)
	}
	if !late[0].MayContain(want[2950].ID) {
		t.Errorf("the last part rules out %s, which it holds", want[2950].ID)
	}
	if late[0].MayContain(want[10].ID) {
		t.Errorf("the last part does not rule out %s, which is in an earlier one", want[10].ID)
	}

	var r journal.Reader
	got, err := r.Read(1, late[0], 2900)
	if err != nil || !slices.Equal(got, want[2899:]) {
		t.Errorf("the reader found %d records, error %v; want the last %d as they were", len(got), err, len(want)-2899)
	}

	next := sample(1)
	next.Number = j.Append(&next)
	if got, err = r.Read(1, j.Parts(next.Number)[0], next.Number); err != nil || !slices.Equal(got, []journal.Record{next}) {
		t.Errorf("the reader went on with %v, error %v; want %v", got, err, next)
	}
	if got, err = r.Read(1, late[0], 2900); err != nil || len(got) != len(want)-2899 {
		t.Errorf("an older part has %d records now, error %v; want %d", len(got), err, len(want)-2899)
	}
}

// A journal from a snapshot continues with the same bytes as the one that was saved, or nodes would differ.
func TestLoadedJournalContinuesAlike(t *testing.T) {
	a, b := journal.New(100_000, journal.ChunkSize), journal.New(100_000, journal.ChunkSize)
	for n := range 2000 {
		r := sample(n)
		a.Append(&r)
	}

	load := func() {
		b = journal.New(100_000, journal.ChunkSize)
		for _, p := range a.All() {
			p.Data = bytes.Clone(p.Data)
			if err := b.Load(p); err != nil {
				t.Fatal(err)
			}
		}
	}
	same := func() {
		t.Helper()
		equal := slices.EqualFunc(a.All(), b.All(), func(p, q journal.Part) bool {
			return p.First == q.First && p.Records == q.Records && p.Newest == q.Newest && bytes.Equal(p.Data, q.Data)
		})
		if !equal {
			t.Error("the parts of the journals differ")
		}
		if a.Bytes() != b.Bytes() {
			t.Errorf("the loaded journal has %d bytes, want %d", b.Bytes(), a.Bytes())
		}
		if a.Next() != b.Next() {
			t.Errorf("the next number of the loaded journal = %d, want %d", b.Next(), a.Next())
		}
	}

	load()
	for n := range 2000 {
		r := sample(n * 3)
		a.Append(&r)
		b.Append(&r)
	}
	same()

	a.DropBefore(begin + 1_000_000*second)
	if a.Bytes() != 0 {
		t.Fatalf("%d bytes are left of records that are all too old", a.Bytes())
	}
	if len(a.Parts(0)) != 0 {
		t.Fatalf("%d parts are left of records that are all too old", len(a.Parts(0)))
	}
	load()
	same()

	r := sample(1)
	if x, y := a.Append(&r), b.Append(&r); x != y || x != 4001 {
		t.Errorf("after all was dropped the next records are %d and %d, want 4001", x, y)
	}
	same()
}

func TestJournalKeepsWithinItsLimits(t *testing.T) {
	const limit = 300_000
	j := journal.New(limit, journal.ChunkSize)
	for n := range 20_000 {
		r := sample(n)
		j.Append(&r)
		if j.Bytes() > limit+64<<10 {
			t.Fatalf("%d bytes after record %d", j.Bytes(), n)
		}
	}

	all := read(t, j.Parts(0))
	last := all[len(all)-1]
	if last.Number != 20_000 {
		t.Errorf("the last record has the number %d, want 20000", last.Number)
	}
	if len(all) < 2000 {
		t.Errorf("%d records are left, want at least 2000", len(all))
	}

	j.SetLimit(1)
	if len(j.Parts(0)) != 1 {
		t.Errorf("%d parts within one byte", len(j.Parts(0)))
	}

	j.DropBefore(begin + 20_000*second)
	if j.Bytes() != 0 {
		t.Errorf("%d bytes are left of what is too old", j.Bytes())
	}
}

func TestDamagedPartIsRefused(t *testing.T) {
	j := journal.New(1<<20, journal.ChunkSize)
	for n := range 10 {
		r := sample(n)
		j.Append(&r)
	}
	whole := j.All()[0]
	cut, more, early := whole, whole, whole
	cut.Data, more.Records, early.First = whole.Data[:len(whole.Data)-1], whole.Records+1, 0
	for name, p := range map[string]journal.Part{"cut": cut, "a record too few": more, "no number": early} {
		if err := journal.New(1<<20, journal.ChunkSize).Load(p); err == nil {
			t.Errorf("%s: it was loaded", name)
		}
	}
	if err := j.Load(whole); err == nil {
		t.Error("a part that does not continue the journal was loaded")
	}
}

// FuzzLoad checks that no data makes the decoder panic, and that a journal which accepts it can be continued and read.
func FuzzLoad(f *testing.F) {
	j := journal.New(1<<20, journal.ChunkSize)
	for n := range 3 {
		r := sample(n)
		j.Append(&r)
		p := j.All()[0]
		f.Add(bytes.Clone(p.Data), p.Records)
	}
	f.Add([]byte{}, uint64(0))

	f.Fuzz(func(t *testing.T, data []byte, records uint64) {
		p := journal.Part{First: 1, Records: records, Newest: begin, Data: data}
		var r journal.Reader
		read, readErr := r.Read(1, p, 1)
		p.MayContain("a/b")

		j := journal.New(1<<20, journal.ChunkSize)
		if err := j.Load(p); err != nil {
			return
		}
		if readErr != nil {
			t.Fatalf("reading what could be loaded: %v", readErr)
		}
		if uint64(len(read)) != records {
			t.Fatalf("read %d records, want the %d that were loaded", len(read), records)
		}

		next := sample(1)
		next.Number = j.Append(&next)
		parts := j.Parts(next.Number)
		got, err := r.Read(1, parts[0], next.Number)
		if len(data) >= 64<<10 {
			got, err = r.Read(2, parts[0], next.Number)
		}
		if err != nil {
			t.Fatalf("reading the next record: %v", err)
		}
		if len(got) != 1 || got[0] != next {
			t.Fatalf("the next record came back as %+v, want %+v", got, next)
		}
	})
}
