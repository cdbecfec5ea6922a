package upload_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/backup/upload"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const (
	period = time.Hour
	keep   = 3
)

// site is a cluster with a store.
type site struct {
	t       *testing.T
	world   *lessortest.World
	dialer  *dialtest.Dialer
	store   *buckettest.Server
	bucket  bucket.Config
	hangs   atomic.Bool
	reads   atomic.Pointer[func(w http.ResponseWriter, key string) (answered bool)] // sees each read of an object before the store does
	calls   atomic.Int32
	index   atomic.Uint64
	cluster atomic.Pointer[upload.Cluster]
}

func run(t *testing.T, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, world: lessortest.New(t), dialer: dialtest.InMemory(), store: buckettest.New()}
		s.bucket = s.store.Config(s.dialer.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for s.calls.Add(1); s.hangs.Load() && t.Context().Err() == nil; {
				time.Sleep(time.Minute)
			}
			key := strings.TrimPrefix(r.URL.Path, "/"+buckettest.Name+"/")
			if read := s.reads.Load(); read != nil && r.Method == http.MethodGet && strings.HasSuffix(key, ".backup") && (*read)(w, key) {
				return
			}
			s.store.ServeHTTP(w, r)
		})))
		s.world.State.Read(func(v *fsm.View) { s.cluster.Store(&upload.Cluster{Origin: v.Origin(), StorageID: "ours"}) })
		test(t, s)
	})
}

func (s *site) change(edit func(*upload.Cluster)) {
	c := *s.cluster.Load()
	edit(&c)
	s.cluster.Store(&c)
}

func (s *site) take(w io.Writer) (uint64, error) {
	var state bytes.Buffer
	ring, err := s.world.Barrier.Keyring()
	if err == nil {
		err = s.world.State.Snapshot().Write(&state)
	}
	if err != nil {
		return 0, err
	}
	meta := snapshot.Meta{Index: 1000 + s.index.Add(1), Size: int64(state.Len())}
	of := snapshot.Cluster{ID: s.cluster.Load().ClusterID, Name: "prod", SealKey: seal.WrappedKey{Fingerprint: s.world.SealKey.ID()}}
	return meta.Index, snapshot.Write(w, meta, &state, of, ring, time.Now())
}

// leader is a node with a directory of its own.
type leader struct {
	*upload.Uploader
	schedule *snapshot.Schedule
	dir      string
	stop     func()
}

func (s *site) lead() *leader {
	l, origin := &leader{dir: s.t.TempDir()}, s.cluster.Load().Origin
	now, log := func() lease.Time { return lease.At(time.Now()) }, slog.New(slog.DiscardHandler)
	l.schedule = snapshot.NewSchedule(snapshot.ScheduleConfig{Dir: l.dir, Every: period, Keep: keep, Cluster: "prod", Node: "n",
		Take: s.take, Origin: func() fsm.Origin { return fsm.Origin{ClusterID: origin.ClusterID} }, Now: now, Log: log})
	l.Uploader = upload.New(upload.Config{Bucket: s.bucket, Schedule: l.schedule, Name: "prod", Every: period, Keep: keep,
		Cluster: func() upload.Cluster { return *s.cluster.Load() }, Keys: s.world.Barrier.SealKeys, Now: now, Dialer: s.dialer, Log: log})
	ctx, cancel := context.WithCancel(context.Background())
	var duties sync.WaitGroup
	duties.Go(func() { _ = l.schedule.Run(ctx) })
	synctest.Wait() // or the uploader may ask for a second snapshot while the first is written
	duties.Go(func() { _ = l.Run(ctx) })
	l.stop = func() { cancel(); duties.Wait() }
	s.t.Cleanup(l.stop)
	time.Sleep(10 * time.Second)
	return l
}

// age returns that of the last verified backup.
func (s *site) age(l *leader) time.Duration {
	return time.Since(l.Newest(s.cluster.Load().ClusterID).Std())
}

func (s *site) wantObjects(n int) {
	s.t.Helper()
	if keys := s.store.Keys(); len(keys) != n {
		s.t.Fatalf("the store has %q, want %d objects", keys, n)
	}
}

func TestEachSnapshotIsUploadedAndTheOldestArePruned(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		l := s.lead()
		s.wantObjects(1)
		first := s.store.Keys()[0]
		h, err := backup.Verify(bytes.NewReader(s.store.Get(first)), s.world.Barrier.SealKeys())
		switch {
		case err != nil:
			t.Errorf("verify %s: %v", first, err)
		case h.StorageID != "ours":
			t.Errorf("%s has the storage ID %q, want ours", first, h.StorageID)
		case h.Leases != 1:
			t.Errorf("%s has %d leases, want 1", first, h.Leases)
		case !strings.HasPrefix(first, "site/ours/prod-"):
			t.Errorf("the key is %s, want it to begin with site/ours/prod-", first)
		}

		time.Sleep(keep * period)
		s.wantObjects(keep)
		if slices.Contains(s.store.Keys(), first) {
			t.Errorf("the oldest backup %s was not pruned: %q", first, s.store.Keys())
		}
		if s.age(l) > time.Minute {
			t.Errorf("the last backup is %v old, want at most a minute", s.age(l))
		}
		if l.Failing() != nil {
			t.Errorf("the upload fails with %v", l.Failing())
		}

		second := s.store.Keys()[0]
		for range 2 * keep { // as after rotate-root
			if err := l.schedule.SaveNow(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		left, _ := os.ReadDir(l.dir)
		if len(left) != keep {
			t.Errorf("after requested snapshots the files are %v, want %d", left, keep)
		}
		if s.age(l) > 5*time.Second {
			t.Errorf("after requested snapshots the last backup is %v old, want at most 5s", s.age(l))
		}
		if len(s.store.Keys()) != keep {
			t.Errorf("after %s and requested snapshots the objects are %q, want %d", second, s.store.Keys(), keep)
		}
	})
}

