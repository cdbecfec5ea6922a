// Package upload copies the scheduled snapshots of a cluster to a bucket.
package upload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	lookInterval = time.Second     // the time between checks for a new snapshot
	firstRetry   = 2 * time.Second // the first delay after a failure, which doubles up to lastRetry
	lastRetry    = time.Minute

	// A transfer may take transferBase, plus a second for every slowestRate bytes.
	transferBase = time.Minute
	slowestRate  = 128 << 10
)

// Cluster is the present state, as far as uploads depend on it.
type Cluster struct {
	fsm.Origin
	StorageID string // the ID that names the cluster's folder; unlike ClusterID, a restore does not change it
	Empty     bool   // the state has no more than that of a new cluster
}

// uploads reports whether the cluster's snapshots are backups. One that is empty or held may be the wrong one after a loss, and must not
// hide or displace those of the lost cluster.
func (c Cluster) uploads() bool { return c.surveys() && !c.Held && !c.Empty }

// surveys reports whether the cluster looks at the bucket at all. It needs its IDs for that, and must not be a drill.
func (c Cluster) surveys() bool { return c.ClusterID != "" && c.StorageID != "" && !c.Drill }

// Config configures an Uploader. All fields must be set.
type Config struct {
	Bucket   bucket.Config
	Schedule *snapshot.Schedule // saves the snapshots that are uploaded
	Name     string             // the cluster's name, which begins the names of the objects
	Every    time.Duration      // the interval of the scheduled snapshots
	Keep     int                // how many backups pruning leaves

	Cluster func() Cluster         // returns the present state
	Keys    func() seal.StaticKeys // returns the node's seal keys
	Now     func() lease.Time      // returns the log time
	Dialer  dial.Dialer
	Log     *slog.Logger
}

// Uploader uploads the newest snapshot of a schedule, reads it back, and prunes the bucket. The schedule never waits for it: if the
// store is slow, snapshots are skipped. It is safe for concurrent use.
type Uploader struct {
	cfg      Config
	worker   snapshot.Worker          // keeps the work of two leaderships from overlapping
	verified atomic.Pointer[verified] // the newest backup that this node has read back; nil if none
	failure  atomic.Pointer[error]    // the result of the last attempt in this leadership
}

// verified is a backup that was read back from the bucket, and found intact.
type verified struct {
	backup.Header
	taken lease.Time // the log time of its snapshot
}

// New returns an Uploader.
func New(cfg Config) *Uploader { return &Uploader{cfg: cfg, worker: snapshot.NewWorker()} }

// Newest returns the log time of the newest backup of a cluster that this node has verified, 0 if there is none.
func (u *Uploader) Newest(clusterID string) lease.Time {
	if v := u.verified.Load(); v != nil && v.ClusterID == clusterID {
		return v.taken
	}
	return 0
}

