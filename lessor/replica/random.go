package replica

import (
	"encoding/hex"
	"io"
	"strings"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/lease"
)

const base62 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

// unbiasedBytes is the number of byte values that map evenly onto base62. Using the higher values would make the first characters more
// likely than the others.
const unbiasedBytes = 256 / len(base62) * len(base62)

// RandomText returns n uniformly distributed base62 characters.
func (r *Replica) RandomText(n int) (string, error) {
	var text strings.Builder
	text.Grow(n)

	// Some bytes are skipped, so a few more are read than needed. One read is then nearly always enough.
	buf := make([]byte, n+n/8+1)
	for text.Len() < n {
		if _, err := io.ReadFull(r.Rand, buf); err != nil {
			return "", randomnessError(err)
		}

		for _, b := range buf {
			if int(b) < unbiasedBytes && text.Len() < n {
				text.WriteByte(base62[int(b)%len(base62)])
			}
		}
	}
	return text.String(), nil
}

// RandomHex returns n random bytes as 2n hex digits.
func (r *Replica) RandomHex(n int) (string, error) {
	buf := make([]byte, n)
	if _, err := io.ReadFull(r.Rand, buf); err != nil {
		return "", randomnessError(err)
	}
	return hex.EncodeToString(buf), nil
}

// RandomUUID returns a random UUID.
func (r *Replica) RandomUUID() (string, error) {
	id, err := uuid.NewRandomFromReader(r.Rand)
	if err != nil {
		return "", randomnessError(err)
	}
	return id.String(), nil
}

func randomnessError(err error) error {
	return &lease.Error{Code: lease.Internal, Message: "the random number generator failed", Err: err}
}
