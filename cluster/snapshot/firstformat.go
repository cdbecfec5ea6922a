package snapshot

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/seal"
)

// The release of feature level 1 wrote no manifest. In its place, an archive has the content of SHA256SUMS, sealed with the cluster's
// keyring. That authenticates the meta data and the state, which have all that a manifest says.

const (
	sealedSumsPlace = "snapshot/SHA256SUMS" // the place for which the sums were sealed
	sealedSumsStart = 1                     // the first byte of sealed data; a manifest begins with a brace
)

// isSealedSums reports whether the last member of an archive is in the first format.
func isSealedSums(member []byte) bool {
	return len(member) >= seal.Overhead && member[0] == sealedSumsStart
}

// deriveManifest makes the manifest of an archive in the first format. meta and state are the checksums of those members.
func (a *Archive) deriveManifest(sealedSums []byte, meta, state string) {
	a.State.Read(func(v *fsm.View) {
		a.Manifest = Manifest{
			ClusterID: v.Cluster().ID, ClusterName: v.Cluster().Name, Created: v.Now().Std(),
			Index: a.Meta.Index, Term: a.Meta.Term, Size: a.Meta.Size, Meta: meta, State: state,
		}
	})

	// The version of the data key follows the first byte.
	a.sealedSums, a.version = sealedSums, binary.BigEndian.Uint32(sealedSums[1:])
}

// checkSealedSums returns an error unless ring has sealed the checksums of this archive.
func (a *Archive) checkSealedSums(ring *seal.Keyring) error {
	sums, err := ring.Open(sealedSumsPlace, a.sealedSums)
	if err == nil && !bytes.Equal(sums, a.Manifest.sums()) {
		return errors.New("its sealed checksums are those of another snapshot")
	}
	return err
}