func TestPruningTouchesOnlyWhatThisClusterWrote(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		s.lead().stop()
		lost := s.store.Keys()[0]
		s.change(func(c *upload.Cluster) { c.StorageID = "copy" }) // a restored copy has the same cluster ID
		moved := strings.Replace(lost, "ours", "copy", 1)
		s.store.Put(moved, s.store.Get(lost))
		s.store.Put("site/copy/notes.txt", []byte("keep"))
		s.store.Put("site/copy/prod-19990101T000000.000Z-1.backup", nil)
		others := s.store.Keys()
		s.lead()
		time.Sleep(2 * keep * period)
		s.wantObjects(len(others) + keep)
		for _, key := range others {
			if !slices.Contains(s.store.Keys(), key) {
				t.Errorf("%s was deleted", key)
			}
		}
	})
}

func TestAnAccountThatMayNotDeleteIsNoFailure(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		s.store.DeniesDelete.Store(true)
		l := s.lead()
		time.Sleep((keep + 1) * period)
		s.wantObjects(keep + 2)
		if err := l.Failing(); err != nil {
			t.Error(err)
		}
	})
}

func TestABackupThatDoesNotReadBackNeitherCountsNorPrunes(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		l := s.lead()
		time.Sleep((keep - 1) * period)
		good := s.store.Keys()
		s.store.Corrupts.Store(true)
		time.Sleep(2*period + 30*time.Second)
		got := s.store.Keys()
		if !slices.Equal(got, good) {
			t.Errorf("while the store corrupts, the objects are %q, want %q", got, good)
		}
		if s.age(l) < 2*period {
			t.Errorf("while the store corrupts, the last backup is %v old, want at least %v", s.age(l), 2*period)
		}
		if l.Failing() == nil {
			t.Error("while the store corrupts, the upload does not fail")
		}

		s.store.Corrupts.Store(false)
		time.Sleep(2 * time.Minute)
		if s.age(l) > 3*time.Minute {
			t.Errorf("with a sound store the last backup is %v old, want at most 3m", s.age(l))
		}
		if l.Failing() != nil {
			t.Errorf("with a sound store the upload fails with %v", l.Failing())
		}
	})
}

func TestAStoreThatHangsDelaysNoLocalSnapshotAndNoChangeOfTheLeader(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		l := s.lead()
		s.hangs.Store(true)
		before := l.schedule.Stats().Taken
		time.Sleep(2*period + 5*time.Minute)

		taken := l.schedule.Stats().Taken - before
		if taken != 2 {
			t.Errorf("%d snapshots were saved, want 2", taken)
		}
		if l.Failing() == nil {
			t.Error("the store hangs, and the upload does not fail")
		}

		begin := time.Now()
		l.stop()
		if time.Since(begin) > 0 {
			t.Errorf("the leadership took %v to end, want no time", time.Since(begin))
		}
		if l.Failing() != nil {
			t.Errorf("the leadership left the failure %v", l.Failing())
		}
	})
}

func TestADrillAndAnEmptyOrHeldClusterChangeNothing(t *testing.T) {
	for name, flag := range map[string]func(*upload.Cluster) *bool{
		"drill": func(c *upload.Cluster) *bool { return &c.Drill },
		"empty": func(c *upload.Cluster) *bool { return &c.Empty },
		"held":  func(c *upload.Cluster) *bool { return &c.Held },
	} {
		run(t, func(t *testing.T, s *site) {
			s.change(func(c *upload.Cluster) { *flag(c) = true })
			s.lead()
			time.Sleep(period + time.Minute)
			s.wantObjects(0)
			if name == "drill" && s.calls.Load() > 0 {
				t.Error("a drill has called the store")
			}

			ended := time.Now()
			s.change(func(c *upload.Cluster) { *flag(c) = false })
			time.Sleep(5 * time.Second)
			s.wantObjects(1)
			switch o, err := backup.Read(bytes.NewReader(s.store.Get(s.store.Keys()[0]))); {
			case err != nil:
				t.Errorf("%s: read the upload: %v", name, err)
			case o.Created.Before(ended):
				t.Errorf("%s: a snapshot from that time was uploaded: created %v, before %v", name, o.Created, ended)
			}
		})
	}
}

