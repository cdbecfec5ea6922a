package sim

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// offsiteShare says that one in so many plans has a site.
const offsiteShare = 6

// siteOperations have no share of their own: only plans with a site get them.
var siteOperations = []operation{
	{name: "the store fails", times: 3, run: atSite((*actor).failStore)},
	{name: "a key source fails", times: 3, run: atSite((*actor).failSource)},
	{name: "change the key sources", times: 3, run: atSite(func(a *actor) { a.alone(a.changeSources) })},
	{name: "replace the wrapped key", times: 2, run: atSite(func(a *actor) { a.alone(a.replaceSealKey) })},
}

func atSite(run func(*actor)) func(*actor) {
	return func(a *actor) {
		if a.site != nil {
			run(a)
		}
	}
}

func (p *plan) addSiteSteps(rng *mathrand.Rand) {
	for _, o := range siteOperations {
		if rng.IntN(2) == 0 {
			p.add(rng, o.name, o.times, "")
		}
	}
	if rng.IntN(2) == 0 {
		p.Steps = append(p.Steps, planStep{between(rng, 2*backupPeriod, busyTime).Truncate(time.Millisecond), clusterLost.name, rng.Uint64()})
	}
}

// beginOutage returns the length of the outage.
func (a *actor) beginOutage(host string, longest time.Duration) time.Duration {
	length, kind := between(a.rng, time.Second, longest), a.rng.IntN(outageKinds)
	a.tell("%s %s for %.1f s", host, []string{"refuses calls", "hangs", "loses responses"}[kind], length.Seconds())
	a.site.mu.Lock()
	defer a.site.mu.Unlock()
	a.site.outages[host] = outage{kind, time.Now().Add(length)}
	return length
}

// failStore is no trouble for the judge: clients must not notice it.
func (a *actor) failStore() {
	if a.chance(4) {
		a.site.store.Corrupts.Store(true)
		defer a.site.store.Corrupts.Store(false)
	}
	time.Sleep(a.beginOutage(storeHost, 30*time.Second) + backupPeriod)
}

// failSource is no trouble either, unless a node starts meanwhile: see supplyKeys.
func (a *actor) failSource() {
	time.Sleep(a.beginOutage(pick(a.rng, []string{kmsHost, transitHost}), 6*time.Second))
}

// supplyKeys comes before the start of a host.
func (s *sim) supplyKeys(h *host) error {
	if s.site == nil || s.world == nil {
		return nil
	}
	s.site.mu.Lock()
	wait := max(time.Until(s.site.outages[kmsHost].until), time.Until(s.site.outages[transitHost].until))
	s.site.mu.Unlock()
	if wait > 0 {
		s.world.trouble("")(2*wait + recoveryTime)
	}
	return s.supplyIfAdded(h)
}

// supplyIfAdded gives a host that is not a member yet the leader's wrapped keys.
func (s *sim) supplyIfAdded(h *host) error {
	_, err := os.Stat(s.site.keySettings(h).WrappedFile)
	if l := s.leader(); l != nil && (err != nil || !l.hasMember(h.id)) {
		return s.site.supply(h, []*host{l.host})
	} else if err != nil {
		return s.site.supply(h, s.currentHosts())
	}
	return nil
}

func (l *life) hasMember(id string) bool {
	all, err := l.node.Members()
	return err != nil || slices.ContainsFunc(all.Servers, func(m members.Member) bool { return m.ID == id })
}

func (s *sim) currentHosts() []*host {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.hosts)
}

func (a *actor) wrapFor(sources ...string) bool {
	a.site.mu.Lock()
	a.site.sources = sources
	a.site.mu.Unlock()
	return a.call(asRoot(""), fmt.Sprint("wrap the seal key for ", sources), func(ctx context.Context, c *api.Client) error {
		_, err := c.WrapSealKey(ctx)
		return err
	}).ok()
}

// changeSources follows docs/operate/seal-key.md: it removes a source only after another one was added.
func (a *actor) changeSources() {
	a.sealKey <- struct{}{}
	defer func() { <-a.sealKey }()
	if a.wrapFor(kmsHost, transitHost) && a.whole() {
		a.wrapFor(pick(a.rng, []string{kmsHost, transitHost}))
	}
}

func (a *actor) replaceWrappedKey() {
	if !a.write(asRoot(""), "sys/seal-key/replace", nil).ok() {
		return
	}
	for range 5 {
		time.Sleep(2 * time.Second)
		if a.write(asRoot(""), "sys/seal-key/finish", nil).ok() {
			break
		}
	}
	for _, l := range a.up() { // one that is about to join
		a.recordError(a.supplyIfAdded(l.host))
		l.server.ReloadKeys(l.ended)
	}
}

// openKey opens the seal key of a snapshot as "snapshot prepare" does. The offline key must always do.
func (a *actor) openKey(wrapped seal.WrappedKey) *seal.StaticKey {
	kept := a.site.key(wrapped.Fingerprint)
	if kept == nil { // it was in use for less than a second
		return nil
	}
	sources := []keysource.Source{a.site.offlineSource()}
	key, err := keysource.Open(context.Background(), sources, wrapped, kept.Hash())
	if err != nil {
		a.find(judge.Healed, nil, "the offline key does not open a snapshot: %v", err)
	}
	return key
}

