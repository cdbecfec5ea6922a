//go:build manual

package releases

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// save writes the recording's files.
func (r *recorder) save(nodes, backup []byte) {
	answers, err := json.MarshalIndent(r.recording, "", "\t")
	check(r.t, err)
	state, err := io.ReadAll(uncompress(r.t, backup))
	check(r.t, err)
	r.refuseMachineNames(nodes, answers, state)

	dir := dirOf(r.Level)
	check(r.t, os.MkdirAll(dir, 0o755))
	check(r.t, os.WriteFile(filepath.Join(dir, nodesFile), compress(r.t, nodes), 0o644))
	check(r.t, os.WriteFile(filepath.Join(dir, backupFile), backup, 0o644))
	check(r.t, os.WriteFile(filepath.Join(dir, answersFile), compress(r.t, answers), 0o644))
	r.t.Logf("recorded %d reads and %d uses in %s", len(r.Reads), len(r.Uses), dir)
}

// refuseMachineNames ends the test if a file names this machine, or one of the directories that the recorder uses there.
func (r *recorder) refuseMachineNames(files ...[]byte) {
	host, err := os.Hostname()
	check(r.t, err)
	source, err := os.Getwd()
	check(r.t, err)

	// Encrypted values contain any very short name by chance.
	names := []string{os.TempDir() + "/", source}
	if len(host) > 4 {
		names = append(names, host)
	}

	for _, name := range names {
		for _, file := range files {
			if i := bytes.Index(file, []byte(name)); i >= 0 {
				r.t.Fatalf("the recording names this machine: %.100q", file[i:])
			}
		}
	}
}

// pack returns the files below a directory as a tar archive, without their owners and times.
func pack(t *testing.T, dir string) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	files := os.DirFS(dir)

	check(t, fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, path)
		if err != nil {
			return err
		}

		// The ballast only reserves space. Nothing reads its random bytes, which would not compress.
		if entry.Name() == "ballast" {
			clear(content)
		}

		if err := w.WriteHeader(&tar.Header{Name: path, Mode: 0o600, Size: int64(len(content))}); err != nil {
			return err
		}
		_, err = w.Write(content)
		return err
	}))

	check(t, w.Close())
	return archive.Bytes()
}

func compress(t *testing.T, data []byte) []byte {
	var compressed bytes.Buffer
	w, err := gzip.NewWriterLevel(&compressed, gzip.BestCompression)
	check(t, err)
	_, err = w.Write(data)
	check(t, err)
	check(t, w.Close())
	return compressed.Bytes()
}
