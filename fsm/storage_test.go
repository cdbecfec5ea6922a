//go:build !race

package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// TestTheEstimateOfStoredDataIsNearItsMemory: no kind of record takes much more memory than its tenant is charged for, whatever its shape.
// The leader's estimate for a command must also be what the command then adds.
func TestTheEstimateOfStoredDataIsNearItsMemory(t *testing.T) {
	labels := func(i, n int) map[string]string {
		m := make(map[string]string)
		for k := range n {
			m[fmt.Sprint("key", k)] = fmt.Sprint("value", i)
		}
		return m
	}
	issue := func(path string, labels map[string]string) fsm.Command {
		g := grant(path+"/0123456789abcdefghijklmn", rootHash, time.Hour)
		g.Labels = labels
		return &command.Issue{Grant: g}
	}
	token := func(i, policies, meta int) fsm.Command {
		cmd := createToken(fmt.Sprintf("%064d", i), rootHash, time.Hour)
		for k := range policies {
			cmd.Token.Policies = append(cmd.Token.Policies, fmt.Sprint(i, "-", k))
		}
		for key, value := range labels(i, meta) {
			cmd.Token.Meta = append(cmd.Token.Meta, &command.Pair{Key: key, Value: value})
		}
		return cmd
	}

	for name, record := range map[string]func(i int) fsm.Command{
		"leases": func(i int) fsm.Command {
			return &command.Issue{Grant: grant(fmt.Sprintf("locks/a/%024d", i), rootHash, time.Hour)}
		},
		"leases with a path": func(i int) fsm.Command { return issue(fmt.Sprint("locks/", i, "/a"), nil) },
		"deep leases":        func(i int) fsm.Command { return issue(fmt.Sprint("locks/", i, strings.Repeat("/a", 20)), nil) },
		"labels":             func(i int) fsm.Command { return issue(fmt.Sprint("locks/", i), labels(i, 32)) },
		"tokens":             func(i int) fsm.Command { return token(i, 0, 0) },
		"lists of policies":  func(i int) fsm.Command { return token(i, 100, 0) },
		"metadata":           func(i int) fsm.Command { return token(i, 0, 64) },
		"wrapped data": func(i int) fsm.Command {
			return wrapToken(fmt.Sprintf("%064d", i), "", time.Hour, strings.Repeat("x", 4000))
		},
		"small entries": func(i int) fsm.Command {
			return &command.PutEntry{MountId: plainMount, Key: fmt.Sprint(i), Value: bytes.Repeat([]byte("x"), 40)}
		},
		"policies": func(i int) fsm.Command { return &command.PutPolicy{Name: fmt.Sprint(i), Text: "# Empty."} },
	} {
		const records = 2000
		w := newWorld(t)
		w.must(&command.SetFeatureLevel{Level: feature.Current})
		stored := func() int64 { return w.s.TenantStorages()[0].Total() }

		heapBefore, storedBefore, announced := settledHeap(), stored(), 0
		for i := range records {
			cmd := record(i)
			w.s.Read(func(v *fsm.View) {
				a, _ := v.AdditionOf(cmd)
				announced += a.Bytes
			})
			w.must(cmd)
			w.log = nil
		}
		used, estimate := int64(settledHeap()-heapBefore), stored()-storedBefore
		runtime.KeepAlive(w)

		t.Logf("%s: %d bytes each, estimated as %d", name, used/records, estimate/records)
		if used > 3*estimate || estimate > 3*used {
			t.Errorf("%s take %d bytes each, and are estimated as %d; want them within a factor of 3", name, used/records, estimate/records)
		}
		if int64(announced) != estimate {
			t.Errorf("%s were admitted as %d bytes, and are counted as %d", name, announced, estimate)
		}
	}
}

// settledHeap returns the size of the heap once it has stopped shrinking. What earlier tests have left in pools, or to cleanup functions,
// takes several collections to go.
func settledHeap() uint64 {
	size := heap()
	for steady := 0; steady < 3; steady++ {
		runtime.Gosched()

		next := heap()
		if next+4096 < size {
			steady = -1
		}
		size = next
	}
	return size
}

func TestT30_AStorageQuotaWaitsForItsLevel(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.StorageQuotas - 1})

	quota := &command.PutQuota{Kind: uint32(fsm.Storage), Name: fsm.RootTenant, MaxBytes: 1}
	if r := w.one(quota); r.Err == nil {
		t.Error("the quota was stored, although an older member refuses it")
	}
	w.must(&command.SetFeatureLevel{Level: feature.StorageQuotas}, quota)
}
