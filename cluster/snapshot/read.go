package snapshot

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

const (
	maxSmall = 64 << 10 // largest size of a member other than the state, in bytes
	maxTail  = 1 << 20  // the limit on the zeros after the last member, in bytes
)

// Archive is a snapshot that was read completely.
type Archive struct {
	Meta     Meta
	Manifest Manifest
	State    *fsm.State // owned by the archive alone

	line    []byte // the manifest's line, exactly as the MAC covers it
	version uint32 // the version of the data key that the archive names for its MAC
	mac     []byte // the MAC that the archive carries

	sealedSums []byte // takes the place of line and mac in the first format: see firstformat.go
}

// errTooLarge is returned by a read beyond its limit.
var errTooLarge = errors.New("it is larger than the limit")

// limitedReader is an io.LimitedReader that returns errTooLarge at its limit.
type limitedReader struct {
	r    io.Reader
	left int64
}

// Read implements io.Reader.
func (b *limitedReader) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, errTooLarge
	}
	n, err := b.r.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}

// Read reads an archive and decodes its state. limit applies to both the compressed and the uncompressed size, in bytes.
// The content is not trustworthy until Verify has accepted it. The error is a *lease.Error for the caller: TooLarge, or
// Invalid with the reason.
//
// Unless fits is nil, it is asked before the state is decoded whether there is memory for a state of so many encoded bytes. Its error is
// returned unchanged.
func Read(r io.Reader, limit int64, fits func(size int64) error) (*Archive, error) {
	var refusal error
	a, err := read(r, limit, func(size int64) error {
		// Above the limit, reading fails with a message about that limit instead.
		if fits != nil && size <= limit {
			refusal = fits(size)
		}
		return refusal
	})

	switch {
	case err == nil:
		return a, nil
	case refusal != nil:
		return nil, refusal
	case errors.Is(err, errTooLarge):
		return nil, lease.Errorf(lease.TooLarge,
			"the snapshot is larger than %d MiB, compressed or uncompressed: raise storage.snapshot_max_size on the leader", limit>>20)
	}
	return nil, lease.Errorf(lease.Invalid, "this is not a complete snapshot: %v", err)
}

// read reads the members in order and checks them. Read turns its errors into those for the caller.
func read(r io.Reader, limit int64, fits func(size int64) error) (*Archive, error) {
	// Both sides of the decompression are limited, because a small file can expand to any size.
	zipped, err := gzip.NewReader(&limitedReader{r, limit})
	if err != nil {
		return nil, fmt.Errorf("open archive: %w", err)
	}
	plain := &limitedReader{zipped, limit}
	in := &members{tar.NewReader(plain)}
	a := &Archive{}

	meta, err := in.small(metaFile)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(meta, &a.Meta); err != nil {
		return nil, fmt.Errorf("%s: %w", metaFile, err)
	}
	if a.Meta.Version != metaVersion {
		return nil, fmt.Errorf("%s has version %d, but only %d is supported: run a newer leasehold", metaFile, a.Meta.Version, metaVersion)
	}

	// The size is only claimed so far, but readState refuses a state of another size.
	if err := fits(max(a.Meta.Size, 0)); err != nil {
		return nil, err
	}
	state, err := a.readState(in)
	if err != nil {
		return nil, err
	}

	sums, err := in.small(sumsFile)
	if err != nil {
		return nil, err
	}
	manifest, err := in.small(manifestFile)
	if err != nil {
		return nil, err
	}
	if isSealedSums(manifest) {
		a.deriveManifest(manifest, hexSum(meta), state)
	} else if err := a.parseManifest(manifest); err != nil {
		return nil, fmt.Errorf("%s: %w", manifestFile, err)
	}

	if err := a.checkConsistent(hexSum(meta), state, sums); err != nil {
		return nil, err
	}
	return a, in.end(plain)
}

// members reads the files of an archive, which must be in order.
type members struct{ *tar.Reader }

// next advances to the next member, which must be a regular file with this name.
func (m *members) next(name string) (*tar.Header, error) {
	h, err := m.Next()
	switch {
	case errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%s is missing: it was cut short", name)
	case err != nil:
		return nil, fmt.Errorf("read archive: %w", err)
	case h.Name != name || h.Typeflag != tar.TypeReg:
		return nil, fmt.Errorf("it has %q where %s belongs", h.Name, name)
	}
	return h, nil
}

// small returns the content of the next member, which must have this name and at most maxSmall bytes.
func (m *members) small(name string) ([]byte, error) {
	h, err := m.next(name)
	if err != nil {
		return nil, err
	}
	if h.Size > maxSmall {
		return nil, fmt.Errorf("%s has %d bytes", name, h.Size)
	}

	text, err := io.ReadAll(m)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return text, nil
}

// end checks that nothing follows the last member. Reading to the very end also checks gzip's own checksum.
func (m *members) end(plain io.Reader) error {
	if h, err := m.Next(); err == nil {
		return fmt.Errorf("it has another member, %q", h.Name)
	} else if !errors.Is(err, io.EOF) {
		return fmt.Errorf("read archive: %w", err)
	}

	// A tar archive may be padded with zeros, but with nothing else.
	tail, err := io.ReadAll(io.LimitReader(plain, maxTail))
	if err != nil {
		return fmt.Errorf("read archive: %w", err)
	}
	if len(tail) == maxTail || len(bytes.Trim(tail, "\x00")) > 0 {
		return errors.New("something follows the archive")
	}
	return nil
}

