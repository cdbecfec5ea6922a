package snapshot

import (
	"archive/tar"
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/leasehold/leasehold/internal/seal"
)

// These are the members of an archive.
const (
	metaFile     = "meta.json"
	stateFile    = "state.bin"
	sumsFile     = "SHA256SUMS"
	manifestFile = "SHA256SUMS.sealed"
)

// Meta is meta.json, with the field names of hashicorp/raft's own tools.
type Meta struct {
	Version            int // that of raft's snapshot format; Write sets it
	ID                 string
	Index, Term        uint64
	Size               int64 // size of state.bin, in bytes
	ConfigurationIndex uint64
}

// metaVersion is the version of raft's snapshot format.
const metaVersion = 1

// Manifest is the authenticated description of a snapshot.
type Manifest struct {
	Format      int       `json:"format"`
	ClusterID   string    `json:"cluster_id"`
	ClusterName string    `json:"cluster_name"`
	Index       uint64    `json:"index"`
	Term        uint64    `json:"term"`
	Size        int64     `json:"size"` // size of state.bin, in bytes
	Created     time.Time `json:"created"`
	Meta        string    `json:"meta_sha256"`     // the SHA-256 of meta.json, in hex
	State       string    `json:"state_sha256"`    // the SHA-256 of state.bin, in hex
	Drill       bool      `json:"drill,omitempty"` // only for inspection; a restore takes this from the state
	// SealKey is the key that opens the state, in its wrapped form, for a recovery. Earlier releases neither write nor read it.
	SealKey seal.WrappedKey `json:"seal_key,omitzero"`
}

// manifestFormat is the format that this build writes, and the newest one that it reads.
const manifestFormat = 1

// macUse separates the MAC of a manifest from all other MACs of a keyring.
const macUse = "snapshot manifest"

// Cluster identifies the cluster that a snapshot belongs to.
type Cluster struct {
	ID, Name string
	Drill    bool            // the cluster is a drill, which never calls a target
	SealKey  seal.WrappedKey // the static key that wraps its keyring, for Manifest.SealKey
}

const (
	// compressionLevel is low, because much of a state is sealed or random, and no effort makes that smaller.
	compressionLevel = gzip.BestSpeed
	// writeBuffer is the size of the pieces in which an archive is written, in bytes.
	writeBuffer = 256 << 10
)

// Write writes an archive of body, which must have meta.Size bytes. now is the time of its creation. After an error,
// readers recognize the output as incomplete.
func Write(w io.Writer, meta Meta, body io.Reader, of Cluster, ring *seal.Keyring, now time.Time) error {
	meta.Version = metaVersion

	// The compressor writes a few hundred bytes at a time, each of which would be a system call or a part of a small frame.
	buffered := bufio.NewWriterSize(w, writeBuffer)
	zipped, err := gzip.NewWriterLevel(buffered, compressionLevel)
	if err != nil {
		return fmt.Errorf("begin snapshot: %w", err)
	}

	// In gzip's header this means no time. The library would write Go's zero time as a date in 2042.
	zipped.ModTime = time.Unix(0, 0)
	archive := tar.NewWriter(zipped)

	text, err := json.Marshal(meta)
	if err != nil {
		return fmt.Errorf("encode snapshot's meta data: %w", err)
	}
	if err := addFile(archive, metaFile, text, now); err != nil {
		return err
	}

	// The state is hashed while it is copied, so that it is read once and never held in memory.
	if err := addHeader(archive, stateFile, meta.Size, now); err != nil {
		return err
	}
	hash := sha256.New()
	if _, err := io.Copy(archive, io.TeeReader(body, hash)); err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}

	// The manifest comes last, because it needs the checksums. An archive that was cut short therefore lacks it.
	m := Manifest{Format: manifestFormat, ClusterID: of.ID, ClusterName: of.Name, Index: meta.Index, Term: meta.Term, Size: meta.Size,
		Created: now.UTC(), Meta: hexSum(text), State: hex.EncodeToString(hash.Sum(nil)), Drill: of.Drill, SealKey: of.SealKey}
	if err := addFile(archive, sumsFile, m.sums(), now); err != nil {
		return err
	}

	signed, err := m.sign(ring)
	if err != nil {
		return err
	}
	if err := addFile(archive, manifestFile, signed, now); err != nil {
		return err
	}

	if err := archive.Close(); err != nil {
		return fmt.Errorf("end snapshot: %w", err)
	}
	if err := zipped.Close(); err != nil {
		return err
	}
	return buffered.Flush()
}

// sums returns SHA256SUMS in the format of sha256sum.
func (m *Manifest) sums() []byte {
	return fmt.Appendf(nil, "%s  %s\n%s  %s\n", m.Meta, metaFile, m.State, stateFile)
}

// sign returns the manifest as a line of JSON, followed by a line with the version of the data key and the MAC of the first
// line.
func (m *Manifest) sign(ring *seal.Keyring) ([]byte, error) {
	line, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encode snapshot's manifest: %w", err)
	}
	version, mac, err := ring.MAC(macUse, line)
	if err != nil {
		return nil, fmt.Errorf("authenticate snapshot's manifest: %w", err)
	}
	return fmt.Appendf(line, "\nhmac-sha256 %d %x\n", version, mac), nil
}

func hexSum(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// addHeader begins a member of an archive. The caller then writes its size bytes.
func addHeader(archive *tar.Writer, name string, size int64, now time.Time) error {
	return archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: now})
}

// addFile writes a whole member of an archive.
func addFile(archive *tar.Writer, name string, content []byte, now time.Time) error {
	if err := addHeader(archive, name, int64(len(content)), now); err != nil {
		return err
	}
	_, err := archive.Write(content)
	return err
}
