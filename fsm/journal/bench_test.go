package journal_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

// BenchmarkHistory appends the ends of database logins to a journal of the default size, and reports how many it holds. The leases
// are requested by 2,000 services, or each by a pod of its own.
func BenchmarkHistory(b *testing.B) {
	for _, owners := range []int{2000, 1_000_000} {
		b.Run(fmt.Sprint("owners=", owners), func(b *testing.B) {
			j := journal.New(64<<20, journal.ChunkSize)
			n := 0
			for b.Loop() {
				owner := n * 7919 % owners
				at := begin + lease.Time(n)*second/100
				j.Append(&journal.Record{Seq: uint64(n), Time: at, Kind: journal.Revoked,
					ID: fmt.Sprintf("database/creds/app-%d/%024d", n%50, n), Mount: "database/", Role: fmt.Sprint("app-", n%50),
					Username: fmt.Sprintf("v-kubernet-app-%d-lh-0a1b2c3d-%024d", n%50, n),
					From: lease.Origin{Requester: lease.Requester{
						Accessor: fmt.Sprintf("%024d", owner), DisplayName: fmt.Sprint("kubernetes-service-", owner%2000),
						Login: lease.Login{Auth: "auth/kubernetes/", Role: fmt.Sprint("service-", owner%2000)}},
						Address: netip.AddrFrom4([4]byte{10, 1, byte(owner >> 8), byte(owner)})},
					Issued: at - 3600*second, Expires: at, LastRenewal: at - 1800*second, Renewals: 1,
					Cause: lease.CauseExpired, Ended: at})
				n++
			}

			kept := uint64(0)
			for _, p := range j.Parts(0) {
				kept += p.Records
			}
			b.ReportMetric(float64(j.Bytes())/float64(kept), "B/record")
			b.ReportMetric(float64(kept), "records")
		})
	}
}