func TestANewLeaderCountsOnlyWhatItHasVerified(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		s.lead().stop()
		key := s.store.Keys()[0]
		s.change(func(c *upload.Cluster) { c.Held = true })
		l := s.lead()
		if l.stop(); s.age(l) > time.Minute {
			t.Errorf("the backup of the last leader does not count")
		}
		data := s.store.Get(key)
		s.store.Put(key, data[:len(data)-1])
		if l = s.lead(); l.Newest(s.cluster.Load().ClusterID) != 0 {
			t.Errorf("a damaged backup counts")
		}
	})
}

func TestTheNewestBackupIsNeverGuessed(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		b, err := bucket.Open(t.Context(), s.bucket, s.dialer)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()

		want := func(cluster, text string) {
			t.Helper()
			got, err := b.Newest(t.Context(), cluster)
			if err != nil {
				got.Key = err.Error()
			}
			if !strings.Contains(got.Key, text) {
				t.Errorf("the newest of %q: got %s, want %q", cluster, got.Key, text)
			}
		}

		want("", "there is no backup")
		s.lead().stop()
		s.lead().stop()
		newest := s.store.Keys()[1]
		want("", newest)
		want("prod", newest)
		want("test", `no backup of the cluster "test"`)

		s.change(func(c *upload.Cluster) { c.StorageID = "copy" })
		s.lead().stop()
		for _, ambiguous := range []string{"", "prod", s.cluster.Load().ClusterID} {
			want(ambiguous, "several clusters")
		}
		want("ours", newest)

		s.store.Put(newest, []byte("damaged"))
		want("prod", "several clusters")
		want("ours", "cannot be used")
	})
}

// The missing key stands for any lasting failure, such as a disk with room for the snapshot but not for its copy.
func TestALastingFailureToEncryptIsAProblemAndNoStorm(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		s.world.SealKey, _ = seal.NewStaticKey(rand.Reader)
		l, fine := s.lead(), 0
		for range 120 {
			if time.Sleep(time.Second); l.Failing() == nil {
				fine++
			}
		}
		taken := l.schedule.Stats().Taken
		if taken > 10 {
			t.Errorf("%d snapshots in two minutes, want at most 10", taken)
		}
		if fine > 0 {
			t.Errorf("no problem was reported in %d of 120 samples, want one in all", fine)
		}
	})
}

func TestTwoClustersInOneFolderAreNotGuessed(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		for i, name := range []string{"prod", "staging"} {
			var object bytes.Buffer
			_ = backup.Write(&object, backup.Header{ClusterID: name, ClusterName: name, StorageID: name}, s.world.SealKey, strings.NewReader(""))
			s.store.Put(s.bucket.KeyOf("copies", name, time.Now().Add(time.Duration(i)*time.Hour), 1), object.Bytes())
		}
		b, err := bucket.Open(t.Context(), s.bucket, s.dialer)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		if got, err := b.Newest(t.Context(), ""); err == nil {
			t.Errorf("it guessed %s", got.Key)
		}
		if _, err := b.Newest(t.Context(), "prod"); err != nil {
			t.Error(err)
		}
	})
}

func refuse(w http.ResponseWriter, code string) {
	w.WriteHeader(http.StatusForbidden)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func TestAnUploadThatCannotBeReadBackStays(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter, []byte){
		"refused": func(w http.ResponseWriter, _ []byte) { refuse(w, "AccessDenied") },
		"cut off": func(w http.ResponseWriter, data []byte) {
			w.Header().Set("Content-Length", fmt.Sprint(len(data)))
			w.Write(data[:len(data)/2])
		},
	} {
		run(t, func(t *testing.T, s *site) {
			s.reads.Store(new(func(w http.ResponseWriter, key string) bool { fail(w, s.store.Get(key)); return true }))
			l := s.lead()
			s.wantObjects(1)
			first := s.store.Get(s.store.Keys()[0])
			if l.Failing() == nil {
				t.Errorf("%s: the upload does not fail", name)
			}
			if l.Newest(s.cluster.Load().ClusterID) != 0 {
				t.Errorf("%s: the upload counts as the newest backup", name)
			}

			s.reads.Store(nil)
			time.Sleep(2 * time.Minute)
			again := !bytes.Equal(first, s.store.Get(s.store.Keys()[0]))
			if again {
				t.Errorf("%s: it was uploaded again", name)
			}
			if l.Failing() != nil {
				t.Errorf("%s: the upload still fails with %v", name, l.Failing())
			}
			if s.age(l) > 3*time.Minute {
				t.Errorf("%s: the last backup is %v old, want at most 3m", name, s.age(l))
			}
		})
	}
}

func TestAnUnreadableObjectDoesNotStopPruning(t *testing.T) {
	for _, code := range []string{"InvalidObjectState", "KMS.DisabledException"} {
		run(t, func(t *testing.T, s *site) {
			s.lead()
			oldest := s.store.Keys()[0]
			s.reads.Store(new(func(w http.ResponseWriter, key string) bool {
				if key == oldest {
					refuse(w, code)
				}
				return key == oldest
			}))
			time.Sleep(2 * keep * period)
			s.wantObjects(keep + 1)
		})
	}
}
