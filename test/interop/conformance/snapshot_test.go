//go:build integration

package conformance

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"testing"
)

// unpack reads a gzipped tar archive and checks its SHA256SUMS.
func unpack(t *testing.T, archive string) map[string]string {
	t.Helper()
	plain, err := gzip.NewReader(strings.NewReader(archive))
	if err != nil {
		t.Fatalf("the archive of %d bytes is not gzip: %v", len(archive), err)
	}

	files, sums := make(map[string]string), make(map[string]string)
	for in := tar.NewReader(plain); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}

		text, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		files[h.Name] = string(text)
		sum := sha256.Sum256(text)
		sums[h.Name] = hex.EncodeToString(sum[:])
	}

	lines := 0
	for _, line := range strings.Split(strings.TrimSpace(files["SHA256SUMS"]), "\n") {
		sum, name, _ := strings.Cut(line, "  ")
		if sums[strings.TrimSpace(name)] != sum {
			t.Errorf("SHA256SUMS says %q, the file's sum is %s", line, sums[strings.TrimSpace(name)])
		}
		lines++
	}
	if lines < 2 {
		t.Errorf("SHA256SUMS has %d lines, want meta.json and state.bin: %q", lines, files["SHA256SUMS"])
	}
	return files
}

// TestClientsSnapshotRestore: both clients save a snapshot and restore it on three nodes, through any node. Leases that were
// revoked after the snapshot stay revoked, and later ones are gone. All nodes hold back every destruction until an operator
// releases it. A damaged snapshot changes nothing. (S23, S33, T11)
func TestClientsSnapshotRestore(t *testing.T) {
	path := mount(t, "lease", nil)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		s := must[*secret](t)
		for _, force := range []bool{false, true} {
			base := path + "/" + unique("saved")
			kept := s(at(1).Write(base+"/kept", map[string]any{"ttl": "1h"})).LeaseID
			revoked := s(at(1).Write(base+"/revoked", map[string]any{"ttl": "1h"})).LeaseID
			var archive strings.Builder
			ok(t, at(2).Snapshot(&archive))
			ok(t, at(3).Revoke(revoked))
			later := s(at(1).Write(base+"/later", map[string]any{"ttl": "1h"})).LeaseID

			damaged := archive.String()[:archive.Len()/2]
			refused(t, at(2), at(2).RestoreSnapshot(strings.NewReader(damaged), force), 400)
			if _, err := at(3).Lookup(later); err != nil {
				t.Errorf("after a damaged snapshot was refused: %v", err)
			}

			ok(t, at(3).RestoreSnapshot(strings.NewReader(archive.String()), force))
			for node := 1; node <= 3; node++ {
				for _, id := range []string{revoked, later} {
					_, err := at(node).Lookup(id)
					refused(t, at(node), err, 400)
				}
				found := s(at(node).Lookup(kept))
				if len(found.Warnings) == 0 || !strings.Contains(found.Warnings[0], "a snapshot was restored") {
					t.Errorf("node %d: the lease that was kept: %+v, want a warning of the hold", node, found)
				}
				if hold := s(at(node).Read("sys/storage/raft/hold")); hold.Data["held"] != true {
					t.Errorf("node %d: hold %v", node, hold.Data)
				}
			}
			if preview := s(at(1).Read("sys/storage/raft/hold/preview")); preview.Data["hold"] == nil {
				t.Errorf("the preview of the release: %v", preview.Data)
			}

			s(at(1).Write("sys/leases/renew", map[string]any{"lease_id": kept, "increment": 1}))
			ok(t, at(2).Delete("sys/storage/raft/hold"))
			eventually(t, "released, the lease that has ended is swept", func() bool { return gone(t, kept) })
		}
	})
}
