package replica

import (
	"encoding/hex"
	"io"
	"strings"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/lease"
)

const base62 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

// RandomText returns n uniformly distributed base62 characters.
func (r *Replica) RandomText(n int) (string, error) {
	const fair = 256 / len(base62) * len(base62) // higher bytes would make the first characters more likely
	var b strings.Builder
	b.Grow(n)
	buf := make([]byte, n+n/8+1)
	for b.Len() < n {
		if _, err := io.ReadFull(r.Rand, buf); err != nil {
			return "", noRandomness(err)
		}
		for _, c := range buf {
			if int(c) < fair && b.Len() < n {
				b.WriteByte(base62[int(c)%len(base62)])
			}
		}
	}
	return b.String(), nil
}

// RandomHex returns n random bytes as 2n hex digits.
func (r *Replica) RandomHex(n int) (string, error) {
	buf := make([]byte, n)
	if _, err := io.ReadFull(r.Rand, buf); err != nil {
		return "", noRandomness(err)
	}
	return hex.EncodeToString(buf), nil
}

// RandomUUID returns a random UUID.
func (r *Replica) RandomUUID() (string, error) {
	id, err := uuid.NewRandomFromReader(r.Rand)
	if err != nil {
		return "", noRandomness(err)
	}
	return id.String(), nil
}

func noRandomness(err error) error {
	return &lease.Error{Code: lease.Internal, Message: "the random number generator failed", Err: err}
}
