package keystore_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
)

// cluster has three members that begin with a key file.
type cluster struct {
	t       *testing.T
	dialer  *dialtest.Dialer
	kms     *sourcetest.KMS
	transit *sourcetest.Transit
	all     keysource.Config
	key     *seal.StaticKey
	members []*member

	mu       sync.Mutex // guards the fields below, and those of the members
	inUse    string
	finished bool
}

type member struct {
	*cluster
	*keystore.Store
	id       string
	settings keystore.Settings
	down     bool
	rewraps  atomic.Int32
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func run(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, dialer: dialtest.InMemory(), kms: sourcetest.NewKMS(), transit: sourcetest.NewTransit()}
		c.all.KMS, c.all.Transit = c.kms.Config(c.dialer.Serve(t, c.kms)), c.transit.Config(c.dialer.Serve(t, c.transit))
		var err error
		c.key, err = seal.NewStaticKey(rand.Reader)
		must(t, err)
		c.inUse = c.key.ID()
		for i := range 3 {
			dir := t.TempDir()
			m := &member{cluster: c, id: fmt.Sprint("n", i+1),
				settings: keystore.Settings{KeyFile: filepath.Join(dir, "seal.key"), WrappedFile: filepath.Join(dir, "data", "wrapped")}}
			must(t, os.WriteFile(m.settings.KeyFile, []byte(c.key.Encode().Reveal()), 0o600))
			c.members = append(c.members, m)
			must(t, m.start(t.Context()))
		}
		test(t, c)
	})
}

func (c *cluster) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (m *member) reread() (settings keystore.Settings, _ error) {
	m.locked(func() { settings = m.settings })
	return settings, nil
}

func (m *member) start(ctx context.Context) error {
	settings, _ := m.reread()
	m.Store = keystore.New(keystore.Config{Settings: settings, Reread: m.reread, MayCreate: true, Dialer: m.dialer,
		Rewrapped: func() { m.rewraps.Add(1) }, Log: slog.New(slog.DiscardHandler)})
	if _, err := m.Start(ctx); err != nil {
		return err
	}
	return m.Attach(m)
}

func (m *member) runChecks() {
	var running sync.WaitGroup
	running.Go(func() { m.Run(m.t.Context()) })
	m.t.Cleanup(running.Wait)
}

func (m *member) SetSealKeys(keys seal.StaticKeys) error {
	if keys.Find(m.KeyInUse()) == nil {
		return errors.New("the key in use is missing")
	}
	return nil
}

func (m *member) KeyInUse() (id string) {
	m.locked(func() { id = m.inUse })
	return id
}

func (m *member) FinishedKey(context.Context) (id string, _ error) {
	m.locked(func() {
		if m.finished {
			id = m.inUse
		}
	})
	return id, nil
}

func (m *member) CallMembers(ctx context.Context, request []byte) (replies []keystore.Reply) {
	for _, other := range m.members {
		reply := keystore.Reply{Member: other.id, Err: errors.New("cannot reach node")}
		if !other.down {
			reply.Body, reply.Err = other.Serve(ctx, request)
		}
		replies = append(replies, reply)
	}
	return replies
}

// wrapFor gives all members these sources and no key file, and runs the command.
func (c *cluster) wrapFor(sources keysource.Config) (warnings string, err error) {
	c.locked(func() {
		for _, m := range c.members {
			m.settings.KeyFile, m.settings.Sources = "", sources
		}
	})
	all, err := c.members[0].WrapEverywhere(c.t.Context())
	return strings.Join(all, "\n"), err
}

func (c *cluster) mustWrapFor(sources keysource.Config) {
	c.t.Helper()
	_, err := c.wrapFor(sources)
	must(c.t, err)
}

// wantStored checks the keys on each member's disk, and how many copies each has.
func (c *cluster) wantStored(copies int, keys ...string) {
	c.t.Helper()
	for _, m := range c.members {
		stored, err := keystore.ReadFile(m.settings.WrappedFile)
		must(c.t, err)
		if !slices.EqualFunc(stored, keys, func(w seal.WrappedKey, id string) bool { return w.Fingerprint == id && len(w.Copies) == copies }) {
			c.t.Fatalf("%s has %+v, want %d copies each of %v", m.id, stored, copies, keys)
		}
	}
}

