package httpapi_test

import (
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
)

// configured returns the handler of another server of the rig's node, with the settings that edit makes.
func (r *rig) configured(edit func(*httpapi.Config)) http.Handler {
	return newServer(r.node, func(cfg *httpapi.Config) {
		cfg.Dialer = r.dialer
		cfg.ForwardHold = time.Second
		edit(cfg)
	}).Handler()
}

func TestARestoreThatWasNotDoneDisplacesNoSavedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, dir := newRig(t), t.TempDir()
		server := r.configured(func(cfg *httpapi.Config) { cfg.PreviousDir = dir })
		backup := r.saved()

		saved := func() string {
			files, err := os.ReadDir(dir)
			return fmt.Sprint(files, err)
		}
		restore := func() reply {
			time.Sleep(time.Second) // a saved state is named after its time
			return ask(t, server, "POST", restorePath, "root", backup)
		}

		want(t, "a restore", restore(), 204)
		before := saved()

		r.node.change(func(n *node) { n.refuses = lease.Errorf(lease.Unavailable, "not now") })
		for range 3 {
			want(t, "a refused restore", restore(), 503)
		}
		if after := saved(); after != before {
			t.Errorf("the directory has %s, and had %s", after, before)
		}

		r.node.change(func(n *node) { n.refuses = lease.Errorf(lease.Uncertain, "the leader was lost") })
		restore()
		if saved() == before {
			t.Error("a restore that may have happened has not kept the state from before")
		}
	})
}

// TestARestoreAsksForTheMemoryThatTokensTake: of all records, tokens grow most when they are decoded.
func TestARestoreAsksForTheMemoryThatTokensTake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for range 2000 {
			want(t, "a token", r.root("POST", "auth/token/create", `{"ttl":"1h","policies":["default"]}`), 200)
		}

		var asked uint64
		backup := r.saved()
		server := r.configured(func(cfg *httpapi.Config) {
			cfg.CheckMemory = func(bytes uint64) error { asked = bytes; return nil }
		})
		want(t, "a restore", ask(t, server, "POST", restorePath, "root", backup), 204)

		heap := func() int64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.GC() // pools are emptied in two steps
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}

		var taken int64
		for range 5 { // what other tests have left behind may be freed at the same time
			archive, err := snapshot.Read(strings.NewReader(backup), 1<<30, nil)
			if err != nil {
				t.Fatal(err)
			}
			with := heap()
			runtime.KeepAlive(archive)
			if taken = with - heap() + int64(len(backup)); taken <= int64(asked) {
				return
			}
		}
		t.Errorf("%d bytes were asked for, and the state takes %d", asked, taken)
	})
}