// Failing returns an error while this node should upload and cannot.
func (u *Uploader) Failing() error {
	if err := u.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Run uploads snapshots until ctx ends. It is a duty of the leader.
func (u *Uploader) Run(ctx context.Context) error {
	u.worker.Run(ctx, (&worker{Uploader: u}).run)

	// A node that is no longer the leader does not have to upload, so it has no failure to report.
	u.failure.Store(nil)
	return ctx.Err()
}

// worker is the Uploader during one leadership. A restore ends that, so an initialized cluster keeps its ID and lineage meanwhile.
type worker struct {
	*Uploader
	bucket   *bucket.Bucket  // nil until it is needed
	surveyed bool            // survey has listed the bucket
	since    lease.Time      // the log time since which the cluster has been one that uploads; 0 while it is not
	own      map[string]bool // whether an object's header is of this cluster, by the object's key
	stored   string          // the key of the last upload, unless that turned out to be missing or damaged
	denied   bool            // the account may not delete, which was logged
}

// run repeats step until ctx ends, with growing pauses while that fails.
func (w *worker) run(ctx context.Context) {
	defer func() {
		if w.bucket != nil {
			w.bucket.Close()
		}
	}()

	for pauses := backoff.New(firstRetry, lastRetry); ; {
		wait, err := lookInterval, w.step(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			wait = pauses.Next()
			w.cfg.Log.Error("the backup was not uploaded", "err", err, "retry_in", wait)
		default:
			pauses.Reset()
		}
		w.failure.Store(&err)

		if sleep.For(ctx, wait) != nil {
			return
		}
	}
}

// step uploads the newest snapshot, if the bucket lacks it and the cluster is one that uploads.
func (w *worker) step(ctx context.Context) (err error) {
	cluster := w.cfg.Cluster()
	if !cluster.uploads() {
		w.since = 0
	} else if w.since == 0 {
		w.since = w.cfg.Now()
	}

	if !cluster.surveys() {
		return nil
	}

	// An empty cluster surveys the store too, so that wrong settings show at once.
	if !w.surveyed {
		if err := w.survey(ctx, cluster); err != nil {
			return err
		}
	}
	if !cluster.uploads() {
		return nil
	}

	// A backup from before the last restore is of another history, so it says nothing about this one.
	var last verified
	if v := w.verified.Load(); v != nil && v.ClusterID == cluster.ClusterID && v.Lineage == cluster.Lineage {
		last = *v
	}
	file := w.cfg.Schedule.NewestFile(cluster.Origin)

	// Only a snapshot that is newer than the verified backup is uploaded. That backup's time may come from its name, which is only precise
	// to the millisecond.
	if last.taken != 0 && file.Taken.Sub(last.taken) < time.Millisecond {
		return nil
	}

	// A snapshot from before w.since may be from the time of a hold, or of an empty cluster. So a new one is saved in its place.
	if file.Taken < w.since {
		if err := w.cfg.Schedule.SaveNow(ctx); err != nil {
			return err
		}
		file = w.cfg.Schedule.NewestFile(cluster.Origin)
	}

	return w.upload(ctx, cluster, file)
}

// survey opens the bucket, and verifies the cluster's newest backup there, which was uploaded in an earlier leadership. If that backup is
// not good, survey still succeeds, and another upload is due.
func (w *worker) survey(ctx context.Context, cluster Cluster) (err error) {
	if w.bucket == nil {
		if w.bucket, err = bucket.Open(ctx, w.cfg.Bucket, w.cfg.Dialer); err != nil {
			return err
		}
	}

	entries, err := w.list(ctx, cluster)
	if err != nil {
		return err
	}
	w.surveyed = true

	if len(entries) == 0 {
		w.verified.Store(nil)
		return nil
	}

	newest := entries[len(entries)-1]
	if err := w.verify(ctx, newest, w.cfg.Keys(), cluster.wrote); err != nil && ctx.Err() == nil {
		w.cfg.Log.Warn("the newest backup in the store does not count, so another one is due", "err", err)
		w.verified.Store(nil)
	}
	return nil
}

// wrote reports whether a header names this cluster as the one that uploaded it.
func (c Cluster) wrote(h backup.Header) bool {
	return h.StorageID == c.StorageID && h.ClusterID == c.ClusterID
}

// list returns the objects directly in the cluster's own folder, oldest first. It leaves out those that are dated in the future: log time
// never runs backwards, so the cluster has not written them.
func (w *worker) list(ctx context.Context, cluster Cluster) ([]bucket.Entry, error) {
	folder := w.bucket.FolderOf(cluster.StorageID)
	entries, err := w.bucket.List(ctx, folder)
	now := w.cfg.Now()
	return slices.DeleteFunc(entries, func(e bucket.Entry) bool { return e.Folder() != folder || lease.At(e.Taken) > now }), err
}

// transferLimit returns a context with the timeout for uploading or downloading size bytes.
func transferLimit(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, transferBase+time.Duration(size/slowestRate)*time.Second)
}

// verify reads a whole object back, and records it as the newest verified backup if it is intact and expected accepts its header. The error
// is a wrongContent if the object could be read, but is not that backup.
func (w *worker) verify(ctx context.Context, e bucket.Entry, keys seal.StaticKeys, expected func(backup.Header) bool) error {
	ctx, cancel := transferLimit(ctx, e.Size)
	defer cancel()

	body, _, err := w.bucket.Get(ctx, e.Key)
	if err != nil {
		return err
	}
	defer body.Close()

	// A failed download is checked for first, because it says nothing about the object.
	download := &watchedReader{r: body}
	h, err := backup.Verify(download, keys)
	if download.err != nil {
		return fmt.Errorf("read %s: %w", w.bucket.Address(e.Key), download.err)
	}

	if err == nil && (h.Index != e.Index || !expected(h)) {
		err = errors.New("it is another backup than its name says")
	}
	if err != nil {
		return wrongContent{fmt.Errorf("verify %s: %w", w.bucket.Address(e.Key), err)}
	}

	w.verified.Store(&verified{h, lease.At(e.Taken)})
	return nil
}

