package httpapi_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
)

// TestSealKeyRoutes makes a complete change of the seal key with the API, and checks what each step refuses. No request
// contains the key itself.
func TestSealKeyRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		anew, err := seal.NewStaticKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Barrier.SetSealKeys(seal.StaticKeys{r.SealKey, anew}); err != nil {
			t.Fatal(err)
		}

		members := func(cleared uint64, keys ...string) {
			r.node.change(func(n *node) {
				n.sealKeys = []barrier.SealKeyMember{
					{ID: "n1", Answered: true, Keys: keys, Cleared: cleared}, {ID: "n2", Answered: true, Keys: keys, Cleared: cleared},
				}
			})
		}
		state := func(what, want string) {
			t.Helper()
			got := r.root("GET", "sys/seal-key", "")
			if got.status != 200 {
				t.Errorf("%s: got %d %s, want 200", what, got.status, got.text)
			} else if got.data()["state"] != want {
				t.Errorf("%s: got %s, want the state %s", what, got.text, want)
			}
		}
		refused := func(path, body string, status int, text string) {
			t.Helper()
			if got := r.root("POST", path, body); got.status != status {
				t.Errorf("%s %s: got %d %s, want %d", path, body, got.status, got.text, status)
			} else if !strings.Contains(got.text, text) {
				t.Errorf("%s %s: got %s, want %q", path, body, got.text, text)
			}
		}

		members(0, r.SealKey.ID())
		state("a new cluster", "unchanged")
		refused("sys/seal-key/use", `{}`, 400, "never sent")
		refused("sys/seal-key/use", `{"key":"`+anew.Encode().Reveal()+`"}`, 400, "the key itself is never sent")
		refused("sys/seal-key/use", `{"key":"`+anew.ID()+`"}`, 409, "is not on n1, n2")
		refused("sys/seal-key/finish", "", 409, "never changed")

		var mountID string
		r.State.Read(func(v *fsm.View) { mountID = v.Cluster().TokenMountID })
		if err := r.Barrier.Store(mountID).Put(t.Context(), "x", []byte("y")); err != nil {
			t.Fatal(err)
		}
		members(0, r.SealKey.ID(), anew.ID())
		used := r.root("POST", "sys/seal-key/use", `{"key":" `+strings.ToUpper(anew.ID())+`"}`)
		if used.status != 200 {
			t.Fatalf("use: got %d %s, want 200", used.status, used.text)
		}
		if used.data()["key"] != anew.ID() {
			t.Fatalf("use: got %s, want the key %s", used.text, anew.ID())
		}
		state("after use", "sealing")
		if got := r.root("GET", "sys/seal-key", "").text; strings.Contains(got, `"cleared":true`) {
			t.Errorf("no disk is clear before all is resealed: %s", got)
		}
		refused("sys/seal-key/finish", "", 409, "1 of 1 values are still to be resealed")

		ctx, stop := context.WithCancel(t.Context())
		go r.Resealer.Run(ctx)
		var clear uint64
		for deadline := time.Now().Add(time.Minute); clear == 0 && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			r.State.Read(func(v *fsm.View) { clear = v.Cluster().SealChange.Clear })
		}
		stop()
		state("when all is resealed", "clearing")

		members(clear, anew.ID())
		state("when the disks are clear", "ready")

		want(t, "finish", r.root("POST", "sys/seal-key/finish", ""), 200)
		state("at the end", "finished")

		if got := r.call("GET", "sys/seal-key", "", ""); got.status != 403 {
			t.Errorf("without a token: got %d", got.status)
		}
	})
}
