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

// EncodeCommand encodes cmd for EncodeEntry: its length, its type number, its body.
func EncodeCommand(cmd Command) ([]byte, error) {
	t := byMessage[reflect.TypeOf(cmd)]
	if t == nil {
		return nil, fmt.Errorf("%T is not a command", cmd)
	}
	size := proto.Size(cmd)
	buf := make([]byte, 0, size+1+binary.MaxVarintLen32)
	buf = binary.AppendUvarint(buf, uint64(size+1))
	buf = append(buf, t.number)
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(buf, cmd)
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
	cmd Command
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
	t := byNumber[number]
	if t == nil {
		return decoded{}, fmt.Errorf("the log holds a command of type %d that this build does not know: "+
			"run a newer leasehold on this node", number)
	}
	cmd := t.new()
	if err := proto.Unmarshal(body, cmd); err != nil {
		return decoded{commandType: t}, nil
	}
	return decoded{t, cmd}, nil
}
