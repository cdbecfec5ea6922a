package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

// head is the number and the SHA-256 of the last line of a chain. The zero value is the head of an empty chain.
type head struct {
	Seq  uint64 `json:"seq"`
	Hash digest `json:"hash"`
}

// digest is a SHA-256, written in hex.
type digest [sha256.Size]byte

func (d digest) String() string { return hex.EncodeToString(d[:]) }

// MarshalText implements encoding.TextMarshaler.
func (d digest) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, d[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *digest) UnmarshalText(text []byte) error {
	if hex.DecodedLen(len(text)) != len(d) {
		return fmt.Errorf("a hash of %d characters, want %d", len(text), hex.EncodedLen(len(d)))
	}
	_, err := hex.Decode(d[:], text)
	return err
}

// maxLink is the most bytes that link adds to a line.
const maxLink = len(`,"seq":18446744073709551615,"prev":""}}`+"\n") + 2*sha256.Size

// link appends the chain's fields and the newline to the line that begins at lineStart in b. The line's number is one more than
// h's, and h becomes the head after this line.
func (h *head) link(b []byte, lineStart int) []byte {
	seq := h.Seq + 1
	b = append(b, `,"seq":`...)
	b = strconv.AppendUint(b, seq, 10)
	b = append(b, `,"prev":"`...)
	b = hex.AppendEncode(b, h.Hash[:])
	b = append(b, `"}}`...)

	// The hash covers the whole line, with the device's prefix but without the newline.
	h.Seq = seq
	h.Hash = sha256.Sum256(b[lineStart:])
	return append(b, '\n')
}

// place is a line's position in its chain, as the line gives it.
type place struct {
	Node string `json:"node"`
	Seq  uint64 `json:"seq"`
	Prev digest `json:"prev"`
}

// placeOf parses the place from a line without its newline.
func placeOf(line []byte) (place, error) {
	// The device's prefix, which cannot contain an opening brace, comes before the record.
	start := bytes.IndexByte(line, '{')
	if start < 0 {
		return place{}, errors.New("it is not a JSON object")
	}

	var record struct {
		Leasehold *place `json:"leasehold"`
	}
	if err := json.Unmarshal(line[start:], &record); err != nil {
		return place{}, fmt.Errorf("it is not a complete record (%w)", err)
	}
	if record.Leasehold == nil || record.Leasehold.Seq == 0 {
		return place{}, errors.New(`it is not part of a chain: the member "leasehold" is missing`)
	}
	return *record.Leasehold, nil
}

// headOf returns the head of a chain whose last line is line. With an error it returns the zero value.
func headOf(line []byte) (head, error) {
	p, err := placeOf(line)
	if err != nil {
		return head{}, err
	}
	return head{Seq: p.Seq, Hash: sha256.Sum256(line)}, nil
}

// headFile stores a chain's head with the node's other data. It is needed when the device does not have the last line: a
// socket, a file that was just rotated, or one whose end was truncated. The zero value stores nothing.
type headFile struct {
	path string
	open *os.File // the file that overwrite keeps open; nil before its first call and after a save
}

// headFileOf returns the file below dir for the head of a device's chain; if dir is "", it stores nothing.
func headFileOf(dir, device string) headFile {
	if dir == "" {
		return headFile{}
	}
	return headFile{path: filepath.Join(dir, device+".json")}
}

// load returns the stored head, the zero value if there is none.
func (f *headFile) load() (head, error) {
	if f.path == "" {
		return head{}, nil
	}

	text, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return head{}, nil
	}
	if err != nil {
		return head{}, err
	}

	var h head
	err = json.Unmarshal(text, &h)
	return h, err
}

// save replaces the stored head atomically: after a crash of the process it is the old or the new one.
func (f *headFile) save(h head) error {
	// The rename replaces the file that overwrite may have open.
	f.close()
	if f.path == "" {
		return nil
	}

	dir := filepath.Dir(f.path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	text, err := h.encode()
	if err != nil {
		return err
	}

	temporary := f.path + ".new"
	if err := os.WriteFile(temporary, text, 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, f.path)
}

// overwrite is a save that is cheap enough for every batch. It writes in place, which works because a later head is never shorter.
func (f *headFile) overwrite(h head) error {
	if f.path == "" {
		return nil
	}
	if f.open == nil {
		return f.saveAndOpen(h)
	}

	text, err := h.encode()
	if err != nil {
		return err
	}
	_, err = f.open.WriteAt(text, 0)
	return err
}

// saveAndOpen saves a head, which creates the file if necessary, and keeps the file open for overwrite.
func (f *headFile) saveAndOpen(h head) error {
	err := f.save(h)
	if err != nil {
		return err
	}
	f.open, err = os.OpenFile(f.path, os.O_WRONLY, 0)
	return err
}

// encode returns the content of a head file.
func (h head) encode() ([]byte, error) {
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	return append(text, '\n'), nil
}

func (f *headFile) close() {
	if f.open != nil {
		f.open.Close()
		f.open = nil
	}
}

// remove deletes the head of a device that was disabled.
func (f *headFile) remove() {
	if f.path != "" {
		_ = os.Remove(f.path)
	}
}

// maxLookBack limits how much of a file's end is searched for a node's last line, in bytes.
const maxLookBack = 4 << 20

// lastLine returns the last complete line of a file of size bytes for which wanted is true, without its newline; nil if it finds none (see
// maxLookBack). torn reports whether the file ends in an incomplete line: a record whose write was interrupted.
func lastLine(r io.ReaderAt, size int64, wanted func(line []byte) bool) (line []byte, torn bool, err error) {
	tail := fileTail{file: r, start: size}

	// The last newline ends the last complete line. It is searched for without a limit, and whatever follows it is dropped.
	lastNewline := -1
	for lastNewline < 0 {
		if tail.start <= 0 {
			return nil, size > 0, nil
		}
		if err := tail.extend(); err != nil {
			return nil, false, err
		}
		lastNewline = bytes.LastIndexByte(tail.text, '\n')
	}
	torn = lastNewline != len(tail.text)-1
	tail.text = tail.text[:lastNewline]

	for {
		if line, found := tail.cutUntil(wanted); found {
			return line, torn, nil
		}

		if tail.start == 0 || size-tail.start >= maxLookBack {
			break
		}
		if err := tail.extend(); err != nil {
			return nil, false, err
		}
	}

	// No newline precedes the first line of the file.
	if tail.start == 0 && wanted(tail.text) {
		return tail.text, torn, nil
	}
	return nil, torn, nil
}

// fileTail reads a file backward.
type fileTail struct {
	file  io.ReaderAt
	start int64  // the offset of text in the file
	text  []byte // what has been read and not yet cut off
}

// extend reads the part of the file that comes before t.text, up to 64 KiB.
func (t *fileTail) extend() error {
	const step = 64 << 10
	length := min(t.start, step)
	t.start -= length

	chunk := make([]byte, length, length+int64(len(t.text)))
	if _, err := t.file.ReadAt(chunk, t.start); err != nil {
		return err
	}
	t.text = append(chunk, t.text...)
	return nil
}

// cutUntil removes lines from the end of t.text until it finds one that is wanted. It leaves the text before the first newline, which may
// be only the end of a line.
func (t *fileTail) cutUntil(wanted func(line []byte) bool) (line []byte, found bool) {
	for {
		newline := bytes.LastIndexByte(t.text, '\n')
		if newline < 0 {
			return nil, false
		}

		line = t.text[newline+1:]
		t.text = t.text[:newline]
		if wanted(line) {
			return line, true
		}
	}
}