func TestTheLastSourceThatWorksIsNeverRemoved(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(keysource.Config{KMS: c.all.KMS})
		c.transit.Revoked.Store(true)
		_, err := c.wrapFor(keysource.Config{Transit: c.all.Transit})
		wantError(t, err, "no source was removed")
		wantError(t, c.members[2].RestartFailure(), "permission denied")
		_, err = c.members[1].Serve(t.Context(), []byte(`{"step":"remove"}`))
		wantError(t, err, "no other source works unattended")
		c.wantStored(1, c.inUse)

		c.transit.Revoked.Store(false)
		c.members[2].down = true
		_, err = c.wrapFor(keysource.Config{Transit: c.all.Transit})
		wantError(t, err, "n3: cannot reach node")
		if got := c.members[0].Wrapped(c.inUse).Sources(); len(got) != 2 {
			t.Errorf("while a member is down: got %q", got)
		}
		c.members[2].down = false
		for _, removes := range []bool{true, false} {
			warnings, err := c.wrapFor(keysource.Config{Transit: c.all.Transit})
			if err != nil || strings.Contains(warnings, "awskms alias/leasehold was removed, but still opens earlier backups") != removes {
				t.Errorf("got %q, %v, want a warning about the removed source: %v", warnings, err, removes)
			}
			c.wantStored(1, c.inUse)
		}
	})
}

func TestARunningNodeNeedsNoSourceAndWarnsOfARestart(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(c.all)
		m := c.members[0]
		m.runChecks()
		synctest.Wait()

		c.kms.DeleteKeys()
		time.Sleep(6 * time.Minute)
		wantError(t, m.SourceFailure(), "awskms alias/leasehold: cannot unwrap: NotFoundException")
		must(t, m.RestartFailure())

		c.transit.Revoked.Store(true)
		time.Sleep(time.Minute)
		wantError(t, m.RestartFailure(), "permission denied")
		must(t, m.Reload(t.Context()))

		c.kms.MoveAlias()
		must(t, os.WriteFile(m.settings.WrappedFile, []byte("damaged"), 0o600))
		time.Sleep(time.Minute)
		must(t, m.RestartFailure())
		if keys, err := keystore.Load(t.Context(), m.settings, c.dialer); err != nil || keys.Find(c.inUse) == nil {
			t.Errorf("after the alias has got a new key: got %v, %v, want %s", keys, err, c.inUse)
		}
	})
}

func TestAStartWaitsUntilASourceWorksOrTheSettingsAreCorrected(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(c.all)
		m := c.members[0]
		c.transit.Revoked.Store(true)
		m.settings.Sources.KMS = keysource.KMS{}
		time.AfterFunc(time.Hour, func() { c.locked(func() { m.settings.Sources = c.all }) })
		begin := time.Now()
		must(t, m.start(t.Context()))
		if took := time.Since(begin); took < time.Hour || took > time.Hour+time.Minute {
			t.Errorf("it started after %v, want within a minute after the hour", took)
		}
	})
}

func TestAKeyIsForgottenOnlyAfterItsReplacementIsFinished(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		leader, old := c.members[0], c.inUse
		_, err := leader.NewKey(t.Context())
		wantError(t, err, "key file")

		c.mustWrapFor(c.all)
		made, err := leader.NewKey(t.Context())
		must(t, err)
		c.wantStored(2, old, made)

		c.finished = true // an earlier change, whose request arrives late
		must(t, leader.ForgetReplaced(t.Context()))
		c.inUse, c.finished = made, false
		must(t, leader.ForgetReplaced(t.Context()))
		c.wantStored(2, old, made)

		c.finished = true
		must(t, leader.ForgetReplaced(t.Context()))
		c.wantStored(2, made)

		must(t, leader.start(t.Context()))
		if got := leader.Keys().IDs(); !slices.Equal(got, []string{made}) {
			t.Errorf("after a restart: got %v", got)
		}
	})
}

