package bucket_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestAFolderNamedLikeTheClusterIsNoReasonToGuess(t *testing.T) {
	s, dialer := buckettest.New(), dialtest.InMemory()
	b, err := bucket.Open(t.Context(), s.Config(dialer.Serve(t, s)), dialer)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	key, _ := seal.NewStaticKey(rand.Reader)
	put := func(folder, storageID string, year int) {
		var o bytes.Buffer
		_ = backup.Write(&o, backup.Header{ClusterID: "c", ClusterName: "prod", StorageID: storageID}, key, strings.NewReader("x"))
		s.Put(b.KeyOf(folder, "prod", time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC), 1), o.Bytes())
	}
	put("prod", "lost", 2024) // a copy that somebody has kept
	put("live", "live", 2026)
	if got, err := b.Newest(t.Context(), "prod"); !errors.Is(err, backup.ErrSeveralClusters) {
		t.Errorf("two clusters are named prod, and it chose %s (%v)", got.Key, err)
	}
}
