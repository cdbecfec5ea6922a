package snapshot

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/seal"
)

// Check reads a whole archive, and returns its manifest if meta.json and state.bin match the checksums in it. verify authenticates the
// manifest, as Archive.Verify does. Unlike Read, Check builds no state and needs little memory, and it ignores the content of SHA256SUMS.
func Check(ctx context.Context, r io.Reader) (m Manifest, verify func(seal.StaticKeys) error, err error) {
	o, err := inspect(&contextReader{ctx: ctx, r: r})
	if err != nil {
		return m, nil, fmt.Errorf("this is not a complete snapshot: %w", err)
	}

	// The manifest of an earlier release does not name the seal key, but the wrapped keyring does.
	if m = o.archive.Manifest; m.SealKey.Fingerprint == "" {
		m.SealKey.Fingerprint, err = seal.WrappedBy(o.keyring)
	}
	return m, func(keys seal.StaticKeys) error { return o.archive.authenticate(o.keyring, keys) }, err
}

// outline is what is known of an archive whose state was not decoded.
type outline struct {
	archive Archive // only its manifest and the authentication code are set
	origin  fsm.Origin
	keyring []byte // the cluster's keyring, wrapped with the seal key
}

// inspect returns the outline of an archive, if that is complete and matches the checksums in its manifest.
func inspect(r io.Reader) (o outline, err error) {
	plain, err := gzip.NewReader(r)
	if err != nil {
		return o, fmt.Errorf("open archive: %w", err)
	}
	in := &members{tar.NewReader(plain)}

	meta, err := in.small(metaFile)
	if err != nil {
		return o, err
	}

	// Only the header of the state is decoded. The rest is read for its checksum.
	if _, err := in.next(stateFile); err != nil {
		return o, err
	}
	hash := sha256.New()
	if o.origin, o.keyring, err = fsm.ReadOrigin(io.TeeReader(in, hash)); err != nil {
		return o, fmt.Errorf("%s: %w", stateFile, err)
	}
	if _, err := io.Copy(hash, in); err != nil {
		return o, fmt.Errorf("read %s: %w", stateFile, err)
	}

	// SHA256SUMS must be there, but is not compared: the manifest has the same sums.
	if _, err := in.small(sumsFile); err != nil {
		return o, err
	}
	manifest, err := in.small(manifestFile)
	if err != nil {
		return o, err
	}
	if err := o.archive.parseManifest(manifest); err != nil {
		return o, fmt.Errorf("%s: %w", manifestFile, err)
	}

	m := o.archive.Manifest
	if m.ClusterID != o.origin.ClusterID || m.Meta != hexSum(meta) || m.State != hex.EncodeToString(hash.Sum(nil)) {
		return o, fmt.Errorf("the archive does not match %s", manifestFile)
	}
	return o, in.end(plain)
}
