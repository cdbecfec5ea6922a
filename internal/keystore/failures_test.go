package keystore_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
)

func TestABackupAfterARestartHasTheCopiesOnTheDisk(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		var hangs atomic.Bool
		offline, _ := age.GenerateX25519Identity()
		m := c.members[0]
		m.settings.Sources = keysource.Config{Recipients: []string{offline.Recipient().String()},
			KMS: c.kms.Config(c.dialer.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				for hangs.Load() && t.Context().Err() == nil {
					time.Sleep(time.Second)
				}
				c.kms.ServeHTTP(w, r)
			})))}
		_, err := m.WrapEverywhere(t.Context())
		must(t, err)

		hangs.Store(true)
		must(t, m.start(t.Context()))
		m.runChecks()
		time.Sleep(25 * time.Second)
		if got := m.Wrapped(c.inUse).Sources(); len(got) != 2 {
			t.Errorf("25 s after the start a backup gets the copies %q, although the disk has 2", got)
		}

		hangs.Store(false)
		time.Sleep(time.Minute)
	})
}

func TestAnOldKeyThatWasNotOpenedIsForgottenToo(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(keysource.Config{KMS: c.all.KMS})
		m := c.members[0]
		made, err := m.NewKey(t.Context())
		must(t, err)
		c.inUse = made
		var calls atomic.Int32
		m.settings.Sources.KMS = c.kms.Config(c.dialer.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if calls.Add(1) == 1 { // one failure, at a restart during the change
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			c.kms.ServeHTTP(w, r)
		})))
		must(t, m.start(t.Context()))
		c.finished = true
		must(t, m.ForgetReplaced(t.Context()))
		c.wantStored(1, made)
	})
}

func TestATransitErrorDoesNotRepeatTheKey(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		echo := c.transit.Config(c.dialer.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			w.WriteHeader(http.StatusBadRequest)
			_ = json.NewEncoder(w).Encode(map[string][]string{"errors": {"rejected: " + string(body)}})
		})))
		_, err := c.wrapFor(keysource.Config{Transit: echo})
		sent := base64.StdEncoding.EncodeToString([]byte(c.key.Encode().Reveal() + "\n"))
		switch {
		case err == nil:
			t.Error("the wrap succeeded, want the error of the server")
		case strings.Contains(err.Error(), sent):
			t.Errorf("the error has the key: %.200v", err)
		}
	})
}

func TestExchangingACommandsKeyWarns(t *testing.T) {
	dir := t.TempDir()
	script := filepath.Join(dir, "hsm")
	const text = "if [ $1 = wrap ]; then echo $2; base64; else read k; [ $k = $2 ] && base64 -d; fi\n"
	must(t, os.WriteFile(script, []byte(text), 0o600))
	run(t, func(t *testing.T, c *cluster) {
		with := func(key string) keysource.Config {
			wrap, unwrap := []string{"sh", script, "wrap", key}, []string{"sh", script, "unwrap", key}
			return keysource.Config{Command: keysource.Command{Wrap: wrap, Unwrap: unwrap}}
		}

		c.mustWrapFor(with("leaked"))
		m := c.members[0]

		next := m.settings
		if next.Sources = with("new"); m.CheckStart(t.Context(), next) == nil {
			t.Error("a start works with only the new key")
		}
		next.Sources.Previous.Unwrap = with("leaked").Command.Unwrap
		must(t, m.CheckStart(t.Context(), next))

		if warnings, err := c.wrapFor(with("new")); err != nil || !strings.Contains(warnings, "still opens earlier backups") {
			t.Errorf("got %q, %v, want a warning that the old key still opens earlier backups", warnings, err)
		}
	})
}

// The network is in memory, and has no other server.
func TestTheSealKeyIsNotSentToTheEndpointOfTheBucket(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "AKIDBACKUP", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_PROFILE": "",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none, "AWS_CA_BUNDLE": ""} {
		t.Setenv(name, value)
	}

	run(t, func(t *testing.T, c *cluster) {
		var got atomic.Bool
		sent := base64.StdEncoding.EncodeToString([]byte(c.key.Encode().Reveal() + "\n"))
		store := c.dialer.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), sent) {
				got.Store(true)
			}
			w.WriteHeader(http.StatusBadRequest)
		}))

		t.Setenv("AWS_ENDPOINT_URL", store)
		_, err := c.wrapFor(keysource.Config{KMS: keysource.KMS{KeyID: "alias/leasehold"}})
		if got.Load() {
			t.Errorf("the plain seal key was sent to %s, which the settings do not name; wrap says: %.150v", store, err)
		}
	})
}

