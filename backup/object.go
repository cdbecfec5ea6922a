// Package backup defines the form in which a snapshot leaves the machines:
//
//	leasehold backup 1
//	{"cluster_id":…}       the header, a line of JSON
//	hmac-sha256 5f0c…      of a fixed label and both lines, under the seal key
//	the archive of package snapshot, encrypted with age for a key derived from the seal key and both lines
//
// The header is readable without a key, and has the wrapped copies of the seal key. Those prove nothing: whoever can write the store
// can wrap a key of their own and make a backup with it. So a reader must have the seal key already, or know its hash.
package backup

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/seal"
)

const (
	magic     = "leasehold backup "
	firstLine = magic + "1\n"

	// MaxHeader is the most bytes that come before the body.
	MaxHeader = 128 << 10
)

// Header describes a snapshot.
type Header struct {
	ClusterID   string          `json:"cluster_id"`
	ClusterName string          `json:"cluster_name"`
	StorageID   string          `json:"storage_id,omitempty"` // identifies the uploading cluster; a restored copy has another one
	Lineage     string          `json:"lineage,omitempty"`    // the ID of the last restore before the snapshot, if there was one
	Created     time.Time       `json:"created"`
	Index       uint64          `json:"index"`    // the raft index of the snapshot
	Leases      int             `json:"leases"`   // the number of leases
	StateSize   int64           `json:"size"`     // the size of the state, in bytes
	SHA256      string          `json:"sha256"`   // the checksum of the archive, in hex
	SealKey     seal.WrappedKey `json:"seal_key"` // the fingerprint and the wrapped copies of the seal key
}

// Of reports whether the snapshot is of the cluster with this name, ID or storage ID. Every snapshot matches "".
func (h Header) Of(cluster string) bool {
	return cluster == "" || cluster == h.ClusterName || cluster == h.ClusterID || cluster == h.StorageID
}

// Identify returns the header of a backup or of a plain archive, without authenticating it. object is nil for an archive, which is read to
// its end.
func Identify(r io.Reader) (h Header, object *Object, err error) {
	if in := bufio.NewReader(r); !Is(in) {
		h, err = Describe(in)
	} else if object, err = Read(in); err == nil {
		h = object.Header
	}
	return h, object, err
}

// Describe reads a whole archive, and returns a header for it. It verifies the checksums in SHA256SUMS, which finds damage. It does not
// verify the sealed ones, and so does not find a forgery.
func Describe(archive io.Reader) (Header, error) {
	sum := sha256.New()
	info, err := client.ReadSnapshot(io.TeeReader(archive, sum))
	if err != nil {
		return Header{}, err
	}

	h := Header{ClusterID: info.ClusterID, ClusterName: info.ClusterName, Created: info.Created, Index: info.Index, Leases: info.Leases,
		StateSize: info.Size, SHA256: hex.EncodeToString(sum.Sum(nil))}
	if info.SealKey != nil {
		h.SealKey.Fingerprint = info.SealKey.Fingerprint
		for _, c := range info.SealKey.Copies {
			h.SealKey.Copies = append(h.SealKey.Copies, seal.Copy(c))
		}
	}
	return h, nil
}

// Write writes the backup of an archive: the header, its HMAC, and the encrypted archive. key must be the seal key that the header names.
func Write(w io.Writer, h Header, key *seal.StaticKey, archive io.Reader) error {
	line, err := json.Marshal(h)
	if err != nil {
		return fmt.Errorf("encode the header: %w", err)
	}

	signed := fmt.Appendf(nil, "%s%s\n", firstLine, line)
	if _, err := w.Write(append(bytes.Clone(signed), macLine(key, signed)...)); err != nil {
		return err
	}

	body, err := age.Encrypt(w, newBodyKey(key, signed))
	if err != nil {
		return err
	}
	if _, err := io.Copy(body, archive); err != nil {
		return err
	}
	return body.Close()
}

// macLine returns the third line of a backup, which authenticates the first two.
func macLine(key *seal.StaticKey, signed []byte) []byte {
	return fmt.Appendf(nil, "hmac-sha256 %x\n", key.Derive("backup header", signed))
}

// Is reports whether a backup follows, and not a plain archive. It consumes nothing.
func Is(r *bufio.Reader) bool {
	// An error can be ignored, because the caller's next read repeats it.
	start, _ := r.Peek(len(magic))
	return string(start) == magic
}

