package client

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// maxSums limits, in bytes, the parts of a snapshot that are kept in memory: its lists of checksums, and its description.
const maxSums = 1 << 16

// snapshotBuffer is how many bytes of a snapshot are read at a time, and so written to the caller's file.
const snapshotBuffer = 256 << 10

// Snapshot writes the cluster's state to w, as a gzipped tar archive. Snapshot verifies the checksums in the archive while it copies (see
// ReadSnapshot), so that after a nil error w holds a complete snapshot. The request is not retried, and goes to another node only until the
// response has begun. Config.Timeout does not apply, but Config.AttemptTimeout does.
func (c *Client) Snapshot(ctx context.Context, w io.Writer) error {
	if w == nil {
		return errors.New("snapshot: there is nothing to write it to: the writer is nil")
	}

	r := request{method: http.MethodGet, path: "sys/storage/raft/snapshot"}
	return c.streamed(ctx, r, func(response *http.Response) error {
		if _, err := ReadSnapshot(io.TeeReader(response.Body, w)); err != nil {
			return fmt.Errorf("snapshot: %w", err)
		}
		return nil
	})
}

// streamed sends r to the first node that accepts it, and lets take read the response. It makes a single round, to which the timeout of a
// call does not apply.
func (c *Client) streamed(ctx context.Context, r request, take func(*http.Response) error) error {
	if err := check(ctx, r); err != nil {
		return err
	}

	r.begun = new(bool)
	return c.round(ctx, r, func(ctx context.Context, base *url.URL) error {
		target := locate(base, r.path, r.query)
		response, err := c.send(ctx, r, target, nil)
		if err != nil {
			return err
		}
		defer response.Body.Close()

		// Once take has begun to read, the request must not go to another node.
		if response.StatusCode < http.StatusMultipleChoices {
			*r.begun = true
			return take(response)
		}

		// The status is the error, so it does not matter if the body cannot be read.
		body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBody))
		return errorOf(r.method, shown(target), target.Query(), response.StatusCode, response.Header, body)
	})
}

// stream is a request body that can be read only once.
type stream struct {
	from    io.Reader
	started atomic.Bool // Read has been called, so the body cannot be sent to another node
}

// Read implements io.Reader.
func (s *stream) Read(p []byte) (int, error) {
	s.started.Store(true)
	return s.from.Read(p)
}

// SnapshotInfo is the description that a snapshot holds of itself. Whether it is authentic can be verified only with the seal key.
type SnapshotInfo struct {
	Version int    `json:"version"`
	ID      string `json:"id"`
	Index   uint64 `json:"index"` // the raft index of the last entry that the state includes
	Term    uint64 `json:"term"`  // the raft term of that entry
	Size    int64  `json:"size"`  // the size of the state, in bytes

	ClusterID   string    `json:"cluster_id"`
	ClusterName string    `json:"cluster_name"`
	Created     time.Time `json:"created"`
	Leases      int       `json:"leases"`          // the number of leases, including those of tokens; 0 for another product's snapshot
	Drill       bool      `json:"drill,omitempty"` // it was saved in a drill, and can only be restored as one

	// SealKey is the key that the snapshot needs; nil for a snapshot of an earlier release.
	SealKey *WrappedSealKey `json:"seal_key,omitempty"`
}

// WrappedSealKey identifies a seal key by its fingerprint, and has a copy of it for each of its sources, encrypted by that source.
type WrappedSealKey struct {
	Fingerprint string        `json:"fingerprint"`
	Copies      []SealKeyCopy `json:"copies,omitempty"`
}

// SealKeyCopy is a seal key that one source has encrypted.
type SealKeyCopy struct {
	Type   string `json:"type"`
	Source string `json:"source"`
	KeyID  string `json:"key_id,omitempty"`
	Data   []byte `json:"data"`
}

