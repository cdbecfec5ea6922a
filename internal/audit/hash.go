package audit

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"sync"
)

// hashPrefix begins every hashed value.
const hashPrefix = "hmac-sha256:"

// maxScratch limits the buffers that a pooled state keeps, in bytes.
const maxScratch = 4 << 10

// hasher hashes values with the key of one device.
type hasher struct{ states sync.Pool }

// hashState is a reusable keyed HMAC with its input and output buffers.
type hashState struct {
	mac hash.Hash
	in  []byte
	sum [sha256.Size]byte
}

func newHasher(key []byte) *hasher {
	key = append([]byte(nil), key...)
	return &hasher{states: sync.Pool{New: func() any { return &hashState{mac: hmac.New(sha256.New, key)} }}}
}

// append appends the hashed form of text to b.
func (h *hasher) append(b []byte, text string) []byte {
	s := h.states.Get().(*hashState)
	s.in = append(s.in[:0], text...)
	s.mac.Reset()
	s.mac.Write(s.in)
	b = append(b, hashPrefix...)
	b = hex.AppendEncode(b, s.mac.Sum(s.sum[:0]))
	clear(s.in) // it may have been a secret
	if cap(s.in) <= maxScratch {
		h.states.Put(s)
	}
	return b
}
