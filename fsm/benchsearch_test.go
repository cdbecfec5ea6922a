package fsm_test

import (
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// BenchmarkSearch: a page of up to 1,000 of a million leases, and the counts of all by their requesters.
func BenchmarkSearch(b *testing.B) {
	for _, owners := range []struct {
		name  string
		world func(*testing.B) *world
		mount string
		names int
	}{{"owners=2000", byFewOwners, targetMnt, benchAccounts}, {"owners=1000000", byManyOwners, loginMount, benchAccounts},
		{"names=1000000", byManyNames, loginMount, million}} {
		for _, search := range []struct {
			name string
			fsm.Search
		}{
			{"owner", fsm.Search{Accessor: "acc-t7"}},
			{"account", fsm.Search{Criteria: lease.Criteria{DisplayName: "up-account7"}}},
			{"role", fsm.Search{Criteria: lease.Criteria{MountID: owners.mount, Role: "role7"}}},
			{"role,by=end", fsm.Search{Criteria: lease.Criteria{MountID: owners.mount, Role: "role7"}, Order: fsm.ByEnd}},
			{"login,by=issue", fsm.Search{
				Criteria: lease.Criteria{Login: lease.Login{Auth: "auth/up/", Role: "role7"}}, Order: fsm.ByIssue, Descending: true,
			}},
			{"end", fsm.Search{Order: fsm.ByEnd}},
			{"revoking", fsm.Search{Status: lease.Revoking}},
		} {
			b.Run(owners.name+"/"+search.name, func(b *testing.B) {
				w := owners.world(b)
				calls, found := 0, 0

				b.ResetTimer()
				for range b.N {
					s := search.Search
					s.Limit, s.Now = 1000, w.now
					for more := true; more && s.Limit > 0; {
						w.s.Read(func(v *fsm.View) {
							page := v.Search(&s)
							found += len(page.Leases)
							s.Limit -= len(page.Leases)
							s.After, more = page.Next, page.More
						})
						calls++
					}
				}

				b.ReportMetric(float64(found)/float64(b.N), "leases/op")
				b.ReportMetric(float64(calls)/float64(b.N), "calls/op")
			})
		}

		b.Run(owners.name+"/counts", func(b *testing.B) {
			w := owners.world(b)
			b.ResetTimer()
			for range b.N {
				w.s.Read(func(v *fsm.View) {
					switch largest, all := v.LargestNames("", 100); {
					case len(largest) != 100:
						b.Fatalf("%d largest names, want 100", len(largest))
					case all < owners.names:
						b.Fatalf("%d names in all, want at least %d", all, owners.names)
					}
				})
			}
		})
	}
}