// prepareFor gives hosts the key of an archive, and has those that run read it.
func (a *actor) prepareFor(archive []byte, hosts []*host, running []*life) bool {
	h, err := backup.Describe(bytes.NewReader(archive))
	a.recordError(err)
	key := a.openKey(h.SealKey)
	if key == nil {
		return false
	}
	lacks := func(l *life) bool { return l.core.Barrier.SealKeys().Find(key.ID()) == nil }
	if len(running) > 0 && !slices.ContainsFunc(running, lacks) {
		return true
	}
	if a.site.prepare(hosts, key) != nil {
		return false
	}
	for _, l := range running {
		l.server.ReloadKeys(l.ended)
	}
	return true
}

// newestBackup returns the newest backup of the leader's cluster that is intact.
func (a *actor) newestBackup() (h backup.Header, data []byte, err error) {
	l := a.leader()
	if l == nil {
		return h, nil, errors.New("there is no leader")
	}
	a.site.noteKey(l)
	b, err := bucket.Open(context.Background(), a.site.store.Config("http://"+storeHost), a.site.dialer)
	if err != nil {
		return h, nil, err
	}
	defer b.Close()
	newest, err := b.Newest(context.Background(), l.storageID())
	if err != nil {
		return h, nil, err
	}
	data = a.site.store.Get(newest.Key)
	h, err = backup.Verify(bytes.NewReader(data), a.site.allKeys())
	return h, data, err
}

// staleness is how much older than its time the state in a backup may be, if its leader was deposed without knowing.
const staleness = 5 * time.Second

// recoverSite destroys all nodes with everything on them, and follows docs/operate/site-loss.md.
func (a *actor) recoverSite() bool {
	h, data, err := a.newestBackup()
	taken := h.Created.Sub(a.start)
	if err != nil || taken-staleness < a.begin || !a.whole() {
		return false
	}
	key := a.openKey(h.SealKey)
	if key == nil {
		return false
	}

	a.tell("the site is lost; its newest backup is from %.3f s", taken.Seconds())
	lost := a.loseDisks()
	time.Sleep(3 * time.Second) // until the lost nodes have given up their files
	for _, host := range a.currentHosts() {
		a.recordError(os.RemoveAll(filepath.Join(a.site.dir, host.id)))
	}

	if !await(time.Minute, time.Second, func() bool { return a.site.prepare(a.currentHosts(), key) == nil }) {
		a.find(judge.Healed, nil, "the seal key cannot be prepared")
		return true
	}
	var r reply
	if !a.persist("recover", func() bool { r = a.recoverFrom(h, data, key); return r.ok() }) {
		return true
	}

	a.site.mu.Lock()
	a.site.lost = append(a.site.lost, h.StorageID)
	a.site.mu.Unlock()
	a.record(func(*judge.History) { a.counts["recoveries from the store"]++ })

	a.persist("get a token after the recovery", func() bool { return a.generateRoot(key) })
	r.Sent = lost
	a.restored(judge.Restore{Call: r.Call, Snapshot: judge.Call{Sent: taken - staleness, Got: taken, Settled: taken}, Foreign: true})
	return true
}

func (a *actor) recoverFrom(h backup.Header, data []byte, key *seal.StaticKey) reply {
	return a.call(caller{}, "recover", func(ctx context.Context, c *api.Client) error {
		health, _, err := c.Health(ctx)
		if err != nil || health.Hold != nil { // by an attempt whose response was lost
			return err
		}
		allowed := seal.Recovery{StorageID: health.StorageID, Snapshot: h.SHA256, Time: time.Now().Unix()}
		_, err = c.Recover(ctx, bytes.NewReader(data),
			api.Recovery{SHA256: h.SHA256, Time: allowed.Time, Proofs: [][]byte{key.ProveRecovery(allowed)}})
		return err
	})
}

func (a *actor) generateRoot(key *seal.StaticKey) bool {
	return a.call(caller{}, "generate a root token", func(ctx context.Context, c *api.Client) error {
		request, token, err := key.NewRootRequest(rand.Reader, time.Now())
		if err == nil {
			_, err = c.GenerateRoot(ctx, api.RootRequest(request))
		}
		if err == nil {
			_, err = c.WithToken(token.Reveal()).Hold(ctx)
		}
		return err
	}).ok()
}

// checkSite is the part of invariant 6 for a site: every node could start again, and there is a recent backup that the offline key
// opens, among no more than were asked for.
func (a *actor) checkSite() {
	if a.site == nil {
		return
	}
	var failure error
	if !a.awaitHealed(2*time.Minute, backupPeriod/2, func() bool { failure = a.siteFailure(); return failure == nil }) {
		a.find(judge.Healed, nil, "%v", failure)
	}
}

func (a *actor) siteFailure() error {
	h, _, err := a.newestBackup()
	if err != nil {
		return fmt.Errorf("there is no backup: %w", err)
	}
	if age := time.Since(h.Created); age > 2*backupPeriod {
		return fmt.Errorf("the newest backup is %v old, want at most %v", age, 2*backupPeriod)
	}
	if a.openKey(h.SealKey) == nil {
		return fmt.Errorf("the newest backup has the key %s, which cannot be opened", h.SealKey.Fingerprint)
	}

	own := slices.DeleteFunc(a.site.store.Keys(), func(key string) bool { return filepath.Base(filepath.Dir(key)) != h.StorageID })
	if len(own) > backupsKept+1 {
		return fmt.Errorf("the store has %d backups of the cluster", len(own))
	}
	for _, l := range a.up() {
		keys, err := keystore.Load(context.Background(), a.site.keySettings(l.host), a.site.dialer)
		if inUse := l.core.Barrier.SealKeyID(); keys.Find(inUse) == nil {
			return fmt.Errorf("%s would not get the key %s at a start: %v", l.id, inUse, err)
		}
	}
	return nil
}