func TestAMovedAliasWarnsOfTheFormerKey(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		kms := keysource.Config{KMS: c.all.KMS}
		c.mustWrapFor(kms)
		before := c.members[0].Wrapped(c.inUse).Copies[0].KeyID
		c.kms.MoveAlias()
		warnings, err := c.wrapFor(kms)
		must(t, err)
		if after := c.members[0].Wrapped(c.inUse).Copies[0].KeyID; after != before && !strings.Contains(warnings, "earlier backups") {
			t.Errorf("%s gave way to %s, with the warnings %q", before, after, warnings)
		}
	})
}

// The settings still name the key file, which is missing during "replace" and is back (configuration management) at a restart.
func TestAnOldKeyFileDoesNotEraseTheNewKeyDuringReplay(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		old := c.inUse
		for _, m := range c.members {
			m.settings.Sources = c.all
		}

		_, err := c.members[0].WrapEverywhere(t.Context())
		must(t, err)
		for _, m := range c.members {
			must(t, os.Remove(m.settings.KeyFile))
		}

		made, err := c.members[0].NewKey(t.Context())
		must(t, err)
		c.wantStored(2, old, made)

		// "use" is committed. All restart; their state shows the old key until the log is replayed.
		for _, m := range c.members {
			must(t, os.WriteFile(m.settings.KeyFile, []byte(c.key.Encode().Reveal()), 0o600))
			must(t, m.start(t.Context()))
			m.runChecks()
		}
		time.Sleep(time.Second)

		c.locked(func() { c.inUse = made })
		if err := c.members[0].Obtain(t.Context()); err != nil {
			t.Errorf("the key in use is on no disk: %v", err)
		}
	})
}

// The member names the same KMS key in another way than the others.
func TestAnObtainedKeyIsStoredWithACopy(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(keysource.Config{KMS: c.all.KMS})
		m := c.members[2]
		m.settings.Sources.KMS.KeyID = m.Wrapped(c.inUse).Copies[0].KeyID
		must(t, os.Remove(m.settings.WrappedFile))
		must(t, m.start(t.Context()))
		must(t, m.Obtain(t.Context()))
		stored, _ := keystore.ReadFile(m.settings.WrappedFile)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := m.start(ctx); err != nil {
			t.Errorf("with all sources and members up, no start within an hour: %v; the file has %+v", err, stored)
		}
	})
}

func TestAKeyThatLeftTheKeyFileIsForgottenOnceItsChangeIsFinished(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		old, err := seal.NewStaticKey(rand.Reader)
		must(t, err)
		for _, keys := range []seal.StaticKeys{{c.key, old}, {c.key}} {
			for _, m := range c.members {
				m.settings.Sources = c.all
				must(t, os.WriteFile(m.settings.KeyFile, []byte(keys.Encode().Reveal()), 0o600))
			}
			_, err = c.members[0].WrapEverywhere(t.Context())
			must(t, err)
			c.wantStored(2, c.inUse, old.ID())
		}
		c.finished = true
		_, err = c.members[0].WrapEverywhere(t.Context())
		must(t, err)
		c.wantStored(2, c.inUse)
	})
}

func TestACheckDoesNotEraseAPreparedKey(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		var slow atomic.Bool
		sources := c.all
		sources.KMS = c.kms.Config(c.dialer.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if slow.CompareAndSwap(true, false) {
				time.Sleep(10 * time.Second)
			}
			c.kms.ServeHTTP(w, r)
		})))

		c.mustWrapFor(sources)
		m := c.members[0]
		slow.Store(true)
		m.runChecks()
		time.Sleep(time.Second)

		key, _ := seal.NewStaticKey(rand.Reader)
		_, _, err := keystore.Prepare(t.Context(), m.settings, key, c.dialer)
		must(t, err)

		time.Sleep(time.Minute)
		must(t, m.Reload(t.Context()))
		if m.Keys().Find(key.ID()) == nil {
			t.Errorf("prepare succeeded for %s, but after a reload the node has %v", key.ID(), m.Keys().IDs())
		}
	})
}

// The settings name the key file beside the sources. It is deleted, and something puts another key there.
func TestAStrayKeyFileDoesNotHideTheWrappedKey(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		m, file := c.members[0], c.members[0].settings.KeyFile
		c.mustWrapFor(keysource.Config{KMS: c.all.KMS})
		other, _ := seal.NewStaticKey(rand.Reader)
		must(t, os.WriteFile(file, []byte(other.Encode().Reveal()), 0o600))
		m.settings.KeyFile = file
		_, err := m.WrapEverywhere(t.Context())
		must(t, err)
		must(t, m.RestartFailure())
		if keys, err := keystore.Load(t.Context(), m.settings, c.dialer); err != nil || keys.Find(c.inUse) == nil {
			t.Errorf("got %v, %v, want %s", keys.IDs(), err, c.inUse)
		}
	})
}
