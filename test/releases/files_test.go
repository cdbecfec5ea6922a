package releases

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// release is the content of a directory in testdata.
type release struct {
	recording
	files  []file
	backup []byte
}

// file is a file of the nodes. Journals and ballast end in megabytes of zeros, which are neither kept nor written.
type file struct {
	name    string
	size    int64
	content []byte // without the zeros at its end
}

func load(t *testing.T, dir string) *release {
	read := func(name string) []byte {
		content, err := os.ReadFile(filepath.Join(dir, name))
		check(t, err)
		return content
	}
	r := &release{files: readArchive(t, read(nodesFile)), backup: read(backupFile)}

	decoder := json.NewDecoder(uncompress(t, read(answersFile)))
	decoder.UseNumber()
	check(t, decoder.Decode(&r.recording))
	return r
}

func uncompress(t *testing.T, compressed []byte) io.Reader {
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	check(t, err)
	return r
}

func readArchive(t *testing.T, compressed []byte) (files []file) {
	archive := tar.NewReader(uncompress(t, compressed))
	var content bytes.Buffer
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		check(t, err)

		content.Reset()
		_, err = content.ReadFrom(archive)
		check(t, err)
		files = append(files, file{header.Name, header.Size, bytes.Clone(bytes.TrimRight(content.Bytes(), "\x00"))})
	}
}

// unpack writes the settings, the keys, and the data of the given nodes into the working directory.
func (r *release) unpack(t *testing.T, nodes ...string) {
	for _, f := range r.files {
		if node, _, isData := strings.Cut(f.name, "/"); isData && !slices.Contains(nodes, node) {
			continue
		}
		check(t, os.MkdirAll(filepath.Dir(f.name), 0o700))
		check(t, os.WriteFile(f.name, f.content, 0o600))
		check(t, os.Truncate(f.name, f.size))
	}
}
