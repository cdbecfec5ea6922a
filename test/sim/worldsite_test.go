package sim

import (
	"context"
	"errors"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"filippo.io/age"

	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// These are the hosts of a site.
const (
	kmsHost     = "kms"
	transitHost = "transit"
	storeHost   = "store"
)

const (
	backupPeriod = 10 * time.Second
	backupsKept  = 3
)

// site is what a cluster has besides its nodes if its plan says Offsite: sources of the seal key, and a bucket. The nodes then have real
// files for their wrapped keys and their snapshots, which only the loss of all disks takes away.
type site struct {
	dir      string
	kms      *sourcetest.KMS
	transit  *sourcetest.Transit
	store    *buckettest.Server
	identity *age.X25519Identity
	dialer   dial.Dialer // the dialer with which the operator connects
	stop     []func()

	mu      sync.Mutex                 // guards the fields below
	sources []string                   // the hosts that the nodes' settings name
	outages map[string]outage          // by host
	keys    map[string]*seal.StaticKey // all that were in use; the operator has kept their hashes
	lost    []string                   // storage IDs
}

type outage struct {
	kind  int
	until time.Time
}

// These are the kinds of outages.
const (
	refuses = iota
	hangs
	losesResponses
	outageKinds
)

func (w *world) openSite() (err error) {
	s := &site{kms: sourcetest.NewKMS(), transit: sourcetest.NewTransit(), store: buckettest.New(), outages: make(map[string]outage),
		dialer: dialtest.Simulated(w.net, "operator"), keys: map[string]*seal.StaticKey{w.keys[0].ID(): w.keys[0]}}
	s.sources = [][]string{{kmsHost}, {transitHost}, {kmsHost, transitHost}}[w.seed%3]
	if s.identity, err = age.GenerateX25519Identity(); err != nil {
		return err
	}
	if s.dir, err = os.MkdirTemp("/dev/shm", "leasehold-sim-"); err != nil { // it syncs faster than a disk
		if s.dir, err = os.MkdirTemp("", "leasehold-sim-"); err != nil {
			return err
		}
	}
	w.site = s
	return errors.Join(w.serve(kmsHost, s.kms), w.serve(transitHost, s.transit), w.serve(storeHost, http.HandlerFunc(w.serveStore)),
		os.WriteFile(s.identityFile(), []byte(s.identity.String()), 0o600), s.prepare(w.hosts, w.keys[0]))
}

func (s *site) identityFile() string { return filepath.Join(s.dir, "offline.key") }

func (w *world) serve(name string, handler http.Handler) error {
	s, host := w.site, w.net.Host(name)
	listener, err := host.Listen(":80")
	if err != nil {
		return err
	}
	s.stop = append(s.stop, host.Kill)

	faulty := func(out http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		o := s.outages[name]
		s.mu.Unlock()
		switch left := time.Until(o.until); {
		case left <= 0:
		case o.kind == refuses:
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		case o.kind == losesResponses:
			handler.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		default:
			time.Sleep(left)
		}
		handler.ServeHTTP(out, r)
	}

	go (&http.Server{Handler: http.HandlerFunc(faulty), ErrorLog: log.New(io.Discard, "", 0)}).Serve(listener)
	return nil
}

// serveStore checks who changes what in the bucket.
func (w *world) serveStore(out http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut || r.Method == http.MethodDelete {
		caller, _, _ := net.SplitHostPort(r.RemoteAddr)
		byCopy := false
		w.record(func(h *judge.History) {
			byCopy = slices.Contains(h.Copies, caller)
			w.counts["calls to the store: "+r.Method]++
		})
		w.site.mu.Lock()
		ofLost := slices.ContainsFunc(w.site.lost, func(id string) bool { return strings.Contains(r.URL.Path, id) })
		w.site.mu.Unlock()
		if byCopy || ofLost {
			w.find(judge.Untouched, nil, "%s (a copy: %t) changes a backup that is not its own: %s %s", caller, byCopy, r.Method, r.URL.Path)
		}
	}
	w.site.store.ServeHTTP(out, r)
}

func (s *site) close() {
	if s == nil {
		return
	}
	for _, stop := range s.stop {
		stop()
	}
	time.Sleep(time.Minute) // for writes that were abandoned
	os.RemoveAll(s.dir)
}

// configure adds the site to the settings of a host.
func (s *site) configure(c *config.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.Storage.Path, c.Storage.SnapshotDir = filepath.Join(s.dir, c.NodeID, "data"), filepath.Join(s.dir, c.NodeID, "snapshots")
	c.Storage.SnapshotEvery, c.Storage.SnapshotKeep, c.Storage.Upload = backupPeriod, backupsKept, s.store.Config("http://"+storeHost)
	c.Seal.Recipients = []string{s.identity.Recipient().String()}
	if slices.Contains(s.sources, kmsHost) {
		c.Seal.KMS = s.kms.Config("http://" + kmsHost)
	}
	if slices.Contains(s.sources, transitHost) {
		c.Seal.Transit = s.transit.Config("http://" + transitHost)
	}
}

func (s *site) keySettings(h *host) keystore.Settings {
	c := config.Config{NodeID: h.id}
	s.configure(&c)
	return server.KeySettings(c)
}

// prepare does what "snapshot prepare" does with a key, on each host.
func (s *site) prepare(hosts []*host, key *seal.StaticKey) error {
	for _, h := range hosts {
		if _, skipped, err := keystore.Prepare(context.Background(), s.keySettings(h), key, s.dialer); err != nil || skipped != nil {
			return errors.Join(err, skipped)
		}
	}
	return nil
}

// supply copies the wrapped keys of the first host that has them to one that was added. Without certificates it cannot get them itself.
func (s *site) supply(to *host, from []*host) error {
	for _, h := range from {
		if text, err := os.ReadFile(s.keySettings(h).WrappedFile); err == nil && h != to {
			file := s.keySettings(to).WrappedFile
			return errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, text, 0o600))
		}
	}
	return nil
}

// noteKey keeps the key that a node uses.
func (s *site) noteKey(l *life) {
	if s == nil {
		return
	}
	if key, err := l.core.Barrier.SealKeyInUse(); err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.keys[key.ID()] = key
	}
}

// key returns nil for a key that was never in use.
func (s *site) key(fingerprint string) *seal.StaticKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys[fingerprint]
}

func (s *site) allKeys() seal.StaticKeys {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.keys))
}

func (s *site) offlineSource() keysource.Source {
	source, err := keysource.ReadIdentity(s.identityFile())
	if err != nil {
		panic(err)
	}
	return source
}

func (l *life) storageID() (id string) {
	l.state.Read(func(v *fsm.View) { id = v.Identity().Cluster })
	return id
}
