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

// link appends the chain's fields and the newline to the line that begins at from in b. The line's number is one more than
// h's, and h becomes the head after this line.
func (h *head) link(b []byte, from int) []byte {
	b = append(b, `,"seq":`...)
	b = strconv.AppendUint(b, h.Seq+1, 10)
	b = append(b, `,"prev":"`...)
	b = hex.AppendEncode(b, h.Hash[:])
	b = append(b, `"}}`...)
	h.Seq, h.Hash = h.Seq+1, sha256.Sum256(b[from:])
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
	start := bytes.IndexByte(line, '{') // after the device's prefix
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

// headOf returns the head of a chain whose last line is line.
func headOf(line []byte) (head, error) {
	p, err := placeOf(line)
	return head{Seq: p.Seq, Hash: sha256.Sum256(line)}, err
}

// headFile stores a chain's head with the node's other data. It is needed when the device does not have the last line: a
// socket, a file that was just rotated, or one whose end was truncated. The zero value stores nothing.
type headFile struct {
	path string
	open *os.File // for overwrite; nil until then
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
	var h head
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	return h, err
}

// save replaces the stored head atomically: after a crash it is the old or the new one.
func (f *headFile) save(h head) error {
	f.close()
	if f.path == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if err := os.WriteFile(f.path+".new", append(text, '\n'), 0o600); err != nil {
		return err
	}
	return os.Rename(f.path+".new", f.path)
}

// overwrite is a save that is cheap enough for every batch: one small write, never shorter than the last.
func (f *headFile) overwrite(h head) (err error) {
	if f.path == "" {
		return nil
	}
	if f.open == nil {
		if err = f.save(h); err == nil {
			f.open, err = os.OpenFile(f.path, os.O_WRONLY, 0)
		}
		return err
	}
	text, err := json.Marshal(h)
	if err == nil {
		_, err = f.open.WriteAt(append(text, '\n'), 0)
	}
	return err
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

// lastLine returns the last complete line of a file of size bytes for which wanted is true, without its newline, nil if
// there is none. torn reports whether the file ends in an incomplete line: a record whose write was interrupted.
func lastLine(r io.ReaderAt, size int64, wanted func(line []byte) bool) (line []byte, torn bool, err error) {
	const step = 64 << 10
	var tail []byte // read but not yet searched; once a newline was found, it ends with a complete line
	whole, at := false, size
	for at > 0 && (!whole || size-at < maxLookBack) {
		n := min(at, step)
		at -= n
		chunk := make([]byte, n, n+int64(len(tail)))
		if _, err := r.ReadAt(chunk, at); err != nil {
			return nil, false, err
		}
		tail = append(chunk, tail...)
		if !whole {
			end := bytes.LastIndexByte(tail, '\n')
			if end < 0 {
				continue
			}
			whole, torn, tail = true, end != len(tail)-1, tail[:end]
		}
		for begin := bytes.LastIndexByte(tail, '\n'); begin >= 0; begin = bytes.LastIndexByte(tail, '\n') {
			if line := tail[begin+1:]; wanted(line) {
				return line, torn, nil
			}
			tail = tail[:begin]
		}
	}
	if !whole {
		return nil, size > 0, nil
	}
	if at == 0 && wanted(tail) { // no newline precedes the first line
		return tail, torn, nil
	}
	return nil, torn, nil
}
