package releases

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/internal/seal"
)

// A backup of level 1 has no manifest. Its sealed checksums must protect it just as well.
func TestAChangedBackupOfTheFirstLevelIsRefused(t *testing.T) {
	r := load(t, dirOf(1))
	t.Chdir(t.TempDir())
	r.unpack(t)
	keys, _, err := seal.LoadKeyFile("seal.key")
	check(t, err)

	// The members are meta.json, state.bin, SHA256SUMS and SHA256SUMS.sealed.
	for name, c := range map[string]struct {
		change func(members [][]byte)
		want   string
	}{
		"nothing": {func([][]byte) {}, ""},
		"the meta data, with new checksums": {func(m [][]byte) {
			m[0] = append(m[0], ' ')
			m[2] = fmt.Appendf(nil, "%x  meta.json\n%x  state.bin\n", sha256.Sum256(m[0]), sha256.Sum256(m[1]))
		}, "those of another snapshot"},
		"the meta data alone":  {func(m [][]byte) { m[0] = append(m[0], ' ') }, "SHA256SUMS does not match"},
		"the sealed checksums": {func(m [][]byte) { m[3][len(m[3])-1] ^= 1 }, "was changed since"},
		"the data key":         {func(m [][]byte) { m[3][4]++ }, "is of data key 2"},
	} {
		archive, err := snapshot.Read(bytes.NewReader(repack(t, r.backup, c.change)), 1<<30, nil)
		if err == nil {
			err = archive.Verify(keys)
		}

		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("after a change of %s: got %v, want %q", name, err, c.want)
		}
	}
}

// repack returns an archive whose members have been changed.
func repack(t *testing.T, original []byte, change func(members [][]byte)) []byte {
	files := readArchive(t, original)
	var members [][]byte
	for _, f := range files {
		zeros := make([]byte, int(f.size)-len(f.content))
		members = append(members, append(f.content, zeros...))
	}
	change(members)

	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	archive := tar.NewWriter(zipped)
	for i, f := range files {
		check(t, archive.WriteHeader(&tar.Header{Name: f.name, Size: int64(len(members[i]))}))
		_, err := archive.Write(members[i])
		check(t, err)
	}

	check(t, archive.Close())
	check(t, zipped.Close())
	return packed.Bytes()
}