// Begins reports whether a backup or a plain archive follows. It consumes nothing.
func Begins(r *bufio.Reader) bool {
	const gzipMagic = "\x1f\x8b\x08"

	// An error can be ignored, because the caller's next read repeats it.
	start, _ := r.Peek(len(firstLine))
	return string(start) == firstLine || bytes.HasPrefix(start, []byte(gzipMagic))
}

// Object is a backup of which the header was read. Nothing in it can be trusted until Open has accepted it.
type Object struct {
	Header

	signed, mac []byte    // the first two lines as they were read, and the line with their HMAC
	body        io.Reader // the encrypted archive, not yet read
}

// Read reads the header of a backup. The body is left for Open, so r must stay open until then.
func Read(r io.Reader) (*Object, error) {
	limited := &io.LimitedReader{R: r, N: MaxHeader}
	in := bufio.NewReader(limited)

	// The lines are the format, the header and the HMAC.
	var lines [3][]byte
	for i := range lines {
		var err error
		switch lines[i], err = in.ReadBytes('\n'); {
		case err != nil && !errors.Is(err, io.EOF):
			return nil, err
		case i == 0 && !bytes.HasPrefix(lines[0], []byte(magic)):
			return nil, &DamagedError{"it does not begin like a backup"}
		case err != nil:
			return nil, &DamagedError{"its header has no end"}
		case i == 0 && string(lines[0]) != firstLine:
			return nil, &DamagedError{"its format is not the one that this build reads: run a newer leasehold"}
		}
	}

	// The buffer may hold the beginning of the body already. The rest is read from r itself, without the limit.
	buffered, _ := in.Peek(in.Buffered())
	o := &Object{signed: append(lines[0], lines[1]...), mac: lines[2], body: io.MultiReader(bytes.NewReader(buffered), r)}
	if err := json.Unmarshal(lines[1], &o.Header); err != nil {
		return nil, &DamagedError{"its header cannot be decoded"}
	}
	return o, nil
}

// DamagedError says why a file or an object is not an intact backup that this build can read.
type DamagedError struct{ Reason string }

// Error implements error.
func (e *DamagedError) Error() string { return "the backup cannot be used: " + e.Reason }

// Authenticate verifies the header's HMAC, and returns the key with which it was made. The error is a *seal.WrongKeyError if the header
// names none of keys.
func (o *Object) Authenticate(keys seal.StaticKeys) (*seal.StaticKey, error) {
	key := keys.Find(o.SealKey.Fingerprint)
	if key == nil {
		return nil, &seal.WrongKeyError{Needed: fmt.Sprintf("%.8s", o.SealKey.Fingerprint), Given: strings.Join(keys.IDs(), ", ")}
	}
	if !hmac.Equal(o.mac, macLine(key, o.signed)) {
		return nil, &DamagedError{"its header was changed, or was not made with the seal key that it names"}
	}
	return key, nil
}

// Open authenticates the header and returns the archive. The reader fails, at the latest in place of io.EOF, if the body is not the one
// that the header describes.
func (o *Object) Open(keys seal.StaticKeys) (io.Reader, error) {
	key, err := o.Authenticate(keys)
	if err != nil {
		return nil, err
	}

	archive, err := age.Decrypt(o.body, newBodyKey(key, o.signed))
	if err != nil {
		return nil, fmt.Errorf("decrypt the backup: %w", err)
	}
	return Expect(archive, o.SHA256), nil
}

// Expect returns a reader that fails in place of io.EOF unless what it has read has this SHA-256, in hex.
func Expect(r io.Reader, sum string) io.Reader { return &expecting{r, sha256.New(), sum} }

// expecting is the reader that Expect returns.
type expecting struct {
	r    io.Reader
	sum  hash.Hash // the hash of what has been read so far
	want string    // the expected hash, in hex
}

// Read implements io.Reader.
func (e *expecting) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	e.sum.Write(p[:n])
	if err == io.EOF && hex.EncodeToString(e.sum.Sum(nil)) != e.want {
		err = errors.New("it has another SHA-256 than was announced")
	}
	return n, err
}

// Verify reads a whole backup, and returns its header if it is intact and was made with one of keys. It needs little memory.
func Verify(r io.Reader, keys seal.StaticKeys) (Header, error) {
	o, err := Read(r)
	if err != nil {
		return Header{}, err
	}

	archive, err := o.Open(keys)
	if err == nil {
		_, err = io.Copy(io.Discard, archive)
	}
	return o.Header, err
}
