package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// notesRecordSize is the space for each of the two records in a notesFile, in bytes. Each member takes about 150 bytes besides its ID.
const notesRecordSize = 16 << 10

// notesFile is the File for a node's Progress, which is a JSON object. It has room for two numbered records, and each save overwrites the
// older one, so that a power cut during a write leaves the newer one intact. Records with odd numbers are in the first half of the file.
// In the file of an early release, that half has a record without a number.
type notesFile struct {
	overwrittenFile
	newest uint64 // the number of the newest record; 0 until Save has read the file
}

// newNotesFile returns the File for the progress in a data directory.
func newNotesFile(dir string) File {
	return &notesFile{overwrittenFile: overwrittenFile(filepath.Join(dir, "notes"))}
}

// Load implements File.
func (f *notesFile) Load() ([]byte, error) {
	content, err := f.overwrittenFile.Load()
	text, _ := newestRecord(content)
	return text, err
}

// Save implements File.
func (f *notesFile) Save(text []byte, sync bool) error {
	// The first save has to find out which of the two records is the newer one.
	if f.newest == 0 {
		content, err := f.overwrittenFile.Load()
		if err != nil {
			return err
		}

		// Create the file at its full size, so that later saves do not change the size, which would need a sync.
		if len(content) < 2*notesRecordSize {
			content = make([]byte, 2*notesRecordSize)
			copy(content, encodeRecord(text, 1))
			return replaceFile(string(f.overwrittenFile), content)
		}
		_, f.newest = newestRecord(content)
	}

	return f.saveNext(text, sync)
}

// saveNext overwrites the older record. Even without a sync, the system is asked to start writing at once. That makes it likely that after
// a power cut the node still knows that its very last entries were committed.
func (f *notesFile) saveNext(text []byte, sync bool) (err error) {
	file, err := os.OpenFile(string(f.overwrittenFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()

	// An odd number goes to the first half of the file, an even one to the second.
	next := f.newest + 1
	if _, err := file.WriteAt(encodeRecord(text, next), int64(next+1)%2*notesRecordSize); err != nil {
		return err
	}

	if sync {
		err = file.Sync()
	} else {
		beginWriteback(file)
	}
	// After a failure the same record is overwritten again, so that the other one stays intact.
	if err == nil {
		f.newest = next
	}
	return err
}

// encodeRecord returns the record for a JSON object. The record's number becomes the object's first field, and a line with the length and
// the checksum goes in front.
func encodeRecord(text []byte, number uint64) []byte {
	text = append(fmt.Appendf(nil, `{"save":%d,`, number), text[1:]...)
	return append(fmt.Appendf(nil, "%08x %08x\n", len(text), crc32.ChecksumIEEE(text)), text...)
}

// decodeRecord returns the JSON object and the number of the record at the start of content, or nil if that is not a complete record.
// Remains of older, longer records may follow it.
func decodeRecord(content []byte) (text []byte, number uint64) {
	const head = 18 // the length of the first line: two numbers of 8 hex digits, a space and a newline
	var size, sum uint32
	if len(content) < head {
		return nil, 0
	}
	if _, err := fmt.Sscanf(string(content[:head]), "%x %x", &size, &sum); err != nil || uint64(len(content)-head) < uint64(size) {
		return nil, 0
	}

	var numbered struct{ Save uint64 }
	text = content[head : head+int(size)]
	if crc32.ChecksumIEEE(text) != sum || json.Unmarshal(text, &numbered) != nil {
		return nil, 0
	}
	return text, numbered.Save
}

// newestRecord returns the newer of the two records in a file, and its number. It returns nil if neither is complete.
func newestRecord(content []byte) (text []byte, number uint64) {
	first, n := decodeRecord(content)
	second, m := decodeRecord(content[min(len(content), notesRecordSize):])

	// A first record without a number was written by an earlier release. That has run since the second one was written, so it is the newer.
	if first != nil && n == 0 {
		n = m + 1
	}

	if n > m {
		return first, n
	}
	return second, m
}