// ReadSnapshot reads a whole archive, compares the parts that SHA256SUMS lists with their checksums, and returns the description. That
// finds damage, but not a forgery: the sealed checksums are not verified, since that needs the seal key.
func ReadSnapshot(from io.Reader) (*SnapshotInfo, error) {
	unzipped, err := gzip.NewReader(bufio.NewReaderSize(from, snapshotBuffer))
	if err != nil {
		return nil, fmt.Errorf("open archive: %w", err)
	}

	found := map[string]string{} // the checksum of each part in hex, by its name
	kept := map[string][]byte{}  // the content of each small part, by its name
	archive := tar.NewReader(unzipped)
	info := new(SnapshotInfo)

	for {
		part, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("read archive: %w", err)
		}

		hash := sha256.New()
		var start bytes.Buffer

		// The leases are counted while the state is hashed. What countLeases leaves unread is hashed below.
		if part.Name == "state.bin" {
			info.Leases = countLeases(bufio.NewReader(io.TeeReader(archive, hash)))
		}

		// A part that is smaller than maxSums is kept, for the checksums and the description. A larger one is only hashed.
		_, err = io.CopyN(io.MultiWriter(hash, &start), archive, maxSums)
		if err == nil {
			start.Reset()
			_, err = io.Copy(hash, archive)
		} else if errors.Is(err, io.EOF) {
			kept[part.Name] = start.Bytes()
			err = nil
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", part.Name, err)
		}

		found[part.Name] = hex.EncodeToString(hash.Sum(nil))
	}

	// The rest must be read too, because gzip's own checksum is at the very end.
	if _, err := io.Copy(io.Discard, unzipped); err != nil {
		return nil, fmt.Errorf("read archive: %w", err)
	}
	if err := compareSums(string(kept["SHA256SUMS"]), found); err != nil {
		return nil, err
	}

	// The first line of the sealed file is JSON with more of the description. Vault uses another format, so an error is ignored.
	line, _, _ := bytes.Cut(kept["SHA256SUMS.sealed"], []byte("\n"))
	_ = json.Unmarshal(line, info)
	if err := json.Unmarshal(kept["meta.json"], info); err != nil {
		return nil, fmt.Errorf("read meta.json: %w", err)
	}
	return info, nil
}

// The state begins with stateMagic, which is followed by records: a byte for the type, the length as a varint, and the body. leaseRecord is
// the type of a lease.
const (
	stateMagic  = "LEASEHLD"
	leaseRecord = 8
)

// countLeases counts the leases in a state; 0 if the state is not Leasehold's. It stops at a record that it cannot read, and leaves it to
// the checksums to report damage.
func countLeases(state *bufio.Reader) (n int) {
	magic := make([]byte, len(stateMagic))
	if _, err := io.ReadFull(state, magic); err != nil || string(magic) != stateMagic {
		return 0
	}

	for {
		kind, err := state.ReadByte()
		if err != nil {
			return n
		}
		size, err := binary.ReadUvarint(state)
		if err != nil {
			return n
		}
		if _, err := state.Discard(int(size)); err != nil {
			return n
		}

		if kind == leaseRecord {
			n++
		}
	}
}

// compareSums checks a list in the format of sha256sum against the checksums that were found, by the name of the part. Parts that the list
// does not name are not checked.
func compareSums(sums string, found map[string]string) error {
	if strings.TrimSpace(sums) == "" {
		return errors.New("the archive has no checksums: it was cut short")
	}

	for line := range strings.Lines(sums) {
		fields := strings.Fields(line)
		if len(fields) != 2 {
			continue
		}

		// sha256sum puts an asterisk before the name of a file that it has read in binary mode.
		sum := fields[0]
		name := strings.TrimPrefix(fields[1], "*")
		switch found[name] {
		case sum:
		case "":
			return fmt.Errorf("%s is missing", name)
		default:
			return fmt.Errorf("%s does not match its checksum", name)
		}
	}
	return nil
}