// wrongContent is the error for an object that could be read, and is not the backup that it should be.
type wrongContent struct{ error }

// watchedReader remembers the error of a download, which the decoder that reads from it would report as damage.
type watchedReader struct {
	r   io.Reader
	err error
}

// Read implements io.Reader.
func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.r.Read(p)
	if err != nil && err != io.EOF {
		w.err = err
	}
	return n, err
}

// upload encrypts a snapshot into a temporary file, stores and verifies that, and then prunes the bucket.
func (w *worker) upload(ctx context.Context, cluster Cluster, file snapshot.File) error {
	object, err := w.cfg.Schedule.CreateTemp()
	if err != nil {
		return err
	}
	defer os.Remove(object.Name())
	defer object.Close()

	// The keys are read only once, because the node may forget one during the upload.
	keys := w.cfg.Keys()
	h, err := encrypt(object, cluster, file, keys)
	if errors.Is(err, fs.ErrNotExist) {
		// The snapshot's file is gone. Moving w.since makes the next attempt save a new one.
		w.since = w.cfg.Now()
	}
	if err != nil {
		return fmt.Errorf("encrypt %s: %w", file.Path, err)
	}

	// The file has just been written, so its offset is its size.
	e := bucket.Entry{Key: w.bucket.KeyOf(cluster.StorageID, w.cfg.Name, file.Taken.Std(), h.Index), Taken: file.Taken.Std(), Index: h.Index}
	if e.Size, err = object.Seek(0, io.SeekCurrent); err != nil {
		return err
	}
	if err := w.store(ctx, e, object, h.SHA256, keys); err != nil {
		return err
	}

	w.cfg.Log.Info("backup uploaded and verified", "object", w.bucket.Address(e.Key), "bytes", e.Size, "leases", h.Leases)
	w.prune(ctx, cluster)
	return nil
}

// store uploads an object and reads it back. sum is the checksum of its archive. An object that cannot be read back is probably good, and
// may be the last before a loss: it stays, and the next attempt with the same snapshot only reads it again.
func (w *worker) store(ctx context.Context, e bucket.Entry, object io.ReaderAt, sum string, keys seal.StaticKeys) error {
	if w.stored != e.Key {
		limited, cancel := transferLimit(ctx, e.Size)
		defer cancel()
		if err := w.bucket.Put(limited, e.Key, io.NewSectionReader(object, 0, e.Size)); err != nil {
			return err
		}
		w.stored = e.Key
	}

	err := w.verify(ctx, e, keys, func(stored backup.Header) bool { return stored.SHA256 == sum })
	_, wrong := errors.AsType[wrongContent](err)
	if wrong {
		// Nobody should take the object for the newest backup. If it cannot be deleted, the next attempt overwrites it.
		_ = w.bucket.Delete(ctx, e.Key)
	}
	if wrong || bucket.IsMissing(err) {
		w.stored = ""
	}
	return err
}

// encrypt writes the backup of a snapshot's file, and returns its header.
func encrypt(to io.Writer, cluster Cluster, file snapshot.File, keys seal.StaticKeys) (h backup.Header, err error) {
	archive, err := os.Open(file.Path)
	if err != nil {
		return h, err
	}
	defer archive.Close()

	// The archive is read twice, because the header comes first and has its checksum.
	if h, err = backup.Describe(archive); err != nil {
		return h, err
	}
	h.StorageID, h.Lineage = cluster.StorageID, cluster.Lineage

	key := keys.Find(h.SealKey.Fingerprint)
	if key == nil {
		return h, fmt.Errorf("it needs the seal key %q, which this node does not have", h.SealKey.Fingerprint)
	}

	if _, err := archive.Seek(0, io.SeekStart); err != nil {
		return h, err
	}
	return h, backup.Write(to, h, key, archive)
}