// readState decodes the state and returns its checksum.
func (a *Archive) readState(in *members) (sum string, err error) {
	h, err := in.next(stateFile)
	if err != nil {
		return "", err
	}
	if h.Size != a.Meta.Size {
		return "", fmt.Errorf("%s has %d bytes and %s says %d", stateFile, h.Size, metaFile, a.Meta.Size)
	}

	hash := sha256.New()
	body := io.TeeReader(in, hash)
	a.State = fsm.New()
	if err := a.State.Restore(body); err != nil {
		return "", fmt.Errorf("%s: %w", stateFile, err)
	}

	// The checksum covers the whole member, including anything that Restore has left unread.
	if _, err := io.Copy(io.Discard, body); err != nil {
		return "", fmt.Errorf("read %s: %w", stateFile, err)
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}

// parseManifest parses the output of Manifest.sign.
func (a *Archive) parseManifest(text []byte) error {
	// Both lines end with a line feed, so the third part is empty.
	lines := bytes.Split(text, []byte("\n"))
	if len(lines) != 3 || len(lines[2]) != 0 {
		return errors.New("it does not have two lines: this is not a Leasehold snapshot")
	}

	// The second line is "hmac-sha256 VERSION MAC".
	fields := bytes.Split(lines[1], []byte(" "))
	if len(fields) != 3 || string(fields[0]) != "hmac-sha256" {
		return errors.New("it carries no authentication code that this build knows")
	}
	version, err := strconv.ParseUint(string(fields[1]), 10, 32)
	if err != nil || strconv.FormatUint(version, 10) != string(fields[1]) {
		return errors.New("the version of its key is not a number")
	}

	// Only lower-case hex is valid: otherwise a different file could carry the same MAC.
	if a.mac, err = hex.DecodeString(string(fields[2])); err != nil || hex.EncodeToString(a.mac) != string(fields[2]) {
		return errors.New("its authentication code is not in lower-case hex")
	}

	if err := json.Unmarshal(lines[0], &a.Manifest); err != nil {
		return err
	}
	if f := a.Manifest.Format; f != manifestFormat {
		return fmt.Errorf("format %d is not the one that this build reads (%d): run a newer leasehold", f, manifestFormat)
	}

	a.line, a.version = lines[0], uint32(version)
	return nil
}

// checkConsistent checks that all members describe the same snapshot. meta and state are the checksums of those members as they were read,
// and sums is the content of SHA256SUMS.
func (a *Archive) checkConsistent(meta, state string, sums []byte) error {
	m := &a.Manifest
	cluster, index := a.identity()
	switch {
	case m.Meta != meta:
		return fmt.Errorf("%s does not match its checksum", metaFile)
	case m.State != state:
		return fmt.Errorf("%s does not match its checksum", stateFile)
	case !bytes.Equal(sums, m.sums()):
		return fmt.Errorf("%s does not match %s", sumsFile, manifestFile)
	case m.Index != a.Meta.Index, m.Term != a.Meta.Term, m.Size != a.Meta.Size:
		return fmt.Errorf("%s does not match %s", metaFile, manifestFile)

	// The state's index may be lower than that of the snapshot, because raft's own entries, such as barriers, do not reach the state.
	case cluster.ID != m.ClusterID, index > m.Index:
		return fmt.Errorf("%s does not match %s", stateFile, manifestFile)
	}
	return nil
}

// identity returns the cluster that the decoded state belongs to, and the state's raft index.
func (a *Archive) identity() (cluster fsm.Cluster, index uint64) {
	a.State.Read(func(v *fsm.View) { cluster, index = v.Cluster(), v.Index() })
	return cluster, index
}

// Verify returns nil if the snapshot is exactly as the cluster that it names made it, and one of keys opens that cluster's
// keyring. The error is a *lease.Error for the caller.
func (a *Archive) Verify(keys seal.StaticKeys) error {
	cluster, _ := a.identity()
	if !cluster.Initialized {
		return lease.Errorf(lease.Invalid, "the snapshot is from an uninitialized cluster: there is nothing to restore")
	}
	return a.authenticate(cluster.Keyring, keys)
}

// authenticate unwraps the snapshot's keyring with one of keys, and checks the MAC of the manifest with it.
func (a *Archive) authenticate(keyring []byte, keys seal.StaticKeys) error {
	ring, err := keys.Unwrap(keyring)
	if wrong := (*seal.WrongKeyError)(nil); errors.As(err, &wrong) {
		return OtherKeyError(wrong)
	}
	if err != nil {
		return lease.Errorf(lease.Invalid, "the keyring in the snapshot cannot be opened: %v", err)
	}

	// Only the data key that is active in the snapshot's keyring counts: anyone who has learned an older one could have made the MAC with
	// it.
	if a.version != ring.Version() {
		return lease.Errorf(lease.Invalid,
			"the snapshot was not made by the cluster that it names: its code is of data key %d, and %d was in use",
			a.version, ring.Version())
	}

	if a.sealedSums != nil {
		err = a.checkSealedSums(ring)
	} else {
		err = ring.CheckMAC(macUse, a.line, a.version, a.mac)
	}
	if err != nil {
		return lease.Errorf(lease.Invalid, "the snapshot was not made by the cluster that it names, or was changed since: %v", err)
	}
	return nil
}

// OtherKeyError tells an operator how to give the nodes the key that a snapshot needs.
func OtherKeyError(wrong *seal.WrongKeyError) error {
	return lease.Errorf(lease.Invalid,
		"the snapshot is sealed with another key: it needs the seal key with fingerprint %s, and this node has %s. "+
			"Add the key on each node with 'operator seal-key add' or 'operator raft snapshot prepare', and reload the nodes (SIGHUP)",
		lease.Printable(wrong.Needed), wrong.Given)
}
