package fsm_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// benchAccounts is the number of display names and of roles' logins in the benchmarks of searches.
const benchAccounts = 2000

// ownersWorld has a million leases.
type ownersWorld struct {
	build    sync.Once
	w        *world
	perLease float64
}

var fewOwners, manyOwners, manyNames ownersWorld

// byFewOwners returns a million leases of 2,000 tokens, each of its own account.
func byFewOwners(b *testing.B) *world {
	return fewOwners.get(b, func(w *world, i int) fsm.Command {
		g := grant(benchID(i), fmt.Sprintf("t%d", i%benchAccounts), time.Duration(1+i%600)*time.Hour+time.Duration(i)*time.Millisecond)
		g.Role = fmt.Sprintf("role%d", i%50)
		g.Address = benchAddress(i % benchAccounts)
		return &command.Issue{Grant: g}
	})
}

// byManyOwners returns the leases of a million logins, such as those of pods, by 2,000 service accounts in 50 roles.
func byManyOwners(b *testing.B) *world {
	return manyOwners.get(b, func(w *world, i int) fsm.Command { return benchLogin(fmt.Sprintf("pod%d", i), i) })
}

// byManyNames returns the leases of a million logins, each with its own display name.
func byManyNames(b *testing.B) *world {
	return manyNames.get(b, func(w *world, i int) fsm.Command {
		cmd := benchLogin(fmt.Sprintf("pod%d", i), i)
		cmd.Token.DisplayName = fmt.Sprintf("up-pod%d", i)
		return cmd
	})
}

func benchLogin(hash string, i int) *command.CreateToken {
	cmd := loginToken(hash, "", loginMount, "auth/up/login", time.Duration(1+i%600)*time.Hour+time.Duration(i)*time.Millisecond)
	cmd.Token.DisplayName, cmd.Token.Role = fmt.Sprintf("up-account%d", i%benchAccounts), fmt.Sprintf("role%d", i%50)
	cmd.Address = benchAddress(i)
	return cmd
}

func benchAddress(i int) []byte { return []byte{10, byte(i >> 16), byte(i >> 8), byte(i)} }

func (o *ownersWorld) get(b *testing.B, make func(w *world, i int) fsm.Command) *world {
	o.build.Do(func() {
		before := heap()
		o.w = newWorld(b)
		o.w.must(mountCommand(loginMount, "", "auth/up/", "login"), &command.SetFeatureLevel{Level: feature.Current})
		for i := range benchAccounts {
			o.w.must(benchLogin(fmt.Sprintf("t%d", i), i))
		}
		for i := 0; i < million; i += 1000 {
			var cmds []fsm.Command
			for k := range 1000 {
				cmds = append(cmds, make(o.w, i+k))
			}
			o.w.must(cmds...)
			o.w.log = nil
		}
		o.perLease = float64(heap()-before) / million
	})
	o.w.t = b
	return o.w
}

// BenchmarkOwnersMemory reports the memory of a state with a million leases.
func BenchmarkOwnersMemory(b *testing.B) {
	b.Run("owners=2000", func(b *testing.B) {
		byFewOwners(b)
		b.ReportMetric(fewOwners.perLease, "bytes/lease")
	})
	b.Run("owners=1000000", func(b *testing.B) {
		byManyOwners(b)
		b.ReportMetric(manyOwners.perLease, "bytes/lease")
	})
	b.Run("names=1000000", func(b *testing.B) {
		byManyNames(b)
		b.ReportMetric(manyNames.perLease, "bytes/lease")
	})
}

// BenchmarkFindingHolders measures the entry that raises the feature level to feature.Holders. All of a million leases belong to child
// tokens, which have ten each.
func BenchmarkFindingHolders(b *testing.B) {
	for b.Loop() {
		b.StopTimer()
		w := newWorld(b)
		w.must(mountCommand(loginMount, "", "auth/up/", "login"), &command.SetFeatureLevel{Level: feature.Holders - 1})
		for i := range benchAccounts {
			w.must(benchLogin(fmt.Sprintf("t%d", i), i))
		}

		for i := range million / 10 {
			child := fmt.Sprintf("child%d", i)
			cmds := []fsm.Command{createToken(child, fmt.Sprintf("t%d", i%benchAccounts), time.Hour)}
			for k := range 10 {
				cmds = append(cmds, &command.Issue{Grant: grant(benchID(10*i+k), child, time.Hour)})
			}
			w.must(cmds...)
			w.log = nil
		}

		b.StartTimer()
		w.must(&command.SetFeatureLevel{Level: feature.Holders})
	}
}
