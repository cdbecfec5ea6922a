package seal

import "encoding/binary"

// KeyVersion returns the version of the data key that sealed blob, 0 if Seal did not make it.
func KeyVersion(blob []byte) uint32 {
	if len(blob) < Overhead || blob[0] != blobFormat {
		return 0
	}
	return binary.BigEndian.Uint32(blob[1:blobHeader])
}

// Mark returns the first bytes of blob, which identify it because they include the random nonce. The mark of a mark is the
// mark itself. It returns "" if blob is too short.
func Mark(blob []byte) string {
	if len(blob) < blobHeader+nonceSize {
		return ""
	}
	return string(blob[:blobHeader+nonceSize])
}
