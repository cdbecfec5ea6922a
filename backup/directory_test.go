package backup_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/internal/seal"
)

func TestTheNewestFileOfADirectoryIsNeverGuessed(t *testing.T) {
	dir := t.TempDir()
	key, _ := seal.NewStaticKey(rand.Reader)
	put := func(name string, data []byte) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	of := func(storageID string, year int) []byte {
		var data bytes.Buffer
		h := backup.Header{ClusterID: "prod", StorageID: storageID, Created: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
		_ = backup.Write(&data, h, key, strings.NewReader(""))
		return data.Bytes()
	}
	want := func(cluster, text string) {
		t.Helper()
		files, readErr := backup.ReadDir(t.Context(), dir)
		newest, err := backup.Newest(files, cluster)
		if got := fmt.Sprint(newest.Path, readErr, err); !strings.Contains(got, text) {
			t.Errorf("the newest of %q: got %s, want %s", cluster, got, text)
		}
	}

	put(".unfinished.snap", nil)
	put("notes.txt", nil)
	want("", "there is no .snap")

	put("n1/newer.backup", of("lost", 2022))
	put("n2/older.backup", of("lost", 2021))
	put("prod-20200101T000000.000Z-1.snap", nil)
	want("", "newer.backup")
	want("test", "no backup of the cluster")

	put("copy.backup", of("copy", 2023))
	want("prod", "several clusters")
	want("lost", "newer.backup")

	put("prod-20240101T000000.000Z-9.snap", nil)
	want("lost", `-9.snap": open archive`)
}
