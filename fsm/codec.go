package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/internal/lease"
)

// entryVersion is the format of the entries that this build writes. It is also the newest that it can read.
const entryVersion = 1

// stepNumber is no type of command. It precedes the Step of a command, which its own type number follows.
const stepNumber = 170

// maxStepSize is the most bytes that a Step takes, with stepNumber.
const maxStepSize = 1 + 8 + binary.MaxVarintLen64 + binary.MaxVarintLen32

// EncodeCommand encodes cmd for EncodeEntry: its length, its Step if it has one, its type number, its body.
func EncodeCommand(cmd Command) ([]byte, error) {
	step := make([]byte, 0, maxStepSize)
	if in, ok := cmd.(*InCall); ok {
		cmd, step = in.Command, in.Step.append(step)
	}
	t := byMessage[reflect.TypeOf(cmd)]
	if t == nil {
		return nil, fmt.Errorf("%T is not a command", cmd)
	}
	size := len(step) + 1 + proto.Size(cmd)
	buf := make([]byte, 0, size+binary.MaxVarintLen32)
	buf = binary.AppendUvarint(buf, uint64(size))
	buf = append(append(buf, step...), t.number)
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(buf, cmd)
}

func (s Step) append(buf []byte) []byte {
	buf = binary.LittleEndian.AppendUint64(append(buf, stepNumber), s.Call)
	return binary.AppendUvarint(binary.AppendUvarint(buf, s.Term), uint64(s.Item))
}

// decodeStep decodes what follows stepNumber. rest is empty if the bytes are malformed.
func decodeStep(body []byte) (s Step, rest []byte) {
	if len(body) < 8 {
		return s, nil
	}
	term, n := binary.Uvarint(body[8:])
	if n <= 0 {
		return s, nil
	}
	item, m := binary.Uvarint(body[8+n:])
	if m <= 0 {
		return s, nil
	}
	return Step{binary.LittleEndian.Uint64(body), term, uint32(item)}, body[8+n+m:]
}

// EncodeEntry packs encoded commands into one log entry with the log time now.
func EncodeEntry(now lease.Time, framed [][]byte) []byte {
	size := 2 + 2*binary.MaxVarintLen64
	for _, f := range framed {
		size += len(f)
	}
	buf := make([]byte, 0, size)
	buf = append(buf, entryVersion, 0) // version, and flags, which are not used yet
	buf = binary.AppendUvarint(buf, uint64(len(framed)))
	buf = binary.AppendVarint(buf, int64(now))
	for _, f := range framed {
		buf = append(buf, f...)
	}
	return buf
}

// errMalformed is the error for bytes that no version of this program writes. Such an entry or command is the same no-op on every
// node (S19).
var errMalformed = errors.New("malformed")

// decoded is one command of an entry; cmd is nil when its bytes are malformed.
type decoded struct {
	*commandType
	cmd  Command
	step Step // zero if it has none
}

// decodeEntry returns an entry's commands. It returns errMalformed for invalid bytes, and another error, which must stop the
// node, if a newer version wrote the entry.
func decodeEntry(entry []byte) (lease.Time, []decoded, error) {
	if len(entry) < 2 {
		return 0, nil, errMalformed
	}
	if v := entry[0]; v == 0 || v > entryVersion {
		return 0, nil, fmt.Errorf("the log entry has format version %d and this build reads up to %d: "+
			"run a newer leasehold on this node", v, entryVersion)
	}
	if entry[1] != 0 {
		return 0, nil, fmt.Errorf("the log entry has flags %#x that this build does not know: "+
			"run a newer leasehold on this node", entry[1])
	}
	rest := entry[2:]
	count, n := binary.Uvarint(rest)
	if n <= 0 || count > uint64(len(rest)) {
		return 0, nil, errMalformed
	}
	rest = rest[n:]
	now, n := binary.Varint(rest)
	if n <= 0 {
		return 0, nil, errMalformed
	}
	rest = rest[n:]
	cmds := make([]decoded, 0, count)
	for range count {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size == 0 || size > uint64(len(rest)-n) {
			return 0, nil, errMalformed
		}
		cmd, err := decodeCommand(rest[n], rest[n+1:n+int(size)])
		if err != nil {
			return 0, nil, err
		}
		cmds = append(cmds, cmd)
		rest = rest[n+int(size):]
	}
	if len(rest) != 0 {
		return 0, nil, errMalformed
	}
	return lease.Time(now), cmds, nil
}

func decodeCommand(number byte, body []byte) (decoded, error) {
	var step Step
	if number == stepNumber {
		if step, body = decodeStep(body); len(body) == 0 {
			return decoded{}, nil
		}
		number, body = body[0], body[1:]
	}
	t := byNumber[number]
	if t == nil {
		return decoded{}, fmt.Errorf("the log holds a command of type %d that this build does not know: "+
			"run a newer leasehold on this node", number)
	}
	cmd := t.new()
	if err := proto.Unmarshal(body, cmd); err != nil {
		return decoded{commandType: t}, nil
	}
	return decoded{t, cmd, step}, nil
}
