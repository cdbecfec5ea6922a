package lessor_test

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// Sizes of the state for BenchmarkPreview: half of its million leases are secrets of the tokens that the other half belong to.
const (
	previewLogins  = 500_000
	previewSecrets = 500_000
)

// BenchmarkPreview measures the preview of a revocation among a million leases, by wall clock and by processor time.
func BenchmarkPreview(b *testing.B) {
	w := lessortest.New(b)
	db := w.Enable("db", "fake", lease.MountConfig{})
	propose := func(cmd fsm.Command) {
		if _, err := w.Proposer.Propose(context.Background(), cmd); err != nil {
			b.Fatal(err)
		}
	}

	const up = "00000000-0000-0000-0000-00000000000a"
	propose(&command.EnableMount{Id: up, Path: "auth/up/", Type: "userpass", Accessor: "auth_up"})
	for i := range previewLogins {
		hash := fmt.Sprintf("t%d", i)
		propose(&command.CreateToken{Ttl: int64(time.Hour), MountId: up, Address: []byte{10, byte(i >> 16), byte(i >> 8), byte(i)},
			Token: &command.Token{
				Hash: hash, Accessor: "acc-" + hash, DisplayName: fmt.Sprintf("up-account%d", i%2000), Role: fmt.Sprintf("role%d", i%50),
				LeaseId: "auth/up/login/h" + hash, Path: "auth/up/login", Policies: []string{"default"}}})
	}

	for i := range previewSecrets {
		role := fmt.Sprintf("role%d", i%50)
		propose(&command.Issue{Grant: &command.Grant{Id: fmt.Sprintf("db/creds/%s/%08d", role, i), MountId: db.ID, Path: "db/creds/" + role,
			Role: role, Address: []byte{10, 0, 0, 1}, Owner: fmt.Sprintf("t%d", i%100_000), Ttl: int64(time.Hour),
			Labels: map[string]string{"team": fmt.Sprint(i % 7)}}})
	}

	for _, of := range []struct {
		name string
		lessor.Criteria
		leases int
	}{
		{"mount", lessor.Criteria{Mount: "db"}, previewSecrets},
		{"role", lessor.Criteria{Mount: "db", Role: "role7"}, previewSecrets / 50},
		{"prefix=mount", lessor.Criteria{Prefix: "db"}, previewSecrets},
		{"prefix=role", lessor.Criteria{Prefix: "db/creds/role7"}, previewSecrets / 50},
		{"auth", lessor.Criteria{Mount: "auth/up"}, previewLogins + previewSecrets},
		{"login", lessor.Criteria{Auth: "up"}, previewLogins + previewSecrets},
		{"loginrole", lessor.Criteria{Auth: "up/role7"}, (previewLogins + previewSecrets) / 50},
		{"address", lessor.Criteria{Address: "10.0.0.0/8"}, previewLogins + previewSecrets},
		{"label", lessor.Criteria{Label: "team:3"}, previewSecrets / 7},
	} {
		b.Run(of.name, func(b *testing.B) {
			begin := processorTime()
			for b.Loop() {
				p, err := w.Lessor.Preview(b.Context(), "", of.Criteria, w.Clock.Now(), nil)
				if err != nil || p.Leases < of.leases {
					b.Fatalf("got %+v %v, want %d leases", p, err, of.leases)
				}
			}
			b.ReportMetric((processorTime()-begin).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}

func processorTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