func TestAKeyThatWasAddedForAnOldBackupIsForgottenAgain(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		m, file := c.members[0], c.members[0].settings.KeyFile
		c.mustWrapFor(c.all)
		old, err := seal.NewStaticKey(rand.Reader)
		must(t, errors.Join(err, os.WriteFile(file, []byte(old.Encode().Reveal()), 0o600)))
		m.settings.KeyFile = file
		must(t, m.Reload(t.Context()))
		c.mustWrapFor(c.all)
		c.finished = true
		must(t, m.ForgetReplaced(t.Context()))
		c.wantStored(2, c.inUse)
	})
}

func TestMembersWhoseFilesWereNotEditedAreNamed(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		for _, want := range []string{"nothing was wrapped", "but n3 has a key file"} {
			if warnings, err := c.members[0].WrapEverywhere(t.Context()); err != nil || !strings.Contains(fmt.Sprint(warnings), want) {
				t.Errorf("got %q, %v, want %q", warnings, err, want)
			}
			c.members[0].settings.Sources = c.all
		}
	})
}

func TestAMemberThatCannotStoreANewKeyDoesNotShowIt(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(keysource.Config{KMS: c.all.KMS})
		c.members[2].settings.Sources = keysource.Config{Transit: c.all.Transit}
		for range 3 {
			_, err := c.members[0].NewKey(t.Context())
			wantError(t, err, "n3: it needs a source in common with the leader")
		}
		first, third := c.members[0].Keys(), c.members[2].Keys()
		if len(first) != 2 {
			t.Errorf("the leader has the keys %v, want two", first)
		}
		if len(third) != 1 {
			t.Errorf("the member that cannot store has the keys %v, want one", third)
		}
	})
}

func TestANodeWithAnEmptyDiskObtainsTheKey(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(c.all)
		m := c.members[2]
		must(t, os.Remove(m.settings.WrappedFile))
		must(t, m.start(t.Context()))
		c.members[0].down, c.members[1].down = true, true
		wantError(t, m.Obtain(t.Context()), "needs the seal key with fingerprint "+c.inUse)
		c.members[1].down = false
		must(t, m.Obtain(t.Context()))
		c.wantStored(2, c.inUse)
	})
}

// The package creates a key file if there is none, and a configuration may still name it.
func TestAKeyFileWithAnotherKeyTakesNoCopyAway(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		m, file := c.members[0], c.members[0].settings.KeyFile
		c.mustWrapFor(c.all)
		other, err := seal.NewStaticKey(rand.Reader)
		must(t, errors.Join(err, os.WriteFile(file, []byte(other.Encode().Reveal()), 0o600)))
		m.settings.KeyFile, c.members[1].down, c.members[2].down = file, true, true
		must(t, m.start(t.Context()))
		m.runChecks()
		time.Sleep(time.Minute)
		must(t, m.Obtain(t.Context()))
		if m.Keys().Find(c.inUse) == nil {
			t.Errorf("got %v", m.Keys())
		}
	})
}

func TestAPreparedKeyComesFirstAndDisplacesNone(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		m := c.members[0]
		key, err := seal.NewStaticKey(rand.Reader)
		must(t, err)

		for _, wrapped := range []bool{false, true} {
			if wrapped {
				c.mustWrapFor(c.all)
			}
			for range 2 {
				_, skipped, err := keystore.Prepare(t.Context(), m.settings, key, c.dialer)
				must(t, errors.Join(err, skipped, m.Reload(t.Context())))
			}
			if got := m.Keys().IDs(); !slices.Equal(got, []string{key.ID(), c.inUse}) {
				t.Errorf("wrapped %t: got %v", wrapped, got)
			}
		}

		if text, _ := os.ReadFile(m.settings.WrappedFile); strings.Contains(string(text), key.Encode().Reveal()) {
			t.Error("the file has the plain key")
		}
	})
}
