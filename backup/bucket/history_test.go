package bucket_test

import (
	"bytes"
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// randomHistory returns the backups of clusters that are founded, lost and recovered, oldest first.
func randomHistory(rng *rand.Rand) (files []backup.File) {
	var live []backup.Header
	for day := range 1 + rng.IntN(8) {
		site, i := fmt.Sprint("site", day), rng.IntN(len(live)+1)
		if i == len(live) {
			live = append(live, backup.Header{ClusterID: site, StorageID: site, ClusterName: fmt.Sprint("name", rng.IntN(2))})
		} else if rng.IntN(2) == 0 {
			live[i].StorageID = site
		}
		files = append(files, backup.File{Header: live[i], Taken: time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)})
	}
	return files
}

// However an operator names a cluster, a bucket and a directory give the newest backup that fits, or refuse.
func TestNoNameOfAClusterSelectsAnOutdatedBackup(t *testing.T) {
	rng, s, dialer := rand.New(rand.NewPCG(testseed.Get(t), 0)), buckettest.New(), dialtest.InMemory()
	config := s.Config(dialer.Serve(t, s))
	key, _ := seal.NewStaticKey(crand.Reader)

	for run := range 20 {
		config.Prefix = fmt.Sprint("run", run)
		b, err := bucket.Open(t.Context(), config, dialer)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()

		files, newest := randomHistory(rng), make(map[string]backup.File)
		for _, f := range files {
			var object bytes.Buffer
			_ = backup.Write(&object, f.Header, key, strings.NewReader("x"))
			s.Put(b.KeyOf(f.Header.StorageID, f.Header.ClusterName, f.Taken, 1), object.Bytes())
			for _, name := range []string{"", f.Header.ClusterName, f.Header.ClusterID, f.Header.StorageID} {
				newest[name] = f
			}
		}

		for name, want := range newest {
			check := func(where string, got time.Time, err error) {
				switch {
				case err == nil && !got.Equal(want.Taken):
					t.Errorf("run %d, %q in a %s: got the backup of %v, want that of %v", run, name, where, got, want.Taken)
				case err != nil && name == want.Header.StorageID:
					t.Errorf("run %d, the storage ID %q in a %s: got %v, want the backup of %v", run, name, where, err, want.Taken)
				}
			}
			upload, err := b.Newest(t.Context(), name)
			check("bucket", upload.Taken, err)
			file, err := backup.Newest(files, name)
			check("directory", file.Taken, err)
		}
	}
}

func TestADamagedBackupOfALaterSiteDoesNotSelectTheFirstSite(t *testing.T) {
	s, dialer := buckettest.New(), dialtest.InMemory()
	b, err := bucket.Open(t.Context(), s.Config(dialer.Serve(t, s)), dialer)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	key, _ := seal.NewStaticKey(crand.Reader)
	var object bytes.Buffer
	if err := backup.Write(&object, backup.Header{ClusterID: "first", StorageID: "first"}, key, strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	lost := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s.Put(b.KeyOf("first", "name", lost, 1), object.Bytes())
	s.Put(b.KeyOf("second", "name", lost.AddDate(1, 0, 0), 1), []byte("damaged"))
	if got, err := b.Newest(t.Context(), "first"); err == nil || !strings.Contains(err.Error(), "cannot be read") {
		t.Errorf("got %q, %v, want a refusal that names the damaged backup", got.Key, err)
	}
}
