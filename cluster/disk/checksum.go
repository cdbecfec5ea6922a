package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/hashicorp/raft"
)

// The checksums in this file are CRC-32C. Data that an early release has written has none, and is accepted without a check.

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errChecksum = errors.New("its checksum is wrong")

// A trailer consists of trailerMark and a checksum. It is appended to the extensions of an entry, and to a value of the stable store.
// Earlier releases write numbers and addresses there, and no byte of the mark occurs at its position in those.
const (
	trailerMark = "\x1c\x1d\x1e\x1f"
	trailerSize = len(trailerMark) + crc32.Size
)

// withTrailer returns a copy of text with a trailer.
func withTrailer(text []byte, sum uint32) []byte {
	b := make([]byte, 0, len(text)+trailerSize)
	return binary.BigEndian.AppendUint32(append(append(b, text...), trailerMark...), sum)
}

// cutTrailer splits b into its text and its trailer. The trailer is nil if there is none.
func cutTrailer(b []byte) (text, trailer []byte) {
	at, matches := len(b)-trailerSize, 0
	for i := 0; at >= 0 && i < len(trailerMark); i++ {
		if b[at+i] == trailerMark[i] {
			matches++
		}
	}

	// Half of the mark is enough. Otherwise damage to the mark would make the data pass for that of an earlier release, which is not
	// checked.
	if matches < len(trailerMark)/2 {
		return b, nil
	}
	return b[:at], b[at:]
}

// isTrailerOf reports whether a trailer is intact and has this checksum.
func isTrailerOf(trailer []byte, sum uint32) bool {
	return len(trailer) == trailerSize && string(trailer[:len(trailerMark)]) == trailerMark &&
		binary.BigEndian.Uint32(trailer[len(trailerMark):]) == sum
}

// entrySum returns the checksum of all fields of an entry, with these extensions in place of its own.
func entrySum(e *raft.Log, extensions []byte) uint32 {
	head := appendEntryHeader(make([]byte, 0, entryHeader), e, extensions)
	return crc32.Update(crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, e.Data), castagnoli, extensions)
}

// setChecksum gives an entry the checksum of its content. If the entry has the right one already, it is not written to, because other
// goroutines may be reading it.
func setChecksum(e *raft.Log) {
	extensions, trailer := cutTrailer(e.Extensions)
	if sum := entrySum(e, extensions); !isTrailerOf(trailer, sum) {
		e.Extensions = withTrailer(extensions, sum)
	}
}

// ErrNoChecksum is the cause of VerifyEntry's error for an entry that an earlier release has written.
var ErrNoChecksum = errors.New("it has no checksum")

// VerifyEntry returns an error unless the entry has the checksum of its content.
func VerifyEntry(e *raft.Log) error {
	switch extensions, trailer := cutTrailer(e.Extensions); {
	case trailer == nil:
		return fmt.Errorf("entry %d: %w", e.Index, ErrNoChecksum)
	case !isTrailerOf(trailer, entrySum(e, extensions)):
		return fmt.Errorf("entry %d: %w", e.Index, errChecksum)
	}
	return nil
}

// valueSum returns the checksum of a value of the stable store. It also covers the key, because a value whose key is damaged would
// otherwise just seem to be missing.
func valueSum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// verifyValue checks a stored value, and returns it without its trailer. A value without a trailer is accepted as it is.
func verifyValue(key, stored []byte) ([]byte, error) {
	value, trailer := cutTrailer(stored)
	if trailer != nil && !isTrailerOf(trailer, valueSum(key, value)) {
		return nil, fmt.Errorf("the value %q: %w", key, errChecksum)
	}
	return value, nil
}

// The JSON files with the identity and with a snapshot's metadata have a checksum as their last field, which covers all bytes before it.
const (
	jsonSumKey    = `"checksum":`
	jsonSumPrefix = `"crc32c:`
)

// jsonTrailer returns the end of a JSON file that begins with before: the field with the checksum, and the closing brace.
func jsonTrailer(before []byte) []byte {
	return fmt.Appendf(nil, ",\n  %s %s%08x\"\n}\n", jsonSumKey, jsonSumPrefix, crc32.Checksum(before, castagnoli))
}

// withJSONChecksum adds the checksum to an object that has at least one field.
func withJSONChecksum(object []byte) []byte {
	open := bytes.TrimSpace(bytes.TrimSuffix(bytes.TrimSpace(object), []byte("}")))
	return slices.Concat(open, jsonTrailer(open))
}

// verifyJSON returns an error if the checksum of a JSON file is wrong.
func verifyJSON(text []byte) error {
	// Files of earlier releases have no checksum. A file counts as one of them only if both the key and the prefix are missing, so that
	// damage to one of the two is still noticed.
	if !bytes.Contains(text, []byte(jsonSumKey)) && !bytes.Contains(text, []byte(jsonSumPrefix)) {
		return nil
	}

	// All trailers have the same length.
	if at := len(text) - len(jsonTrailer(nil)); at < 0 || !bytes.Equal(text[at:], jsonTrailer(text[:at])) {
		return errChecksum
	}
	return nil
}
