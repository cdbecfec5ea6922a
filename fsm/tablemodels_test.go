//go:build !race

// One goroutine does everything here, so the race detector could find nothing, and would take ten times as long.

package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// TestAuditDevicesAgainstAModel: devices are enabled and disabled at random, also over snapshots, and compared with a plain map.
func TestAuditDevicesAgainstAModel(t *testing.T) {
	paths := []string{"a/", "a/b/", "a/b/c/", "b/", "c/", "cc/"}
	for seed := range uint64(200) {
		w, chance := newWorld(t), rand.New(rand.NewPCG(seed, 3))
		model := map[string]string{}
		for step := range 40 {
			path := paths[chance.IntN(len(paths))]
			if chance.IntN(3) == 0 {
				w.must(&command.DeleteAudit{Path: path})
				delete(model, path)
			} else {
				id := strconv.Itoa(chance.IntN(4))
				free := true
				for other := range model {
					free = free && !strings.HasPrefix(other, path) && !strings.HasPrefix(path, other)
				}
				again := model[path] == id
				if err := w.do(auditDevice(id, path))[0].Err; (err == nil) != (free || again) {
					t.Fatalf("seed %d step %d: %s at %s: %v, there are %v", seed, step, id, path, err, model)
				}
				if free {
					model[path] = id
				}
			}

			if chance.IntN(8) == 0 {
				if err := checkCopies(w, chance); err != nil {
					t.Fatalf("seed %d step %d: %v", seed, step, err)
				}
				changes, buf := w.s.AuditChanges(), new(bytes.Buffer)
				if err := errors.Join(w.s.Snapshot().Write(buf), w.s.Restore(buf)); err != nil {
					t.Fatal(err)
				}
				if w.s.AuditChanges() <= changes {
					t.Fatal("a restore does not count as a change")
				}
			}

			got := map[string]string{}
			for _, p := range auditPaths(w.s) {
				path, id, _ := strings.Cut(p, "=")
				got[path] = id
			}
			if fmt.Sprint(got) != fmt.Sprint(model) {
				t.Fatalf("seed %d step %d: %v, want %v", seed, step, got, model)
			}
		}
	}
}

// TestJoinTokensAgainstAModel: tokens are used at random, also over snapshots, and compared with a plain map.
func TestJoinTokensAgainstAModel(t *testing.T) {
	type token struct {
		hash, used string
		ends       lease.Time
	}

	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		w, model := newWorld(t), map[string]token{}
		for range 60 {
			node, hash, addr := "n"+strconv.Itoa(rng.IntN(3)), "h"+strconv.Itoa(rng.IntN(3)), strconv.Itoa(rng.IntN(2))+":1"
			switch rng.IntN(5) {
			case 0:
				ttl := time.Duration(rng.IntN(5)-1) * time.Minute
				err := w.do(&command.PutJoinToken{NodeId: node, Hash: hash, Ttl: int64(ttl)})[0].Err
				if (err == nil) != (ttl > 0) {
					t.Fatalf("seed %d: ttl %v: %v", seed, ttl, err)
				}
				if ttl > 0 {
					model[node] = token{hash: hash, ends: w.now.Add(ttl)}
				}
			case 1:
				w.advance(time.Duration(rng.IntN(90)) * time.Second)
			case 2:
				var buf bytes.Buffer
				if err := w.s.Snapshot().Write(&buf); err != nil {
					t.Fatal(err)
				}
				if err := w.s.Restore(&buf); err != nil {
					t.Fatal(err)
				}
			default:
				err := w.do(&command.UseJoinToken{NodeId: node, Hash: hash, PeerAddr: addr})[0].Err
				m, ok := model[node]
				want := ok && m.hash == hash && m.ends > w.now && (m.used == "" || m.used == addr)
				if (err == nil) != want {
					t.Fatalf("seed %d: %s with %s from %s: %v, want it let in: %v", seed, node, hash, addr, err, want)
				}
				if want {
					m.used = addr
					model[node] = m
				}
			}
		}
	}
}

// TestSealedCountsHold: the counts are right whatever happens to sealed values, and wherever a snapshot is taken.
func TestSealedCountsHold(t *testing.T) {
	for seed := range testsize.Pick[uint64](2, 20) {
		r := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t)
		keyring, active := []byte("wrapped"), uint32(1)
		for i := range 300 {
			value := sealedBy(active-uint32(r.IntN(int(min(active, 2)))), fmt.Sprint(i))
			name := fmt.Sprint(r.IntN(6))
			switch r.IntN(9) {
			case 0, 1:
				g := reserve("db/creds/"+name+"/1", rootHash, time.Minute)
				g.Internal, g.Grant.Data = value, value
				w.do(g)
			case 2:
				w.do(&command.Activate{Id: "db/creds/" + name + "/1", Internal: value})
			case 3:
				w.do(&command.PutEntry{MountId: targetMnt, Key: name, Value: value, Ttl: int64(r.IntN(2)) * int64(time.Minute)})
			case 4:
				w.do(&command.DeleteEntry{MountId: targetMnt, Key: name})
			case 5:
				device := auditDevice("a"+name, name+"/")
				device.Key = value
				w.do(device, &command.DeleteAudit{Path: fmt.Sprint(r.IntN(6)) + "/"})
			case 6:
				active++
				next := fmt.Appendf(nil, "ring %d", active)
				w.must(&command.UseSealKey{Seen: keyring, Keyring: next, DataKey: active})
				keyring = next
			case 7:
				if list := outdated(w.s, active); len(list) > 0 {
					w.must(&command.Reseal{Values: list[:1+r.IntN(len(list))]})
				}
			case 8:
				w.advance(30 * time.Second)
				w.reload()
			}

			if err := w.s.CheckInvariants(); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, i, err)
			}
		}
	}
}
